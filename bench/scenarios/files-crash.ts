/**
 * Kills a daemon with -9 at random moments while it adds, gets, repairs and collects files:
 * `npm run bench -- files-crash [--kills 50] [--seed N] [--json]`. Each time its store must open, `verify` must find
 * nothing, and everything it had acknowledged must be intact. The exit code is 1 when a promise was missed.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { resultOf } from "../../test/features/files/shares/shared-files.ts";
import { bytesOf, KiB } from "../../test/features/files/shares/fixture.ts";
import { connected, joining } from "../../test/support/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../test/support/daemon-process.ts";
import { seededRandom } from "../../test/support/seeded-random.ts";
import { percentile } from "../../src/core/percentile.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    kills: { type: "string", default: "50" },
    seed: { type: "string", default: String(Date.now() % 2 ** 31) },
    json: { type: "boolean", default: false },
  },
});

type Options = { readonly kills: number; readonly seed: number };

const loadMsMax = 1_500;
const sizeMax = 3_000 * KiB;
/** Roots that are held for sure at once; older ones are given up, so that there is something to collect. */
const safeRootsMax = 20;

async function* measureCrashes(folder: string, options: Options): AsyncGenerator<Measurement> {
  const donor = await launchDaemon({ dataDir: join(folder, "donor") });
  const run = new FileCrashTest(join(folder, "victim"), donor, options);
  try {
    yield await run.measure();
  } finally {
    await Promise.all([donor.kill(), run.kill()]);
  }
}

class FileCrashTest {
  readonly #dataDir: string;
  readonly #donor: DaemonProcess;
  readonly #options: Options;
  readonly #float: () => number;
  #victim: DaemonProcess | undefined;
  #next = 0;
  /** Files that the victim has acknowledged, oldest first, with the seed and size of their content. */
  readonly #safe = new Map<string, { readonly seed: number; readonly size: number }>();
  readonly #done = { adds: 0, pins: 0, repairs: 0, releases: 0, collections: 0 };

  constructor(dataDir: string, donor: DaemonProcess, options: Options) {
    this.#dataDir = dataDir;
    this.#donor = donor;
    this.#options = options;
    const random = seededRandom(options.seed);
    this.#float = () => random.float();
  }

  async kill(): Promise<void> {
    await this.#victim?.kill();
  }

  async measure(): Promise<Measurement> {
    const { kills } = this.#options;
    const openMs: number[] = [];
    let faults = 0;
    let victim = await this.#start(await joining(this.#donor));
    for (let round = 0; round < kills; round++) {
      await connected(this.#donor, victim);
      await this.#killUnderLoad(victim);
      victim = await this.#start();
      openMs.push(victim.readyMs);
      faults += await this.#check(victim);
    }
    faults += await this.#read(victim);
    return {
      what: `${kills} times kill -9 under adding, getting, repair and collection: damaged, not whole or lost`,
      wanted: 0,
      value: faults,
      unit: "faults",
      details: {
        ...this.#done,
        heldInTheEnd: this.#safe.size,
        openMsWorst: rounded(percentile(openMs, 100)),
      },
    };
  }

  async #start(words: readonly string[] = []): Promise<DaemonProcess> {
    this.#victim = await launchDaemon({ dataDir: this.#dataDir, words });
    return this.#victim;
  }

  async #killUnderLoad(victim: DaemonProcess): Promise<void> {
    const over = new AbortController();
    const jobs = [this.#add, this.#pin, this.#repair, this.#release, this.#collect];
    const running = jobs.map(async (job) => {
      while (!over.signal.aborted) {
        try {
          await job.call(this, victim);
        } catch (error) {
          if (!over.signal.aborted) throw error;
        }
      }
    });
    const ended = Promise.all(running);
    await Promise.race([sleep(this.#float() * loadMsMax), ended]);
    over.abort();
    await victim.kill();
    await ended;
  }

  #plan(): { name: string; seed: number; size: number; chunks: AsyncIterable<Uint8Array> } {
    const number = this.#next++;
    const seed = this.#options.seed + number;
    const size = Math.floor(1 * KiB + this.#float() ** 2 * sizeMax);
    const chunks = (async function* () {
      yield bytesOf(seed, size);
    })();
    return { name: `share-${number}`, seed, size, chunks };
  }

  async #add({ client }: DaemonProcess): Promise<void> {
    const { name, chunks, ...plan } = this.#plan();
    const wish = { name, copiesMin: 1, copiesMax: 1 };
    await resultOf(
      client.stream("PUT /v1/shares", {
        type: "application/octet-stream",
        body: chunks,
        query: wish,
      }),
    );
    this.#safe.set(name, plan);
    this.#done.adds++;
  }

  /** What is removed at the donor is left here by its pin alone. */
  async #pin({ client }: DaemonProcess): Promise<void> {
    const { name, chunks, ...plan } = this.#plan();
    const wish = { name, copiesMin: 1, copiesMax: 1 };
    const { root } = await resultOf(
      this.#donor.client.stream("PUT /v1/shares", {
        type: "application/octet-stream",
        body: chunks,
        query: wish,
      }),
    );
    try {
      await resultOf(client.stream("PUT /v1/files/{what}/pin", { what: root }));
      this.#safe.set(root, plan);
      this.#done.pins++;
    } finally {
      await this.#donor.client.request("DELETE /v1/shares/{name}", { name });
    }
  }

  /** The donor wants two copies: the victim is the only other. */
  async #repair(): Promise<void> {
    const { name, chunks } = this.#plan();
    const wish = { name, copiesMin: 2, copiesMax: 2 };
    await resultOf(
      this.#donor.client.stream("PUT /v1/shares", {
        type: "application/octet-stream",
        body: chunks,
        query: wish,
      }),
    );
    this.#done.repairs++;
    await sleep(this.#float() * 1_000);
    if (this.#float() < 0.7) await this.#donor.client.request("DELETE /v1/shares/{name}", { name });
  }

  async #release({ client }: DaemonProcess): Promise<void> {
    const [oldest] = this.#safe.keys();
    if (oldest === undefined || this.#safe.size < safeRootsMax) {
      await sleep(20);
      return;
    }
    this.#safe.delete(oldest); // from now on it may be gone, whether this is answered or not
    if (oldest.startsWith("share-"))
      await client.request("DELETE /v1/shares/{name}", { name: oldest });
    else await client.request("DELETE /v1/files/{what}/pin", { what: oldest });
    this.#done.releases++;
  }

  async #collect({ client }: DaemonProcess): Promise<void> {
    await sleep(this.#float() * 200);
    await resultOf(client.stream("POST /v1/blocks/collect"));
    this.#done.collections++;
  }

  async #check({ client }: DaemonProcess): Promise<number> {
    const { damaged, incomplete } = await resultOf(client.stream("POST /v1/blocks/verify"));
    const { shares } = await client.request("GET /v1/shares");
    const here = new Set(shares.filter(({ isHere }) => isHere).map(({ name }) => name));
    const lost = [...this.#safe.keys()].filter(
      (what) => what.startsWith("share-") && !here.has(what),
    );
    for (const what of [...damaged, ...incomplete, ...lost]) process.stderr.write(`${what}\n`);
    return damaged.length + incomplete.length + lost.length;
  }

  /** Without the donor, so that nothing can be repaired. */
  async #read({ client }: DaemonProcess): Promise<number> {
    await this.#donor.kill();
    let lost = 0;
    for (const [what, { seed, size }] of this.#safe) {
      const hash = createHash("sha256");
      try {
        for await (const chunk of client.streamBytes("GET /v1/files/{what}", { what }))
          hash.update(chunk);
      } catch (error) {
        process.stderr.write(`${what}: ${String(error)}\n`);
      }
      const wanted = createHash("sha256").update(bytesOf(seed, size)).digest("hex");
      if (hash.digest("hex") !== wanted) lost++;
    }
    return lost;
  }
}

const seed = Number(values.seed);
await withTemporaryFolder((folder) =>
  report(measureCrashes(folder, { kills: Number(values.kills), seed }), {
    json: values.json,
    seed,
  }),
);
