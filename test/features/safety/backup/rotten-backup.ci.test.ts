import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { stopRecordBytesMin } from "../../../../src/host/store/clean-stop.ts";
import { rot } from "../../../../harness/bit-rot.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

test("a flipped bit in the key of a batch costs no backup, and the daemon repairs its store", async () => {
  const { attempt, folder, daemons, start, stop, run, output, untilPrints } = await namedDaemons([
    "ann",
  ]);
  const [backups, body] = [join(folder, "backups"), Buffer.alloc(250_000, "x")];
  for (let bytes = 0; bytes < stopRecordBytesMin; bytes += body.length) {
    const json = { ops: ["a", "b"].map((key) => ({ key: key + bytes, value: key })) };
    json.ops[0]!.value = body.toString();
    await daemons.get("ann")!.client.request("POST /v1/kv/{ns}", { ns: "large", json });
  }
  mkdirSync(backups);
  await run("ann", "backup --keep 1 --to", backups);
  const [good] = readdirSync(backups);
  await stop("ann");
  rot(join(folder, "ann", "store"), (bytes) => {
    // The row of a large batch has a header of three bytes, and its key begins with 13.
    // oxlint-disable-next-line no-control-regex -- It searches bytes.
    const rows = [...bytes.toString("latin1").matchAll(/(?<=\x03\x1a\0)\r\0\0\0/g)];
    bytes[rows[rows.length >> 1]!.index]! ^= 16;
  });
  await start("ann");
  await output("ann", "backup --keep 1 --to", backups);
  expect(readdirSync(backups)).toContain(good);
  await untilPrints("ann", "status --json", "STORE_REPAIRED");
  await expect.poll(() => output("ann", "backup --keep 1 --to", backups), soon).toContain("valid");
  expect(readdirSync(backups)).toEqual([good, expect.stringContaining(".unsynced.")]);
  const [whole, unsynced] = readdirSync(backups) as [string, string];
  await run(whole, "restore", join(backups, whole));
  expect(await attempt(unsynced, "restore", join(backups, unsynced))).toMatchObject({
    code: 5,
    err: expect.stringContaining("incomplete: the node was waiting for data"),
  });
});
