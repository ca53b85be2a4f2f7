/** A backup of a damaged node fails, and the earlier one stays. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import { sealedBytesMin } from "../../../src/host/store/seal.ts";
import { State } from "../../../src/state/state.ts";
import { register } from "../../state/fixture.ts";
import { rot } from "../../support/bit-rot.ts";
import { namedDaemons, soon } from "../../support/named-daemons.ts";
import { nodeOfTest } from "../../support/node-of-test.ts";
import { backedUp } from "./fixture.ts";

test("a flipped bit in the key of a batch costs no backup, and the daemon repairs its store", async () => {
  const { folder, daemons, start, stop, run, output, untilPrints } = await namedDaemons(["ann"]);
  const [backups, body] = [join(folder, "backups"), Buffer.alloc(250_000, "x")];
  for (let bytes = 0; bytes < sealedBytesMin; bytes += body.length) {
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
  for (const name of readdirSync(backups)) await run(name, "restore", join(backups, name));
});

/** Makes the states with this namespace skip their last batch, without an error. */
function skipLastBatch(namespace: string): Disposable {
  // oxlint-disable-next-line typescript/unbound-method -- It is called on its state below.
  const { batchSlices } = State.prototype;
  return vi.spyOn(State.prototype, "batchSlices").mockImplementation(function* (this: State) {
    const [all = []] = batchSlices.call(this, Infinity);
    yield this.namespaces().includes(namespace) ? all.slice(0, -1) : all;
  });
}

async function backedUpNode() {
  const { node, at } = await nodeOfTest();
  await node.run("namespace create @pay");
  await node.run("kv put salary 100 -n @pay");
  await node.run("kv put greeting hello");
  mkdirSync(at("backups"));
  const file = at("backups", "node.backup");
  await node.run("backup", file);
  const good = readFileSync(file);
  const expectFailure = async (reason: string): Promise<void> => {
    const { code, err } = await node.attempt("backup --json", file);
    expect([code, err]).toEqual([1, expect.stringContaining(reason)]);
    expect(readdirSync(at("backups"))).toEqual(["node.backup"]);
    expect(readFileSync(file).equals(good)).toBe(true);
  };
  return { node, file, good, expectFailure };
}

test("a private namespace's store that skips a batch fails", async () => {
  const { node, expectFailure } = await backedUpNode();
  using _ = skipLastBatch("data");
  await expectFailure("the backup is incomplete");
  expect(node.hasFailed).toBe(true);
});

test("a repaired node keeps its last whole backup beside those that replace it", async () => {
  const { node, file, good, expectFailure } = await backedUpNode();
  await node.run("backup", file);
  expect(existsSync(`${file}.synced`)).toBe(false);
  writeFileSync(file, good);
  {
    using _ = skipLastBatch("default");
    await expectFailure("the backup is incomplete");
  }
  await node.restart();
  expect((await node.attempt("status --json")).out).toContain("STORE_REPAIRED");
  for (let left = 2; left > 0; left--) await node.run("backup", file);
  expect([file, `${file}.synced`].map((path) => readFileSync(path).equals(good))).toEqual([
    false,
    true,
  ]);
});

test("a file is not replaced by a backup that the daemon took for whole", async () => {
  const { node, expectFailure } = await backedUpNode();
  // oxlint-disable-next-line typescript/unbound-method -- It is called on its state below.
  const { batchSlices } = State.prototype;
  using _ = vi.spyOn(State.prototype, "batchSlices").mockImplementation(function* (this: State) {
    const [all = []] = batchSlices.call(this, Infinity);
    yield all.map((batch) => ({ ...batch, bundle: all[0]!.bundle }));
  });
  await expectFailure("has failed its check");
  expect(node.hasFailed).toBe(false);
});

test("a node whose own files are missing or changed is not backed up, but a lost cache is left out", async () => {
  const { node, expectFailure } = await backedUpNode();
  const { addresses, hooks, identity, network } = dataDirPaths(node.dataDir);
  const edited = (from: RegExp, to: string): string =>
    readFileSync(network, "utf8").replace(from, to);
  const good = new Map([identity, network].map((path) => [path, readFileSync(path)]));
  for (const [path, text, reason] of [
    [hooks, "{", "hooks.json is invalid"],
    [network, edited(/(?<="secret": ")\w{16}/, "0".repeat(16)), "other keys"],
    [network, edited(/"epoch": 1/, '"epoch": 3'), "other keys"],
    [identity, undefined, "no identity.key"],
  ] as const) {
    if (text === undefined) rmSync(path);
    else writeFileSync(path, text, { mode: 0o600 });
    await expectFailure(reason);
    if (good.has(path)) writeFileSync(path, good.get(path)!, { mode: 0o600 });
    else rmSync(path);
  }
  writeFileSync(addresses, Buffer.of(0xc3));
  expect((await node.attempt("backup -")).code).toBe(0);
});

test("entries that are overwritten during a backup are no damage", async () => {
  let writes = 0;
  const { digest } = await backedUp(3, undefined, (state) => ({
    pause: async () => {
      const entries = [register("key 0", `${writes}`)];
      if (writes++ < 10) state.write([{ namespace: "default", entries }], Date.now());
    },
    stop: () => undefined,
  }));
  expect([digest.entries, writes > 10]).toEqual([3, true]);
});
