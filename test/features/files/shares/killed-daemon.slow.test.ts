/** Kills a daemon with -9 at random moments while it adds, gets, repairs and collects files. `CRASH_KILLS` says how often. */
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Random } from "../../../../src/core/ports.ts";
import { resultOf } from "./shared-files.ts";
import { countFrom } from "../../../support/counts.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { bytesOf, KiB } from "../../../../harness/shares/fixture.ts";

const loadMsMax = 1_500;
const sizeMax = 3_000 * KiB;
/** Roots that are held for sure at once; older ones are given up, so that there is something to collect. */
const safeRootsMax = 20;

/** Determines the bytes of a file. */
type Content = { readonly seed: number; readonly size: number };

/** Work for the victim, and what it has acknowledged. */
class FileLoad {
  /** The victim's shares by name, and its pins by root, oldest first. */
  readonly safe = new Map<string, Content>();
  readonly #donor: DaemonProcess;
  readonly #seed: number;
  readonly #random: Random;
  #next = 0;

  constructor(donor: DaemonProcess, seed: number) {
    this.#donor = donor;
    this.#seed = seed;
    this.#random = seededRandom(seed);
  }

  async killUnderLoad(victim: DaemonProcess): Promise<void> {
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
    await Promise.race([sleep(this.#random.float() * loadMsMax), ended]);
    over.abort();
    await victim.kill();
    await ended;
  }

  async #share(
    { client }: DaemonProcess,
    copies: number,
  ): Promise<{ name: string; root: string; content: Content }> {
    const number = this.#next++;
    const name = `share-${number}`;
    const size = Math.floor(1 * KiB + this.#random.float() ** 2 * sizeMax);
    const content = { seed: this.#seed + number, size };
    const body = (async function* () {
      yield bytesOf(content.seed, size);
    })();
    const query = { name, copiesMin: copies, copiesMax: copies };
    const { root } = await resultOf(
      client.stream("PUT /v1/shares", { type: "application/octet-stream", body, query }),
    );
    return { name, root, content };
  }

  async #add(victim: DaemonProcess): Promise<void> {
    const { name, content } = await this.#share(victim, 1);
    this.safe.set(name, content);
  }

  /** What is removed at the donor is left here by its pin alone. */
  async #pin({ client }: DaemonProcess): Promise<void> {
    const { name, root, content } = await this.#share(this.#donor, 1);
    try {
      await resultOf(client.stream("PUT /v1/files/{what}/pin", { what: root }));
      this.safe.set(root, content);
    } finally {
      await this.#donor.client.request("DELETE /v1/shares/{name}", { name });
    }
  }

  /** The donor wants two copies: the victim is the only other. */
  async #repair(): Promise<void> {
    const { name } = await this.#share(this.#donor, 2);
    await sleep(this.#random.float() * 1_000);
    if (this.#random.float() < 0.7)
      await this.#donor.client.request("DELETE /v1/shares/{name}", { name });
  }

  async #release({ client }: DaemonProcess): Promise<void> {
    const [oldest] = this.safe.keys();
    if (oldest === undefined || this.safe.size < safeRootsMax) {
      await sleep(20);
      return;
    }
    this.safe.delete(oldest); // from now on it may be gone, whether this is answered or not
    if (isShare(oldest)) await client.request("DELETE /v1/shares/{name}", { name: oldest });
    else await client.request("DELETE /v1/files/{what}/pin", { what: oldest });
  }

  async #collect({ client }: DaemonProcess): Promise<void> {
    await sleep(this.#random.float() * 200);
    await resultOf(client.stream("POST /v1/blocks/collect"));
  }
}

const isShare = (what: string): boolean => what.startsWith("share-");

test("kill -9 damages no block, and loses no acknowledged share or pin", async () => {
  const seed = Number(process.env["CRASH_SEED"] ?? Date.now() % 2 ** 31);
  console.log(`CRASH_SEED=${seed} draws these kills again`);
  const folder = temporaryFolder();
  const donor = await daemonOfTest({ dataDir: join(folder, "donor") });
  const dataDir = join(folder, "victim");
  let victim = await daemonOfTest({ dataDir, words: await joining(donor) });
  const load = new FileLoad(donor, seed);
  for (let left = countFrom("CRASH_KILLS", 10); left > 0; left--) {
    await connected(donor, victim);
    await load.killUnderLoad(victim);
    victim = await daemonOfTest({ dataDir });
    const verified = await resultOf(victim.client.stream("POST /v1/blocks/verify"));
    expect(verified).toMatchObject({ damaged: [], incomplete: [] });
    const { shares } = await victim.client.request("GET /v1/shares");
    const here = new Set(shares.filter(({ isHere }) => isHere).map(({ name }) => name));
    expect([...load.safe.keys()].filter((what) => isShare(what) && !here.has(what))).toEqual([]);
  }

  await donor.kill(); // so that nothing can be repaired
  expect(load.safe.size).toBeGreaterThan(0);
  for (const [what, content] of load.safe) {
    const bytes = await buffer(victim.client.streamBytes("GET /v1/files/{what}", { what }));
    expect(bytes.equals(bytesOf(content.seed, content.size)), what).toBe(true);
  }
});
