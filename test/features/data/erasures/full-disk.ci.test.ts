/** Deleting a long log on a small disk. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { valueBody } from "../../../../src/api/client/client.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { noSmallDisk, smallDisk } from "../../../daemon/small-disk.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";

skipAllFor(noSmallDisk());

const MiB = 2 ** 20;

async function nodeWithLog(logMiB: number) {
  const disk = await smallDisk(512 * MiB);
  const { client } = await daemonOfTest(disk);
  const body = valueBody({
    kind: "text",
    bytes: Buffer.from(`${"x".repeat(4_095)}\n`.repeat(128)),
  });
  for (let half = 0; half < 2 * logMiB; half++)
    await client.request("POST /v1/log/{ns}/{key}/lines", { ns: "default", key: "long", ...body });
  const dataDir = join(disk.seenAt!, disk.dataDir);
  return { disk, dataDir, run: (line: string) => runPiped(line.split(" "), dataDir) };
}

test("a log that exceeds the history comes back while the disk has room", async () => {
  const { run } = await nodeWithLog(70);
  expect(await run("log del long")).toMatchObject({ code: 0 });
  expect((await run("log undo long")).out).toContain("restored long: 17,920 items");
});

test("on a nearly full disk, the command asks first, and the deletion frees the space", async () => {
  const { disk, dataDir, run } = await nodeWithLog(50);
  await run("kv put small value");
  disk.leave(17 * MiB);
  expect(await run("log del long")).toMatchObject({
    code: 2,
    err: expect.stringMatching(/too\s+full[^]*--yes/),
  });
  expect((await runOnTerminal(["log", "del", "long"], dataDir, "n\n")).err).toContain(
    "nothing was changed",
  );
  expect(await run("log del long --yes")).toMatchObject({ code: 0 });
  await expect.poll(async () => (await run("kv put after value")).code, soon).toBe(0);
  expect((await run("log history long")).err).toContain("nothing that was erased");
  disk.leave(10 * MiB);
  await expect
    .poll(async () => (await runOnTerminal(["kv", "del", "small"], dataDir, "n\n")).err, soon)
    .toContain("too full");
  for (const line of ["set rm fruits apple", "record unset task done"])
    expect((await runOnTerminal(line.split(" "), dataDir, "n\n")).err).toContain("too full");
});
