/**
 * Measures a node at 95 % of its quota while files are added, fetched and unpinned:
 * `npm run bench -- files-quota [--quota 256] [--for 10m] [--seed N] [--json]`, the quota in MiB. It measures how far
 * the packs exceed the quota, and how long a write of state takes meanwhile. The baseline is the same load with enough
 * room, so that nothing is collected: this compares collection, not a busy disk with an idle one. The exit code is 1
 * when a promise was missed.
 */
import { valueBody } from "../../src/api/client/client.ts";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { parseDuration } from "../../src/core/units.ts";
import type { Client } from "../../src/client/client.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import type { Random } from "../../src/core/ports.ts";
import { configure, resultOf } from "../../test/daemon/shared-files.ts";
import { bytesOf, KiB, MiB } from "../../test/features/files/fixture.ts";
import { launchPair } from "../../test/support/daemon-pair.ts";
import { seededRandom } from "../../test/support/seeded-random.ts";
import { percentile } from "../../src/core/percentile.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../measurement.ts";

const { values } = parseArgs({
  options: {
    /** MiB. */
    quota: { type: "string", default: "256" },
    for: { type: "string", default: "10m" },
    seed: { type: "string", default: String(Date.now() % 2 ** 31) },
    json: { type: "boolean", default: false },
  },
});

type Options = { readonly quotaMiB: number; readonly forMs: number; readonly seed: number };

const fullAt = 0.95;
const overshootMiB = 64;
const slowerMax = 2;
const loads = 2;
const betweenPutsMs = 10;
const betweenAddsMs = 40;
const betweenLooksMs = 100;
/** Between rounds of one load, so that the machine's processors are not what is measured. */
const betweenRoundsMs = 20;

async function* measureQuota(folder: string, options: Options): AsyncGenerator<Measurement> {
  const { quotaMiB, forMs, seed } = options;
  const { one, other } = await launchPair(folder);
  try {
    const random = seededRandom(seed);
    const load = new QuotaLoad(one.client, other.client, random, seed);
    const quietMs = Math.max(2_000, forMs / 10);
    const quiet = await load.run(quietMs, Number.POSITIVE_INFINITY);
    await configure(one, "files.quota", `${quotaMiB}MiB`);
    const packs = join(one.info.dataDir, "blocks");
    const quotaBytes = quotaMiB * MiB;
    await load.fill(fullAt * quotaBytes);
    await resultOf(one.client.stream("POST /v1/blocks/collect")); // what was written before there was this quota
    let worst = 0;
    let most = 0;
    const watch = setInterval(() => {
      most = Math.max(most, bytesIn(packs));
      worst = Math.max(worst, most - quotaBytes);
    }, betweenLooksMs);
    const busy = await load.run(forMs, fullAt * quotaBytes);
    clearInterval(watch);
    const { counters } = await one.client.request("GET /v1/status");
    const { damaged, incomplete } = await resultOf(one.client.stream("POST /v1/blocks/verify"));
    const p99 = (times: readonly number[]): number => rounded(percentile(times, 99));
    const times = (of: "puts" | "adds") => rounded(p99(busy[of]) / p99(quiet[of]));
    yield* [
      {
        what: `quota of ${quotaMiB} MiB, ${forMs / 1_000} s at ${fullAt * 100} %: the packs were over it by`,
        wanted: overshootMiB,
        value: Math.ceil(worst / MiB),
        unit: "MiB",
        details: {
          mostMiB: Math.round(most / MiB),
          addsAndGets: busy.rounds,
          unpins: busy.unpins,
          refused: busy.refused,
          faults: damaged.length + incomplete.length + (counters["files.damaged_blocks"] ?? 0),
        },
      },
      {
        what: "p99 of `kv put` during collection, against adding without it",
        wanted: slowerMax,
        value: times("puts"),
        unit: "times",
        details: { quietMs: p99(quiet.puts), busyMs: p99(busy.puts), puts: busy.puts.length },
      },
      {
        what: "p99 of adding a file of 64 KiB during collection, against adding without it",
        wanted: slowerMax,
        value: times("adds"),
        unit: "times",
        details: { quietMs: p99(quiet.adds), busyMs: p99(busy.adds), adds: busy.adds.length },
      },
    ];
  } finally {
    await Promise.all([one.kill(), other.kill()]);
  }
}

function bytesIn(folder: string): number {
  return readdirSync(folder).reduce((sum, name) => {
    const facts = statSync(join(folder, name), { throwIfNoEntry: false });
    return sum + (facts?.size ?? 0);
  }, 0);
}

type LoadCounts = {
  /** Milliseconds of each. */
  readonly puts: number[];
  readonly adds: number[];
  rounds: number;
  unpins: number;
  refused: number;
};

class QuotaLoad {
  readonly #client: Client;
  readonly #other: Client;
  readonly #random: Random;
  #seed: number;
  #names = 0;
  /** Pinned, the oldest first. */
  readonly #pinned: { readonly root: string; readonly bytes: number }[] = [];
  #bytes = 0;

  constructor(client: Client, other: Client, random: Random, seed: number) {
    this.#client = client;
    this.#other = other;
    this.#random = random;
    this.#seed = seed;
  }

  /** What was removed a moment ago may still have its place: then less fits, and what is full is full. */
  async fill(bytes: number): Promise<void> {
    await this.#shrink(bytes, { puts: [], adds: [], rounds: 0, unpins: 0, refused: 0 });
    const pieces = [8 * MiB, MiB];
    try {
      for (const size of pieces) while (this.#bytes + size <= bytes) await this.#bring(size, false);
    } catch (error) {
      if (toCoterieError(error).code !== "FILES_QUOTA") throw error;
    }
  }

  /** Adds, gets and unpins for as long, at most so many bytes pinned at once. */
  async run(forMs: number, bytesMax: number): Promise<LoadCounts> {
    const tally: LoadCounts = { puts: [], adds: [], rounds: 0, unpins: 0, refused: 0 };
    const endMs = performance.now() + forMs;
    const round = async (): Promise<void> => {
      const size = Math.floor(64 * KiB + this.#random.float() ** 2 * 8 * MiB);
      await this.#shrink(bytesMax - size, tally);
      tally.rounds++;
      await this.#bring(size, this.#random.float() < 0.3).catch((error: unknown) => {
        if (toCoterieError(error).code !== "FILES_QUOTA") throw error;
        tally.refused++;
      });
      await sleep(betweenRoundsMs);
    };
    const until = async (work: () => Promise<void>): Promise<void> => {
      while (performance.now() < endMs) await work();
    };
    const puts = until(async () => {
      const beganMs = performance.now();
      const value = { kind: "text", bytes: Buffer.from("value") } as const;
      await this.#client.request("PUT /v1/kv/{ns}/{key}", {
        ns: "default",
        key: `key-${tally.puts.length % 1_000}`,
        ...valueBody(value),
      });
      tally.puts.push(performance.now() - beganMs);
      await sleep(betweenPutsMs);
    });
    const adds = until(async () => {
      await this.#addSmall(tally);
      await sleep(betweenAddsMs);
    });
    await Promise.all([puts, adds, ...Array.from({ length: loads }, () => until(round))]);
    return tally;
  }

  /** Something new comes to be pinned here: out of this node's files, or from the other. */
  async #bring(size: number, isFromOther: boolean): Promise<void> {
    const name = `large-${this.#names++}`;
    const from = isFromOther ? this.#other : this.#client;
    const wish = { name, copiesMin: 1, copiesMax: 1 };
    const { root } = await resultOf(
      from.stream("PUT /v1/shares", {
        type: "application/octet-stream",
        body: chunksOf(this.#seed++, size),
        query: wish,
      }),
    );
    try {
      await resultOf(this.#client.stream("PUT /v1/files/{what}/pin", { what: root }));
      this.#pinned.push({ root, bytes: size });
      this.#bytes += size;
    } catch (error) {
      await this.#client
        .request("DELETE /v1/files/{what}/pin", { what: root })
        .catch(() => undefined); // half of it may be held
      throw error;
    } finally {
      await from.request("DELETE /v1/shares/{name}", { name });
    }
  }

  async #shrink(bytesMax: number, tally: LoadCounts): Promise<void> {
    while (this.#bytes > Math.max(0, bytesMax)) {
      const oldest = this.#pinned.shift();
      if (oldest === undefined) return;
      this.#bytes -= oldest.bytes;
      tally.unpins++;
      await this.#client.request("DELETE /v1/files/{what}/pin", { what: oldest.root });
    }
  }

  async #addSmall(tally: LoadCounts): Promise<void> {
    const name = `small-${this.#names++}`;
    const wish = { name, copiesMin: 1, copiesMax: 1 };
    const beganMs = performance.now();
    try {
      const chunks = chunksOf(this.#seed++, 64 * KiB);
      await resultOf(
        this.#client.stream("PUT /v1/shares", {
          type: "application/octet-stream",
          body: chunks,
          query: wish,
        }),
      );
      tally.adds.push(performance.now() - beganMs);
      await this.#client.request("DELETE /v1/shares/{name}", { name });
    } catch (error) {
      if (toCoterieError(error).code !== "FILES_QUOTA") throw error;
      tally.refused++;
    }
  }
}

async function* chunksOf(seed: number, size: number): AsyncGenerator<Uint8Array> {
  yield bytesOf(seed, size);
}

const seed = Number(values.seed);
const forMs = parseDuration(values.for, "--for");
await withTemporaryFolder((folder) =>
  report(measureQuota(folder, { quotaMiB: Number(values.quota), forMs, seed }), {
    json: values.json,
    seed,
  }),
);
