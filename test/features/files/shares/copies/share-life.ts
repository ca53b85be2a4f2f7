/**
 * The life of one share among a few members, drawn from a seed. The seed fixes the steps, but not how
 * the members' disk operations interleave. The oracle has two parts:
 *
 * 1. Once two members have held a version, two members have all blocks of it or of a later one intact,
 *    and `status` leads to them. Only a lost disk, a damaged block or `--copies 1` lowers that number.
 * 2. In the end, only the current version takes space, and nothing does after its removal.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { CID } from "multiformats/cid";
import { expect, onTestFinished, vi } from "vitest";
import { CoterieError, toCoterieError } from "../../../../../src/core/errors.ts";
import type { Clock, Random } from "../../../../../src/core/ports.ts";
import { parseRootCid } from "../../../../../src/features/files/transfer/cid.ts";
import { CopyRepair } from "../../../../../src/features/files/shares/copies/copy-repair.ts";
import { freeSpaceOf } from "../../../../../src/features/files/shares/copies/free-space.ts";
import { HeldVersions } from "../../../../../src/features/files/shares/copies/held-versions.ts";
import { seededRandom } from "../../../../../harness/seeded-random.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { damageBlock, hasIntactBlock } from "../../../../../harness/shares/damage.ts";
import { KiB, leaf, MiB } from "../../../../../harness/shares/fixture.ts";
import { done, member, options, quickClock, severalScans, signal } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

type Machine = {
  readonly peer: string;
  readonly disk: Awaited<ReturnType<typeof blocksOfTest>>;
  readonly quota: { bytes: number };
  /** Undefined while it is away. */
  running?: Awaited<ReturnType<typeof member>> | undefined;
  repair?: CopyRepair;
};

/** Concurrent versions have the same `serial`. */
type Version = { readonly root: string; readonly serial: number; readonly blocks: readonly CID[] };

const name = "photos";
const steps = 30;
const fileBytes = 256 * KiB;
const filesPerVersion = 3;
/** Holds one version and a changed file, but not two unrelated versions. */
const smallQuotaBytes = 1_200 * KiB;
const largeQuotaBytes = 64 * MiB;
const patience = { timeout: 60_000, interval: 20 };

export class ShareLife {
  readonly #random: Random;
  /** Only for even seeds: damage lowers the promised copies, and so hides other faults. */
  readonly #hasBadDisks: boolean;
  readonly #network = new Network();
  readonly #folder = temporaryFolder();
  readonly #versions: Version[] = [];
  readonly #story: string[] = [];
  #machines: Machine[] = [];
  /** The number of the first file in the latest version. */
  #firstFile = 0;
  #promise = { serial: 0, copies: 0 };
  #skippedMs = 0;
  readonly #clock: Clock = {
    ...quickClock,
    wallMs: () => quickClock.wallMs() + this.#skippedMs,
    monotonicMs: () => quickClock.monotonicMs() + this.#skippedMs,
    // Skipped time looks like a long scan or collection, which a long pause would follow.
    after: (delayMs, run) => quickClock.after(Math.min(delayMs, 1_500), run),
    sleep: (delayMs, until) => quickClock.sleep(Math.min(delayMs, 5), until),
  };

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#hasBadDisks = seed % 2 === 0;
  }

  async run(): Promise<void> {
    for (const peer of ["a", "b", "c", "d"].slice(0, this.#pick([2, 3, 4]))) {
      const quota = { bytes: this.#pick([smallQuotaBytes, largeQuotaBytes]) };
      const disk = await blocksOfTest({ quotaBytes: () => quota.bytes, clock: this.#clock });
      this.#machines.push({ peer, quota, disk });
      await this.#start(this.#machines.at(-1)!);
    }
    for (let step = 0; step < steps; step++) {
      const machine = this.#pick(this.#machines);
      this.#story.push(`${machine.peer} ${await this.#act(machine)}`);
      await this.#pass();
      await this.#checkReadable();
    }
    await this.#checkSpaceReturns();
  }

  /** Takes a random step, and describes it. */
  async #act(machine: Machine): Promise<string> {
    const draw = this.#random.float();
    if (machine.running === undefined) return this.#start(machine);
    const mayDamage = this.#hasBadDisks && this.#promise.copies > 0;
    if (mayDamage && this.#pick([true, false])) return this.#actOnCopies(machine, draw);
    if (draw < 0.4) return this.#update(machine, draw < 0.07);
    if (draw < 0.6) return this.#setTransfers(this.#pick(["work", "break"]));
    if (draw < 0.8) return this.#stop(machine);
    if (draw < 0.9) {
      machine.quota.bytes = this.#pick([smallQuotaBytes, largeQuotaBytes]);
      return `sets its quota to ${machine.quota.bytes}`;
    }
    return draw < 0.95 && this.#machines.length > 2 ? this.#lose(machine) : this.#remove(machine);
  }

  async #actOnCopies(machine: Machine, draw: number): Promise<string> {
    if (draw < 0.25) return this.#togglePin(machine);
    if (draw < 0.45) return this.#setCopies(machine);
    this.#story.push(`${machine.peer} ${await this.#damage(machine)}`);
    // Damage matters most just before other members have a reason to drop their copies.
    return draw < 0.85 ? this.#setCopies(machine) : this.#update(machine, false);
  }

  async #start(machine: Machine): Promise<string> {
    const { peer, disk } = machine;
    machine.running = await member(this.#network, peer, { disk, clock: this.#clock });
    const get = (): number => freeSpaceOf(disk.blocks.usage()).free;
    Object.defineProperty(this.#network.members.get(peer), "freeBytes", { get });
    const repair = new CopyRepair({ ...machine.running, concurrent: () => 1 });
    onTestFinished(() => repair.stop());
    repair.start();
    machine.repair = repair;
    return "starts";
  }

  async #stop(machine: Machine): Promise<string> {
    await Promise.all([machine.running!.stop(), machine.repair!.stop()]);
    machine.running = undefined;
    this.#network.setStatus(machine.peer, this.#pick(["offline", "failed"]));
    return "stops";
  }

  async #lose(machine: Machine): Promise<string> {
    await this.#stop(machine);
    if (this.#hasPromised(machine)) this.#promise.copies--;
    this.#machines = this.#machines.filter((other) => other !== machine);
    if (this.#pick([true, false])) return "is gone for good";
    this.#network.members.delete(machine.peer);
    this.#network.changed();
    return "is removed";
  }

  /** Damages the directory or a file. No proof can cover damage that follows its read, so those under way end first. */
  async #damage(machine: Machine): Promise<string> {
    const version = this.#versions.findLast((each) => hasAny(machine, [each]));
    const block = this.#pick([0, 1, 2, 3]);
    await this.#stop(machine);
    for (const { running } of this.#machines) await running?.proof.settled();
    if (version !== undefined) damageBlock(machine.disk, version.blocks[block]!);
    const keepers = this.#machines.filter((each) => this.#keepsPromised(each));
    this.#promise.copies = Math.min(this.#promise.copies, keepers.length);
    await this.#start(machine);
    return version ? `has block ${block} of version ${version.serial} damaged` : "restarts";
  }

  #setCopies({ running }: Machine): string {
    const copies = this.#pick([1, 1, 2, 2, 3]);
    const current = running!.shares.get(name);
    if (current.length === 0) return "finds no share";
    this.#promise.copies = Math.min(this.#promise.copies, copies);
    this.#network.both(
      name,
      current.map((share) => ({ ...share, copiesMin: copies, copiesMax: copies })),
    );
    this.#network.changed(name);
    return `asks for ${copies} copies`;
  }

  async #togglePin({ running }: Machine): Promise<string> {
    const { files } = running!;
    if (files.pins().length > 0) return files.unpin(name).then(() => "unpins");
    try {
      await done(files.pin(name, signal));
      return "pins";
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      return `cannot pin (${error.code})`;
    }
  }

  #setTransfers(mode: "work" | "break"): string {
    this.#network.onTransferred = async (bytes) => {
      if (mode === "break" && bytes > fileBytes) throw new CoterieError("UNREACHABLE", "link down");
    };
    return `sees transfers ${mode}`;
  }

  async #update({ running }: Machine, isConcurrent: boolean): Promise<string> {
    const { files, peer, shares } = running!;
    this.#firstFile += this.#pick([1, filesPerVersion]);
    const copiesMin = this.#pick([1, 2, 2, 2, 2, 3, 3, 5]);
    const path = join(this.#folder, String(this.#firstFile));
    const leaves = Array.from({ length: filesPerVersion }, (_, at) =>
      leaf(this.#firstFile + at, fileBytes),
    );
    mkdirSync(path);
    for (const { cid, bytes } of leaves) writeFileSync(join(path, cid.toString()), bytes);
    const rivals = isConcurrent ? shares.get(name).filter(({ owner }) => owner !== peer) : [];
    const put = vi.spyOn(shares, "put").mockImplementation(async (_name, record) => {
      const { root } = record;
      const serial = (this.#versions.at(-1)?.serial ?? 0) + Number(rivals.length === 0);
      this.#versions.push({
        root,
        serial,
        blocks: [parseRootCid(root), ...leaves.map(({ cid }) => cid)],
      });
      this.#promise.copies = Math.min(this.#promise.copies, copiesMin);
      this.#network.both(name, [{ ...record, name, owner: peer }, ...rivals]);
      this.#network.changed(name);
    });
    try {
      const copies = { copiesMin, copiesMax: copiesMin };
      await done(files.add(path, { ...options, name, copies, force: true }, signal));
      return `shares version ${this.#versions.at(-1)!.serial} in ${copiesMin} copies`;
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code === "CORRUPT") return "finds its update damaged";
      if (code !== "FILES_QUOTA") throw error;
      return "has no room for an update";
    } finally {
      put.mockRestore();
    }
  }

  async #remove({ running }: Machine): Promise<string> {
    if (running!.shares.get(name).length > 0) await running!.files.remove(name, true, signal);
    this.#promise.copies = 0;
    return "removes the share";
  }

  /** Lets ten minutes pass, in which the members scan and collect. */
  async #pass(): Promise<void> {
    this.#skippedMs += 600_000;
    const running = this.#machines.flatMap((machine) => machine.running ?? []);
    await severalScans(this.#network, running, 3);
    for (const { files } of running) await done(files.collect(signal, { cache: true }));
  }

  async #checkReadable(): Promise<void> {
    const story = this.#story.join("\n");
    const keepers = this.#machines.filter((machine) => this.#hasPromised(machine));
    expect(keepers.length, story).toBeGreaterThanOrEqual(this.#promise.copies);
    const reader = this.#machines.find(({ running }) => running)?.running;
    if (reader === undefined) return;
    if (
      this.#promise.copies > 0 &&
      keepers.some((each) => each.running && this.#keepsPromised(each))
    ) {
      await vi.waitFor(async () => {
        const named = (await reader.files.status(name)).map(({ readableRoot }) => readableRoot);
        const versions = this.#versions.filter(({ root }) => named.includes(root));
        const sources = this.#machines.filter(
          (machine) => machine.running && hasAny(machine, versions),
        );
        // `status` cannot know of damage that no read has met.
        if (sources.length === 0) await this.#readAll();
        expect(sources.length, story).toBeGreaterThan(0);
      }, patience);
    }
    const current = reader.shares.get(name);
    const isConfirmed = current.every(({ root, copiesMin }) => {
      const version = this.#versions.filter((each) => each.root === root);
      const holders = this.#machines.filter(({ peer }) =>
        this.#network.holders(root).includes(peer),
      );
      return copiesMin > 1 && holders.filter((machine) => hasAny(machine, version)).length > 1;
    });
    if (current.length > 0 && isConfirmed)
      this.#promise = { serial: this.#versions.at(-1)!.serial, copies: 2 };
  }

  /** Lets the running members read their blocks from disk. Their caches outlast a restart here, and would hide damage. */
  async #readAll(): Promise<void> {
    for (const { disk } of this.#machines.filter(({ running }) => running))
      await Array.fromAsync(disk.blocks.verify(signal));
  }

  async #checkSpaceReturns(): Promise<void> {
    this.#setTransfers("work");
    for (const machine of this.#machines) {
      machine.quota.bytes = largeQuotaBytes;
      if (machine.running === undefined) await this.#start(machine);
      if (machine.running!.files.pins().length > 0) await this.#togglePin(machine);
    }
    const untilAtMost = (bytes: number): Promise<void> =>
      vi.waitFor(async () => {
        await this.#pass();
        for (const { disk, peer, running } of this.#machines) {
          expect(disk.blocks.usage().liveBytes, this.#story.join("\n")).toBeLessThanOrEqual(bytes);
          expect(running!.shares.earlier().map(({ holder }) => holder)).not.toContain(peer);
        }
      }, patience);
    this.#firstFile += filesPerVersion; // The last version reuses no damaged block.
    await this.#update(this.#pick(this.#machines), false);
    await untilAtMost(filesPerVersion * fileBytes + 4 * KiB);
    await this.#remove(this.#pick(this.#machines));
    await untilAtMost(0);
  }

  #hasPromised(machine: Machine): boolean {
    return hasAny(
      machine,
      this.#versions.filter(({ serial }) => serial >= this.#promise.serial),
    );
  }

  /** Leaves out a version that was given up, and only waits to be collected or unpinned. */
  #keepsPromised(machine: Machine): boolean {
    const held = new HeldVersions({ ...machine.disk, clock: this.#clock, log: silentLog });
    return hasAny(
      machine,
      this.#versions.filter(({ root, serial }) => serial >= this.#promise.serial && held.has(root)),
    );
  }

  #pick<const T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.float() * choices.length)]!;
  }
}

function isComplete({ disk }: Machine, { root }: Version): boolean {
  return disk.blocks.root(parseRootCid(root))?.complete === true;
}

function hasAny(machine: Machine, versions: readonly Version[]): boolean {
  return versions.some(
    (version) =>
      isComplete(machine, version) &&
      version.blocks.every((cid) => hasIntactBlock(machine.disk, cid)),
  );
}
