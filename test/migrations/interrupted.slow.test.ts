import { execFile } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { namespaceDigest } from "../../src/migrations/schema-2/backup-end.ts";
import { migrateNode } from "../../src/migrations/index.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { loadNode } from "../../src/daemon/setup.ts";
import { noSmallDisk, smallDisk } from "../daemon/small-disk.ts";
import { expectedIn, unpack } from "../releases/fixture.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { schemasOf } from "./stored-rows.ts";

const run = promisify(execFile);
const child = join(import.meta.dirname, "interrupted-child.ts");

async function contentAfterMigration(dataDir: string) {
  await migrateNode(dataDir, () => undefined);
  const node = await loadNode(dataDir);
  expect(node.rootKey).toBeDefined();
  const { store, state } = openState(node);
  const namespace = { digest: namespaceDigest(state.signed, "default") };
  const grants = state.valueCount("roster");
  await store.close();
  return { namespace, grants };
}

test.each(
  ["kill", "full disk"].flatMap(
    (how) =>
      [
        [how, "4c7cefb", 2],
        [how, "94175fe", 4],
      ] as const,
  ),
)(
  "after a %s at any point, the next migration from %s finishes",
  { timeout: 600_000 },
  async (how, release, schema) => {
    const network = unpack(release, "network");
    const copy = (): string => {
      const dataDir = temporaryFolder();
      cpSync(join(network, "ann"), dataDir, { recursive: true });
      return dataDir;
    };
    const calls = Number((await run(process.execPath, [child, copy()])).stdout);
    expect(calls).toBeGreaterThan(schema === 2 ? 30 : 10);
    const whole = await contentAfterMigration(copy());
    if (schema === 2)
      expect(whole).toEqual({
        namespace: { digest: expectedIn(network)[0].namespace.digest },
        grants: 3,
      });
    for (let nth = 1; nth <= calls; nth++) {
      const dataDir = copy();
      const ended = await run(process.execPath, [child, dataDir, how, `${nth}`]).catch(
        (error) => error,
      );
      if (how === "kill") expect(ended.signal).toBe("SIGKILL");
      else expect(ended.stderr).toMatch(/^$|no space left/); // one write of a start may fail
      expect(await contentAfterMigration(dataDir), `at call ${nth}`).toEqual(whole);
      for (const name of [
        ...(schema === 2 ? ["network.json", "owner.key"] : []),
        "store/data.mdb",
      ]) {
        const kept = readFileSync(join(dataDir, `originals/schema-${schema}`, name));
        expect(kept.equals(readFileSync(join(network, "ann", name))), name).toBe(true);
      }
    }
  },
);

test("on a disk that is really full, up says how much to free, and then succeeds", async ({
  skip,
}) => {
  const reason = noSmallDisk();
  skip(reason !== undefined, reason);
  const [network, disk] = [unpack("4c7cefb", "network"), await smallDisk()];
  const [program = "", ...words] = disk.through!;
  await run(program, [...words, "cp", "-aT", join(network, "ann"), disk.dataDir]);
  disk.fill(100_000);
  const { code, err } = await coterie(["up", "--detach", "--no-mdns"], disk);
  expect([code, err]).toEqual([1, expect.stringContaining("nothing is lost; free about twice")]);
  disk.free();
  const { client } = await daemonOfTest(disk);
  expect(
    await client.request("GET /v1/counter/{ns}/{key}", { ns: "default", key: "visits" }),
  ).toMatchObject({ value: "12" });
});

test("a node of 4a53f3e starts on a full disk, and is migrated once it can write", async ({
  skip,
}) => {
  const reason = noSmallDisk();
  skip(reason !== undefined, reason);
  const [network, disk] = [unpack("4a53f3e", "network"), await smallDisk()];
  const [program = "", ...words] = disk.through!;
  await run(program, [...words, "cp", "-aT", join(network, "ann"), disk.dataDir]);
  const newWriter = join(import.meta.dirname, "new-writer-child.ts");
  await run(program, [...words, process.execPath, newWriter, disk.dataDir]);
  disk.fill(500_000);
  const daemon = await daemonOfTest(disk);
  const names = ["default", "@pay"];
  for (const ns of names)
    expect((await coterie(["kv", "get", "-n", ns, "edited"], disk)).out).toBe("second\n");
  await expect(
    daemon.client.request("DELETE /v1/kv/{ns}/{key}", { ns: "default", key: "edited" }),
  ).rejects.toMatchObject({
    code: "STORE_FULL",
  });
  disk.free();
  await daemon.client.request("DELETE /v1/kv/{ns}/{key}", { ns: "default", key: "edited" });
  await daemon.kill();
  const copy = temporaryFolder();
  await run(program, [...words, "cp", "-R", join(disk.dataDir, "store"), copy]);
  expect(schemasOf(copy)).toEqual([6]);
});
