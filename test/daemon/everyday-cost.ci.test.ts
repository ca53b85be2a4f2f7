/** Two members read and write as much for an everyday command with many keys and shared files as with few. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { PackFiles } from "../../src/features/files/shares/blocks/pack-files.ts";
import { usageLimits } from "../../src/features/status/usage/limits.ts";
import { Layers } from "../../src/host/store/layers.ts";
import { openNode, type OpenNode } from "../../src/index.ts";
import { tables } from "../../src/state/storage/tables.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const settings = { "network.listen": "/ip4/127.0.0.1/tcp/0", "network.mdns": false };

/** Counts the rows of all stores in this process, and reads of blocks. A row that is read also counts for each KiB, since a batch is one row. */
function countWork(): { units: number } {
  const counter = { units: 0 };
  const count = (value?: Uint8Array): void => {
    counter.units += 1 + ((value?.length ?? 0) >> 10);
  };
  const { get, put, range } = Layers.prototype;
  const { read } = PackFiles.prototype;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Layers.prototype, "get").mockImplementation(function (this: Layers, key) {
    const value = get.call(this, key);
    count(value);
    return value;
  });
  vi.spyOn(Layers.prototype, "put").mockImplementation(function (this: Layers, key, value) {
    count();
    put.call(this, key, value);
  });
  vi.spyOn(Layers.prototype, "range").mockImplementation(function* (this: Layers, options) {
    for (const row of range.call(this, options)) {
      // A fingerprint reads up to the next sum of a skip list, whose distance is random.
      if (row.key[0] !== tables.order && row.key[0] !== tables.sums) count(row.value);
      yield row;
    }
  });
  vi.spyOn(PackFiles.prototype, "read").mockImplementation(function (this: PackFiles, ...place) {
    count();
    return read.apply(this, place);
  });
  return counter;
}

class Pair {
  readonly #folder = temporaryFolder();
  #ann!: OpenNode;
  #rounds = 0;

  async start(): Promise<void> {
    const bob = await this.#open("bob");
    this.#ann = await this.#open("ann", (await bob.client.request("POST /v1/invite")).ticket);
    await expect
      .poll(async () => (await this.#ann.client.request("GET /v1/status")).membership.rank, {
        timeout: 20_000,
      })
      .not.toBeNull();
    await this.#run("sync");
    await this.#run("namespace create @own --write bob");
    await this.#run("sync -n default");
    await this.#run("namespace join @own", "bob");
  }

  /** Adds keys to both namespaces, some with a lifetime. */
  async addKeys(count: number): Promise<void> {
    for (let from = 0; from < count; from += 50) {
      const keys = Array.from({ length: 50 }, (_, index) => `old/${count}/${from + index}`);
      const put = Object.fromEntries(keys.map((key) => [key, key.padEnd(200)]));
      await this.#ann.write("default", { put }, from % 100 === 0 ? { ttlMs: 86_400_000 } : {});
      await this.#ann.write("@own", { put });
    }
    await this.#run("sync");
  }

  async addFiles(count: number): Promise<void> {
    const tree = join(this.#folder, `tree${count}`);
    mkdirSync(tree);
    for (let index = 0; index < count; index++)
      writeFileSync(join(tree, `${index}`), `${count} ${index}`.padEnd(200));
    await this.#run(`share add ${tree}`);
    await this.#run("sync");
  }

  /** The cheapest of three rounds, since timers add work at any time. Changes are followed to the other member. */
  async costs(lines: readonly string[], counter: { units: number }): Promise<Map<string, number>> {
    const costs = new Map<string, number>();
    for (let left = 3; left > 0; left--) {
      const name = `new${this.#rounds++}`;
      writeFileSync(join(this.#folder, name), name.padEnd(200));
      for (const line of lines) {
        counter.units = 0;
        for (const command of line.split("; "))
          await this.#run(command.replace("NAME", name).replace("FILE", join(this.#folder, name)));
        costs.set(line, Math.min(counter.units, costs.get(line) ?? Infinity));
      }
    }
    return costs;
  }

  async #run(command: string, name = "ann"): Promise<void> {
    if (command === "restart") {
      await this.#ann.stop();
      this.#ann = await this.#open("ann");
      return;
    }
    const { code, err } = await runPiped(command.split(" "), join(this.#folder, name));
    expect(code, `${command}: ${err}`).toBe(0);
  }

  async #open(name: string, ticket?: string): Promise<OpenNode> {
    const dataDir = join(this.#folder, name);
    const node = await openNode({
      dataDir,
      settings: { ...settings, "node.name": name },
      ...(ticket && { ticket }),
    });
    onTestFinished(() => node.stop());
    return node;
  }
}

const keyLines = [
  "restart; sync",
  "sync",
  "status",
  "usage",
  "namespace ls",
  "namespace ls --public",
  "namespace show @own",
  "kv put lease v --ttl 1h; sync",
  ...["default", "@own"].flatMap((namespace) => [
    `kv put NAME v -n ${namespace}; sync`,
    `kv get NAME -n ${namespace}`,
    `kv ls NAME -n ${namespace}`,
    `kv del NAME -n ${namespace}; sync`,
  ]),
  "kv history NAME",
];

// The first audit after a start walks the index of each share, which is its proof of the copy.
const shareLines = [
  "sync",
  "status",
  "usage",
  "share add FILE; sync",
  "share ls",
  "share status NAME",
  "share cat NAME",
  "share rm NAME; sync",
];

test.each([
  ["keys", "addKeys", 3_000, [keyLines]],
  ["shared files", "addFiles", 1_200, [shareLines, ["restart"]]],
] as const)(
  "the cost of a command does not grow with the %s that it leaves alone",
  async (_, add, count, groups) => {
    // What `usage` reads grows up to these limits, so the few keys must already exceed them.
    const usual = { ...usageLimits };
    Object.assign(usageLimits, { exactRowsMax: 64, sampleRows: 4 });
    onTestFinished(() => void Object.assign(usageLimits, usual));
    const pair = new Pair();
    await pair.start();
    const counter = countWork();
    const costsWith = async (more: number): Promise<Map<string, number>> => {
      await pair[add](more);
      const costs: [string, number][] = [];
      for (const lines of groups) costs.push(...(await pair.costs(lines, counter)));
      return new Map(costs);
    };
    const few = await costsWith(100);
    const many = await costsWith(count);
    for (const [line, units] of many)
      expect.soft(units, line).toBeLessThan(1.5 * few.get(line)! + 150);
  },
  120_000,
);
