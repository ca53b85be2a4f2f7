/**
 * Rot in the block store. Ann and nas hold three shares. One of the two goes away, the other's disk is damaged, and Carl joins. Users
 * then read, verify and collect in any order, the damage is repaired or not, and in the end all shares are removed.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { toCoterieError } from "../../src/core/errors.ts";
import { isNothing } from "../../src/durability/amount.ts";
import { decodeLack } from "../../src/durability/messages.ts";
import { encodeQuestion } from "../../src/features/files/shares/copies/share-questions.ts";
import { fileLimits } from "../../src/features/files/shares/limits.ts";
import { transferLimits } from "../../src/features/files/transfer/limits.ts";
import { BadSectors } from "../../harness/shares/bad-sectors.ts";
import { damageBlock, hasIntactBlock } from "../../harness/shares/damage.ts";
import { bytesOf, KiB, leaf, MiB } from "../../harness/shares/fixture.ts";
import { done } from "../../harness/shares/memory-member.ts";
import { Network } from "../../harness/shares/memory-network.ts";
import { Prng } from "../engine/prng.ts";
import { Findings } from "../folders/findings.ts";
import type { StoryResult } from "../folders/restores.ts";
import { type Damage, damages, moments } from "./damage.ts";
import { harm, packParts, type Part, parts } from "./shares/harm.ts";
import { ShareMachine } from "./shares/machine.ts";
import { SharedTree, type TreeBlock } from "./shares/shared-tree.ts";
import { Wires } from "./shares/wires.ts";

/** Pauses are short. Timeouts stay as they are, so that a loaded machine meets none. */
const quickFileLimits: Partial<Record<keyof typeof fileLimits, number>> = {
  replicatorDelayMs: 5,
  replicatorIntervalMs: 50,
  replicatorBackoffMs: 20,
  replicatorBackoffMsMax: 100,
  shareSettleMs: 100,
  // A cache would hide some of the damage from the oracle's reads.
  blockCacheBytesMax: 0,
};
const quickTransferLimits: Partial<Record<keyof typeof transferLimits, number>> = {
  fetchRetryMs: 1,
  // A small share then takes many rounds of requests, as a large one does.
  blockWindowFirst: 1,
  blockWindowMax: 1,
  blockWantsQueuedMax: 1,
};
const patienceMs = 20_000;
const oldBytes = 128 * KiB;
const { signal } = new AbortController();

/** Ends a story, since its later checks would only repeat the finding. */
class Violation extends Error {}

export async function simulateShareRot(seed: number): Promise<StoryResult> {
  const usual = { files: { ...fileLimits }, transfer: { ...transferLimits } };
  const directory = mkdtempSync(join(tmpdir(), "coterie-rot-"));
  // The members' timers do not keep the process alive.
  const keepAlive = setInterval(() => undefined, patienceMs);
  using badSectors = new BadSectors();
  Object.assign(fileLimits, quickFileLimits);
  Object.assign(transferLimits, quickTransferLimits);
  try {
    return await new ShareRot(new Prng(seed).fork("shares"), directory, badSectors).run();
  } finally {
    Object.assign(fileLimits, usual.files);
    Object.assign(transferLimits, usual.transfer);
    clearInterval(keepAlive);
    rmSync(directory, { recursive: true, force: true });
  }
}

class ShareRot {
  readonly #prng: Prng;
  readonly #directory: string;
  readonly #badSectors: BadSectors;
  readonly #findings = new Findings();
  readonly #network = new Network();
  readonly #part: Part;
  readonly #damage: Damage;
  readonly #ann: ShareMachine;
  readonly #victim: ShareMachine;
  readonly #absentee: ShareMachine;
  readonly #carl: ShareMachine;
  readonly #photos: SharedTree;
  readonly #notes: SharedTree;
  readonly #old: SharedTree;
  /** The blocks that the victim cannot read. */
  #lost = new Set<string>();
  #gets = 0;

  constructor(prng: Prng, directory: string, badSectors: BadSectors) {
    this.#prng = prng;
    this.#directory = directory;
    this.#badSectors = badSectors;
    this.#part = prng.pick(parts);
    this.#damage = prng.pick(damages);
    const wires = new Wires();
    const machine = (peer: string): ShareMachine =>
      new ShareMachine(peer, directory, this.#network, wires);
    this.#ann = machine("ann");
    this.#carl = machine("carl");
    const [victim, absentee] = prng.some([this.#ann, machine("nas")], 2);
    this.#victim = victim!;
    this.#absentee = absentee!;
    const file = (bytes = 16 + prng.below(6 * KiB)): Uint8Array => bytesOf(prng.u32(), bytes);
    const inBoth = file();
    this.#photos = new SharedTree("photos", join(directory, "photos"), {
      "2025/a.jpg": file(),
      "2025/june/b.jpg": file(),
      "2025/june/c.jpg": inBoth,
      "2026/d.jpg": file(),
      "2026/film.mov": file(MiB + 5 * KiB),
      "照片/海边.jpg": file(),
      "z.jpg": file(),
    });
    this.#notes = new SharedTree("notes", join(directory, "notes"), {
      "drafts/a.md": file(),
      "c.jpg": inBoth,
    });
    this.#old = new SharedTree("old", join(directory, "old"), { "a.iso": file(oldBytes) });
  }

  async run(): Promise<StoryResult> {
    try {
      await this.#share();
      await this.#harm();
      await this.#use();
      await this.#end();
      await this.#removeAll();
    } catch (error) {
      const { code, message } = toCoterieError(error);
      const text = error instanceof Violation ? message : `stalled: ${code}: ${message}`;
      this.#findings.violations.add(`${text} (${this.#damage} in ${this.#part})`);
    } finally {
      for (const machine of this.#running) await machine.stop();
    }
    return { violations: [...this.#findings.violations], happened: this.#findings.happened };
  }

  get #running(): ShareMachine[] {
    return [this.#victim, this.#absentee, this.#carl].filter(({ running }) => running);
  }

  get #damagedTrees(): SharedTree[] {
    return [this.#photos, this.#notes].filter(({ blocks }) => blocks.some(this.#isLost));
  }

  readonly #isLost = ({ cid }: TreeBlock): boolean => this.#lost.has(cid.toString());

  async #share(): Promise<void> {
    for (const machine of [this.#victim, this.#absentee]) await machine.start();
    const trees = this.#prng.some([this.#photos, this.#notes, this.#old], 3);
    for (const tree of trees) {
      await tree.addFirst(this.#ann);
      await this.#until("stalled: a share without damage is not copied", () =>
        this.#running.every(({ peer }) => this.#network.holders(tree.root).includes(peer)),
      );
    }
    await this.#absentee.stop();
    await this.#until("stalled: no search", () => !this.#victim.running!.repair.isSearchDue);
  }

  async #harm(): Promise<void> {
    const [machine, part, damage, prng] = [this.#victim, this.#part, this.#damage, this.#prng];
    // A daemon restarts to repair its store.
    const moment = prng.pick(part === "the rows of the index" ? moments.slice(0, 2) : moments);
    const blocks = [this.#photos, this.#notes, this.#old].flatMap((tree) => tree.blocks);
    const strike = (): void => {
      this.#lost = harm({ machine, part, damage, blocks, prng, badSectors: this.#badSectors });
    };
    if (moment === "after a clean stop") await machine.stop(strike);
    if (moment === "after a crash") {
      // It leaves a record without a row.
      await machine.running!.blocks.putMany([leaf(prng.u32())]);
      await machine.prepareCrash()();
    }
    if (moment !== "after a clean stop") strike();
    if (moment !== "while running" && (await machine.start()))
      this.#count("starts under a pack seal");
    for (const what of [part, damage, moment]) this.#count(what);
  }

  async #use(): Promise<void> {
    const steps = [
      () => this.#join(),
      () => this.#verify(),
      () => this.#collect(),
      () => this.#removeOld(),
      // A local read trusts the checksum.
      async () => this.#part !== "a block on its way to the disk" && this.#get(this.#victim),
    ];
    for (const step of this.#prng.some<() => unknown>(steps, 2 + this.#prng.below(4))) {
      await step();
      this.#checkKept([this.#photos, this.#notes]);
    }
  }

  async #join(): Promise<void> {
    const carl = this.#carl;
    await carl.start();
    await this.#until("stalled: a new member does not get the intact blocks", () =>
      [this.#photos, this.#notes].every((tree) => hasAll(carl, tree.reachable(this.#lost))),
    );
    this.#count("joins");
    await this.#get(carl);
  }

  async #get(machine: ShareMachine): Promise<void> {
    for (const tree of [this.#photos, this.#notes]) {
      const path = join(this.#directory, `copy-${this.#gets++}`);
      const get = (partial: boolean): Promise<readonly string[] | undefined> =>
        done(machine.files.get(tree.name, path, signal, { partial })).then(
          ({ missing = [] }) => missing,
          () => undefined,
        );
      const isWhole = (await get(false)) !== undefined;
      this.#check(isWhole || !existsSync(path), "trusted: a failed get leaves its path");
      // Without the root, nothing can be written.
      const missing = isWhole ? [] : ((await get(true)) ?? ["."]);
      for (const file of tree.contents.keys()) {
        const state = tree.stateOf(file, path);
        const isNamed = missing.some((each) => each === "." || `${file}/`.startsWith(`${each}/`));
        this.#check(state !== "wrong", "trusted: a get writes a wrong file");
        this.#check(isNamed === (state === "absent"), "trusted: a get misreports what is missing");
        const isDue = tree.isReadable(file, this.#lost);
        this.#check(state === "right" || !isDue, "stalled: a get leaves out an intact file");
      }
      this.#count(isWhole ? "whole gets" : "partial gets");
      if (!isWhole) await this.#checkKnown(tree);
    }
  }

  async #verify(): Promise<void> {
    // The second run knows of the damage, and reads none.
    for (let run = 0; run < 2; run++) {
      const { incomplete } = await done(this.#victim.files.verify(signal));
      for (const tree of this.#damagedTrees) {
        this.#check(incomplete.includes(tree.root), "trusted: verify passes a damaged share");
        await this.#checkKnown(tree);
      }
    }
    this.#count("verifications");
  }

  async #collect(): Promise<void> {
    await done(this.#victim.files.collect(signal));
    this.#count("collections");
  }

  /** The other shares are in the same pack, which has to be compacted around the damage. */
  async #removeOld(): Promise<void> {
    const { files } = this.#victim;
    await files.remove(this.#old.name, true, signal);
    // A pack stays while a needed block in it may be readable again. Another lost directory may need the blocks under this one.
    if (this.#damage === "failed read" || this.#lost.has(this.#old.root)) return this.#collect();
    await this.#until("leaked: a damaged pack keeps the space of another share", async () => {
      const { diskBytes } = await done(files.collect(signal));
      return diskBytes < bytesIn([this.#photos, this.#notes]) + oldBytes / 2;
    });
    this.#count("compactions");
  }

  async #end(): Promise<void> {
    const victim = this.#victim;
    const endings = ["a holder returns", "the original is added again", "an update", "no repair"];
    const canRecover =
      this.#damage === "failed read" && packParts.some((part) => part === this.#part);
    const ending =
      canRecover && this.#prng.chance(0.5) ? "the disk recovers" : this.#prng.pick(endings);
    this.#count(ending);
    if (ending === "no repair") return;
    if (ending === "an update") return this.#update();
    await this.#verify();
    const trees = this.#damagedTrees;
    if (ending === "a holder returns") await this.#return(trees);
    if (ending === "the original is added again") for (const tree of trees) await tree.add(victim);
    if (ending === "the disk recovers") {
      await this.#collect();
      this.#badSectors.clear();
      await done(victim.files.verify(signal));
    }
    await this.#until(`unrepaired: a copy stays damaged after ${ending}`, async () => {
      for (const tree of trees) {
        const areWhole = this.#running.every((machine) => hasAll(machine, tree.blocks));
        if (!areWhole || !this.#isReported(tree) || !(await this.#confirms(tree))) return false;
      }
      return victim.running!.repair.damaged.every(({ name }) => name === this.#old.name);
    });
    this.#lost.clear();
  }

  /** Its copy may have lost another block meanwhile, so that the two holders have to repair each other. */
  async #return(trees: readonly SharedTree[]): Promise<void> {
    const absentee = this.#absentee;
    const others = trees.flatMap(({ blocks }) => blocks.filter((block) => !this.#isLost(block)));
    if (others.length > 0 && this.#prng.chance(0.5)) {
      damageBlock(absentee, this.#prng.pick(others).cid);
      this.#count("holders that repair each other");
    }
    await absentee.start();
    await done(absentee.files.verify(signal));
  }

  /** The update shares most blocks with the damaged version. */
  async #update(): Promise<void> {
    const contents = { ...Object.fromEntries(this.#photos.contents), "new.jpg": bytesOf(1, KiB) };
    const update = new SharedTree("photos", join(this.#directory, "update"), contents);
    await update.add(this.#victim).catch((error: unknown) => {
      if (toCoterieError(error).code !== "CORRUPT") throw error;
      return update.add(this.#victim); // as its hint says
    });
  }

  async #removeAll(): Promise<void> {
    const victim = this.#victim;
    const isMiscounted = this.#part === "a count in the index";
    let crash: (() => Promise<void>) | undefined;
    let commitsLeft = this.#prng.chance(0.5) ? this.#prng.below(12) : Infinity;
    victim.onCommit = () => {
      if (commitsLeft-- === 0) crash = victim.prepareCrash();
    };
    await victim.files.remove("photos", true, signal);
    if (isMiscounted || this.#prng.chance(0.5)) await this.#collect();
    await this.#until("leaked: a removed share stays", () => {
      return victim.running!.held.all().every(([, names]) => !names.has("photos"));
    });
    victim.onCommit = () => undefined;
    if (crash !== undefined) {
      await crash();
      await victim.start();
      this.#count("crashes during a removal");
    }
    if (isMiscounted) await this.#collect();
    await this.#checkOthersStay();
    for (const name of ["notes", "old"])
      if (victim.running!.shares.get(name).length > 0)
        await victim.files.remove(name, true, signal);
    await this.#checkSpaceReturns();
  }

  /** The space of the photos returns, unless a lost directory or a pin of its orphans may need it. */
  async #checkOthersStay(): Promise<void> {
    const { files } = this.#victim;
    const others = [this.#notes, this.#old];
    const lost = others.flatMap(({ blocks }) => blocks.filter(this.#isLost));
    if (files.pins().length === 0 && lost.every(({ kind }) => kind === "a file's block")) {
      const bytesMax = bytesIn(others) + KiB;
      await this.#until(
        "leaked: the space does not return by itself",
        () => files.usage().liveBytes < bytesMax,
      );
    }
    this.#checkKept([this.#notes]);
  }

  async #checkSpaceReturns(): Promise<void> {
    const victim = this.#victim;
    // A rebuilt index pins the blocks that it cannot place, and `usage` advises to unpin them.
    for (const { root } of victim.files.pins()) {
      const isShare = [this.#photos, this.#notes, this.#old].some((tree) => tree.root === root);
      this.#check(!isShare, "leaked: a share has become a pin");
      await victim.files.unpin(root);
    }
    await this.#until("leaked: the space does not return by itself", () => {
      return victim.files.usage().liveBytes === 0;
    });
    for (const { files } of this.#running) {
      await this.#until("leaked: packs stay after a collection", async () => {
        return (await done(files.collect(signal, { cache: true }))).diskBytes === 0;
      });
    }
  }

  /** Blocks under a lost directory count too, since it may be repaired. */
  #checkKept(trees: readonly SharedTree[]): void {
    const intact = trees.flatMap(({ blocks }) => blocks.filter((block) => !this.#isLost(block)));
    this.#check(hasAll(this.#victim, intact), "spread: an intact block was erased");
  }

  /** The victim has met the damage in this share. */
  async #checkKnown(tree: SharedTree): Promise<void> {
    const { repair } = this.#victim.running!;
    this.#check(!(await this.#confirms(tree)), "trusted: a damaged copy is confirmed");
    await this.#until("trusted: a damaged copy is still reported", () => !this.#isReported(tree));
    await this.#until("unrepaired: status does not name a damaged share", () =>
      repair.damaged.some(({ name }) => name === tree.name),
    );
    this.#count("damaged copies named");
  }

  #isReported({ root }: SharedTree): boolean {
    return this.#network.holders(root).includes(this.#victim.peer);
  }

  /** Asks as `coterie sync` does. */
  async #confirms({ root }: SharedTree): Promise<boolean> {
    const { answerer } = this.#victim.running!.data;
    const question = encodeQuestion({ root, bytes: 1, isUrgent: false });
    return isNothing(decodeLack(await answerer.answer("carl", question, signal)));
  }

  #check(holds: boolean, violation: string): void {
    if (!holds) throw new Violation(violation);
  }

  async #until(violation: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + patienceMs;
    while (!(await holds())) {
      this.#check(performance.now() < deadlineMs, violation);
      await setTimeout(20);
    }
  }

  #count(what: string): void {
    this.#findings.count(`shares: ${what}`);
  }
}

function hasAll(machine: ShareMachine, blocks: readonly TreeBlock[]): boolean {
  return blocks.every(({ cid }) => hasIntactBlock(machine, cid));
}

function bytesIn(trees: readonly SharedTree[]): number {
  const files = trees.flatMap(({ contents }) => [...contents.values()]);
  return files.reduce((sum, { length }) => sum + length, 0);
}
