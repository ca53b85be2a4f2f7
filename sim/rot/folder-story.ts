/** What the stories of folders share: ann has written some files, nas has received them, and carl has yet to join. */
import { Findings } from "../folders/findings.ts";
import { chunkBytes, type Machine } from "../folders/machine.ts";
import type { StoryResult } from "../folders/restores.ts";
import { fail, type SimInode } from "../folders/sim-files.ts";
import { save, type Tree, treeOf } from "../folders/user.ts";
import { Prng } from "../engine/prng.ts";
import { type Damage, damages, moments } from "./damage.ts";
import { FolderWorld } from "./folder-world.ts";

export const settleMs = 90_000;
const hourMs = 3_700_000;
const dayMs = 86_400_000;

export abstract class FolderStory {
  protected readonly prng: Prng;
  protected readonly world: FolderWorld;
  protected readonly findings = new Findings();
  protected readonly ann: Machine;
  protected readonly nas: Machine;
  protected readonly carl: Machine;
  /** What users have written. */
  protected readonly written: Tree = {};
  readonly #unreadable = new Set<SimInode | undefined>();
  #texts = 0;

  constructor(seed: number) {
    this.prng = new Prng(seed).fork(this.constructor.name);
    const world = (this.world = new FolderWorld(seed));
    const platform = this.prng.pick([
      "linux",
      "linux",
      "linux",
      "macos",
      "windows",
      "fat",
    ] as const);
    this.ann = world.add("ann", { audits: true });
    this.nas = world.add("nas", { audits: true, platform });
    this.carl = world.add("carl", { audits: true });
    this.nas.beforeCall = (call, [path]) => {
      const isBad = (): boolean => this.#unreadable.has(this.nas.files.find(path as string));
      if ((call === "read" || call === "copy") && isBad()) fail("EIO");
    };
  }

  async run(): Promise<StoryResult> {
    for (let left = 10 + this.prng.below(20); left > 0; left--)
      this.write(
        this.ann,
        `${this.prng.pick(["", "a/", "a/b/"])}照片 ${left}${this.prng.pick([".jpg", ".jpg", ".md"])}`,
      );
    for (const machine of [this.ann, this.nas]) {
      this.world.start(machine);
      await this.world.run(settleMs);
    }
    await this.play();
    return { violations: [...this.findings.violations], happened: this.findings.happened };
  }

  protected abstract play(): Promise<void>;

  /** Saves bytes that no other file has, in any chunk. */
  protected write(machine: Machine, path: string): string {
    const serial = this.#texts++;
    const lines = Array.from({ length: 1 + this.prng.below(8) }, (_, line) =>
      `${serial} ${line}`.padEnd(chunkBytes / 2, "."),
    );
    save(machine, path, (this.written[path] = lines.join("")));
    return this.written[path];
  }

  /** Damages files of nas at a moment that the seed draws. Their stat data stays. */
  protected async spoil(paths: readonly string[], what: string): Promise<Damage> {
    const { nas, prng, world } = this;
    const damage = prng.pick(damages);
    const moment = prng.pick(moments);
    if (moment === "after a clean stop") await world.during(nas.stop());
    if (moment === "after a crash") nas.crash(prng.pick(["kill", "power"] as const));
    for (const inode of paths.map((path) => nas.files.find(path)!)) {
      const bytes = Buffer.from(inode.data, "latin1");
      const at = prng.below(bytes.length);
      if (damage === "failed read") this.#unreadable.add(inode);
      else if (damage === "flipped bit") bytes[at]! ^= 1 << prng.below(8);
      else
        bytes.fill(
          0,
          at - (at % chunkBytes),
          Math.min(bytes.length, at - (at % chunkBytes) + chunkBytes),
        );
      inode.data = inode.flushed = bytes.toString("latin1");
    }
    world.start(nas);
    this.findings.count(`folders: ${damage} in ${what}`);
    this.findings.count(`folders: damage ${moment}`);
    return damage;
  }

  /** Undefined if the file is missing or unreadable. */
  protected read({ files }: Machine, path: string): string | undefined {
    return this.#unreadable.has(files.find(path)) ? undefined : files.find(path)?.data;
  }

  protected check(holds: boolean, violation: string): void {
    if (!holds) this.findings.violations.add(violation);
  }

  protected async sync(machine: Machine, other: Machine): Promise<boolean> {
    const work = machine.sync({ members: [other.peer] });
    return (await this.world.during(work)).outcome === "synced";
  }

  /** A save on each of them must reach the other in time. */
  protected async checkSavesMove(from: Machine, to: Machine, when: string): Promise<void> {
    const path = `a/saved ${this.#texts}`;
    const data = this.write(from, path);
    await this.world.run(65_000);
    this.check(
      treeOf(to)[path] === data,
      `stalled: a save on ${from.name} does not arrive ${when}`,
    );
  }

  /** Lets history expire. */
  protected async passMonth(): Promise<void> {
    for (const machine of this.world.machines) machine.clockOffsetMs += 31 * dayMs;
    await this.world.run(hourMs);
  }
}
