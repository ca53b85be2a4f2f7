/** A backup of a damaged node fails, and the earlier one stays. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { devNull } from "node:os";
import { expect, test, vi } from "vitest";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { oldestDeletions } from "../../../../src/state/storage/deletions.ts";
import { State } from "../../../../src/state/state.ts";
import { register } from "../../../../harness/state.ts";
import { codedError } from "../../../support/coded-error.ts";
import { nodeOfTest } from "../../../support/node-of-test.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { backedUp, type Meanwhile } from "./fixture.ts";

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
  await expectFailure('"BAD_BACKUP","message":"the new backup has failed its check');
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
    [hooks, Buffer.of(0xc3), "hooks.json"],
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

test("a backup to a device is not read back, and a missing folder is named", async () => {
  needsUnix("modes");
  const { node, at } = await nodeOfTest();
  await node.run("backup", devNull);
  expect((await node.attempt("backup", at("none", "file"))).err).toContain("no such folder");
});

const write = (state: State, key: string, value?: string): unknown =>
  state.author.write([{ namespace: "default", entries: [register(key, value)] }], Date.now());
const collect = (state: State): unknown => state.remove(oldestDeletions(state.signed, 1));

/** Takes one step after each slice of batches. */
function betweenSlices(state: State, ...steps: (() => unknown)[]): Meanwhile {
  const slices = state.batchSlices.bind(state);
  state.batchSlices = function* (maxBytes) {
    for (const slice of slices(maxBytes)) {
      yield slice;
      steps.shift()?.();
    }
  };
  return { pause: async () => undefined, stop: () => expect(steps).toEqual([]) };
}

test.for<[string, (state: State) => (() => unknown)[]]>([
  ["overwritten", (state) => [() => write(state, "key 0", "new")]],
  ["collected", (state) => (write(state, "key 0"), [() => collect(state)])],
  ["written and collected", (state) => [() => write(state, "gone"), () => collect(state)]],
])("entries that are %s during a backup are no damage", async ([, stepsFor]) => {
  await backedUp(3, undefined, (state) => betweenSlices(state, ...stepsFor(state)));
});

test("a busy store with too few entries is damaged, and so is an idle one with too many", async () => {
  for (const isBusy of [true, false]) {
    const begin = (state: State): Meanwhile => {
      const [batches = []] = state.batchSlices(Infinity);
      state.batchSlices = function* () {
        if (isBusy) write(state, "later", "v");
        yield isBusy ? batches : [...batches, ...batches];
      };
      return { pause: async () => undefined, stop: () => undefined };
    };
    await codedError(() => backedUp(3, undefined, begin), "STORE_DAMAGED");
  }
});
