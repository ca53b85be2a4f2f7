/** The commands that ask on a terminal, while the folder changes behind the question. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import {
  detailsOf,
  settled,
  sharedFolder,
  soon,
  treeOf,
  write,
} from "../../../../harness/folder-of-test.ts";

async function pair(files: Record<string, string>) {
  const { daemons } = await namedDaemons(["ann", "bob"]);
  const [one, other] = [daemons.get("ann")!, daemons.get("bob")!];
  const shared = await sharedFolder({ one, other }, files);
  /** Answers yes after the change has been noticed. */
  const agree = (verb: string, meanwhile: () => unknown = () => undefined) =>
    runOnTerminal(["folder", verb, shared.name], one.info.dataDir, async () => {
      meanwhile();
      await settled(one, shared.name);
      return "y\n";
    });
  return { ...shared, one, agree };
}

const changed = {
  code: expect.toSatisfy(Boolean),
  err: expect.stringContaining("changed meanwhile"),
};

test("confirm approves only the paths that it has listed", async () => {
  const many = Array.from({ length: 25 }, (_, at) => [`old/${at}`, `file ${at}`]);
  const files = { ...Object.fromEntries(many), ".coterieignore": "secret*\n", thesis: "work" };
  const { a, b, agree, name, one } = await pair(files);
  write(a, { secret: "key" });
  rmSync(join(a, "old"), { recursive: true });
  const warnings = async () => JSON.stringify((await settled(one, name)).warnings);
  await expect.poll(warnings, soon).toContain("deletion of 25 files");

  expect(await agree("confirm", () => rmSync(join(a, "thesis")))).toMatchObject(changed);
  expect(await warnings()).toContain("deletion of 26 files");

  const { code, err } = await agree("confirm", () => write(a, { ".coterieignore": "" }));
  expect([code, err]).toEqual([0, expect.stringMatching(/on all members:\n {2}old\n.*17 more/s)]);
  await expect.poll(() => treeOf(b), soon).toEqual({ ".coterieignore": "" });
  expect((await settled(one, name)).problemList).toMatchObject([{ kind: "unconfirmed" }]);

  expect((await agree("confirm")).err).toContain("This will send:\n  secret\n");
  await expect.poll(() => treeOf(b), soon).toHaveProperty("secret");
});

test("leave puts only at risk what it has named", async () => {
  const { a, agree, name, one } = await pair({ ".coterieignore": "*.key\n" });
  write(a, { "first.key": "1" });
  expect(await agree("leave", () => write(a, { "second.key": "2" }))).toMatchObject(changed);
  expect(await detailsOf(one, name)).toMatchObject({ name });
  expect(await agree("leave")).toMatchObject({
    code: 0,
    err: expect.stringContaining("second.key"),
  });
});
