/** A server that has joined with an ordinary ticket is made untrusted, by following each hint. */
import { cpSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";

test("an untrusted ticket is refused until nothing of the trusted member is left", async () => {
  const { attempt, folder, output, run, start, stop, untilPrints } = await namedDaemons([
    "ann",
    "vps",
  ]);
  const { ticket } = JSON.parse(await run("ann", "--json invite --untrusted"));
  const refusal = async (name = "vps", flags = ""): Promise<string> => {
    const { code, err } = await attempt(name, `join${flags}`, ticket);
    expect([code, err]).toEqual([1, expect.stringContaining("a trusted member's key or data")]);
    return err;
  };
  const removal = /members remove \w+/.exec(await refusal())![0];
  await stop("vps");
  expect(await refusal()).toMatch(
    /"coterie members remove \w+".*--data-dir \S.* down; .*--data-dir \S.* leave;/,
  );

  // The key alone would make a trusted member again.
  const key = readdirSync(join(folder, "vps")).find((name) => /^identity\b/.test(name))!;
  mkdirSync(join(folder, "bare"), { mode: 0o700 });
  cpSync(join(folder, "vps", key), join(folder, "bare", key));
  expect(await refusal("bare")).toContain(join(folder, "bare", key));

  await run("vps", "leave --yes");
  const left = /delete "(.*)"; then/.exec(await refusal())![1]!;
  // A network of its own in between changes nothing.
  await start("vps");
  expect(await refusal("vps", " --set-aside")).toContain(left);
  await stop("vps");
  expect(await refusal("vps", " --set-aside")).toContain(left);

  await run("ann", `${removal} --yes`);
  cpSync(left, join(folder, "kept"), { recursive: true });
  rmSync(left, { recursive: true });
  await start("vps", ["--name", "vps", "--join", ticket]);
  await untilPrints("vps", "kv get any", "untrusted");
  await stop("vps");
  await run("vps", "join", ticket);

  // 0.9.0 has let a server join beside its old store.
  cpSync(join(folder, "kept"), left, { recursive: true });
  await start("vps");
  expect(await output("vps", "status")).toContain("a trusted member's key or data");
  rmSync(left, { recursive: true });
  expect(await output("vps", "status")).not.toContain("a trusted member's key or data");
});
