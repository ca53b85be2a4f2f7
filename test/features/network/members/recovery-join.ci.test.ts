/** A new machine joins with the root key when only an untrusted member is left. */
import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { formatRootKey } from "../../../../src/features/network/members/recovery.ts";
import { outcomeOf, type RunOptions } from "../../../support/cli-process.ts";
import { plainEnvironment, program } from "../../../../harness/daemon-process.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { keyOf } from "../../../../harness/trust.ts";

/** Runs the real `up`, for which `cli-process.ts` has a stand-in. */
function runProcess(words: readonly string[], { dataDir, input = "" }: RunOptions) {
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: dataDir };
  const child = spawn(process.execPath, [program, ...words], { env });
  child.stdin.on("error", () => undefined); // It may end before it has read all.
  child.stdin.end(input);
  return outcomeOf(child);
}

test(
  "the root key makes a new machine an owner while no admin is online",
  { timeout: 120_000 },
  async () => {
    const { folder, run, output, start, stop, untilPrints } = await namedDaemons(["ann"]);
    const rootKey = (await run("ann", "network root-key --keep")).trim();
    await start("vps", [
      "--name",
      "vps",
      "--join",
      (await run("ann", "invite --untrusted")).trim(),
    ]);
    const ordinary = (await run("ann", "invite")).trim();
    await run("ann", "sync");
    await stop("ann");
    const ticket = (await run("vps", "invite --recovery")).trim();
    expect(await output("vps", "invite --recovery --admin")).toContain("cannot be used together");

    const dataDir = join(folder, "new");
    onTestFinished(async () => void (await runProcess(["down"], { dataDir })));
    const words = "up --detach --name new --no-mdns --listen 127.0.0.1:0".split(" ");
    const up = (flags: string[], input = "") =>
      runProcess([...words, ...flags], { dataDir, input });
    const mistyped = (rootKey.startsWith("a") ? "b" : "a") + rootKey.slice(1);
    for (const [flags, input, reason] of [
      [["--join", ticket], "", "--join --root-key"],
      [["--root-key"], rootKey, "needs --join"],
      [["--join", ordinary, "--root-key"], rootKey, "not a recovery ticket"],
      [["--join", ticket, "--root-key"], mistyped, "a character is wrong"],
      [["--join", ticket, "--root-key"], formatRootKey(keyOf("other")), "of another network"],
    ] as const) {
      const { code, err } = await up([...flags], input);
      expect(err).toContain(reason);
      expect(code).not.toBe(0);
    }

    const joined = await up(["--join", "--root-key"], `${ticket}\n${rootKey}\n`);
    expect(joined.code, joined.err).toBe(0);
    await untilPrints("vps", "members", /new.*owner/);
    expect(await output("new", "kv ls")).toMatch(/met only untrusted members.*members remove NAME/);
    expect(
      await runProcess(["members", "remove", "ann", "--root-key", "--yes"], {
        dataDir,
        input: rootKey,
      }),
    ).toMatchObject({ code: 0 });
    await run("new", "kv ls");
    await run("new", "invite --admin");
    expect(await output("new", "network root-key")).toContain("not on this machine");
    for (const file of readdirSync(dataDir, { withFileTypes: true }).filter((one) => one.isFile()))
      expect(readFileSync(join(dataDir, file.name)).includes(rootKey), file.name).toBe(false);

    await stop("vps");
    const input = rootKey;
    const inPlace = [...words, "--join", ticket, "--root-key"];
    const { err } = await runProcess(inPlace, { dataDir: join(folder, "vps"), input });
    expect(err).toContain("never enter the root key");
  },
);
