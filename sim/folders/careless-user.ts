/**
 * Users delete directories that exceed the history's budget, join with old archives, and come back days or weeks later. The oracle knows
 * nothing of the engine: what a user has stored can be had again, unless a user who had seen it has erased it and 30 days have passed.
 */
import { folderLimits } from "../../src/features/files/folders/limits.ts";
import type { Prng } from "../engine/prng.ts";
import { Findings } from "./findings.ts";
import { chunkBytes, type Machine } from "./machine.ts";
import { restoreOn, type StoryResult } from "./restores.ts";
import { remove, save, treeOf } from "./user.ts";
import { World } from "./world.ts";

const dayMs = 86_400_000;
/** As the guide states it. */
const statedMs = 30 * dayMs;
const settleMs = 30_000;
/** Longer than the time between two prunings. */
const hourMs = 3_700_000;
const budgetBytes = folderLimits.historyChunks * chunkBytes;
const machinesMax = 4;

/** `erasedMs` is absent while nobody has erased the file since it was last stored. */
type Stored = { readonly path: string; readonly data: string; erasedMs?: number | undefined };

type Step = () => void | Promise<void>;

export function simulateCarelessUser(seed: number): Promise<StoryResult> {
  return new CarelessUser(seed).run();
}

class CarelessUser {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #findings = new Findings();
  /** The files of each directory that was ever made. */
  readonly #directories = new Map<string, Stored[]>();

  constructor(seed: number) {
    this.#world = new World(seed);
    this.#prng = this.#world.prng.fork("careless user");
    for (let left = 2; left > 0; left--) this.#world.start(this.#addMachine());
  }

  async run(): Promise<StoryResult> {
    const prng = this.#prng;
    const opening: Step[] = [() => this.#store(), () => this.#erase()];
    const steps: Step[] = [
      ...opening,
      () => this.#joinWithArchive(),
      () => this.#joinWithArchive(),
      () => this.#stayAway(prng.pick([1, 3, 32])),
      () => this.#demand(prng.pick([...this.#directories.values()])),
    ];
    const course = Array.from({ length: prng.below(6) }, () => prng.pick(steps));
    for (const step of [...opening, ...course]) {
      await step();
      await this.#world.run(settleMs);
    }
    await this.#stayAway(prng.pick([3, 29, 32, 32]));
    for (const files of this.#directories.values()) await this.#demand(files);
    return { violations: [...this.#findings.violations], happened: this.#findings.happened };
  }

  #addMachine(): Machine {
    const { machines } = this.#world;
    const platform = this.#prng.pick(["linux", "macos", "windows", "fat"] as const);
    const machine = this.#world.add(`member${machines.length}`, { platform });
    machine.clockOffsetMs = machines[0]!.clockOffsetMs;
    return machine;
  }

  #store(): void {
    const prng = this.#prng;
    const [machine, directory] = [prng.pick(this.#world.machines), `d${this.#directories.size}`];
    // One such directory is enough, and more would make each seed slow.
    const isLarge = this.#directories.size === 0 && prng.chance(0.6);
    const files = ["a", "b", prng.pick(["c", "c.md"])].map((name) => {
      const path = `${directory}/${name}`;
      return { path, data: path.padEnd(isLarge ? 0.4 * budgetBytes : 0, ".") };
    });
    for (const { path, data } of files) save(machine, path, data);
    this.#directories.set(directory, files);
  }

  #erase(): void {
    const machine = this.#prng.pick(this.#world.machines);
    const [directory, files] = this.#prng.pick([...this.#directories]);
    const seen = files.filter(({ path, data }) => machine.files.find(path)?.data === data);
    if (seen.length === 0) return;
    remove(machine, directory);
    for (const file of seen) file.erasedMs = machine.wallMs();
  }

  /** The archive was never in the folder, and its user is told that its files will be sent. */
  async #joinWithArchive(): Promise<void> {
    if (this.#world.machines.length === machinesMax) return;
    const machine = this.#addMachine();
    for (const file of this.#prng.pick([...this.#directories.values()])) {
      save(machine, file.path, file.data);
      if (file.erasedMs !== undefined) this.#findings.count("deleted files in a joining directory");
      file.erasedMs = undefined;
    }
    // Files that have just been written would rest until the first scan is over.
    await this.#world.run(settleMs);
    this.#world.start(machine);
  }

  async #stayAway(days: number): Promise<void> {
    for (const machine of this.#world.machines) machine.clockOffsetMs += days * dayMs;
    await this.#world.run(hourMs);
  }

  /** Members try in turn to restore each file, since one that joined after a deletion does not know of it. */
  async #demand(files: readonly Stored[]): Promise<void> {
    const { machines } = this.#world;
    const first = this.#prng.below(machines.length);
    for (const file of files) {
      const { path, data, erasedMs = Infinity } = file;
      const hasIt = (each: Machine): boolean => treeOf(each)[path] === data;
      if (machines[0]!.wallMs() - erasedMs > statedMs || machines.every(hasIt)) continue;
      const answers: string[] = [];
      for (const machine of [...machines.slice(first), ...machines.slice(0, first)])
        if (!machines.some(hasIt)) answers.push(await restoreOn(this.#world, machine, { path }));
      if (machines.every(hasIt)) this.#findings.count("files demanded back");
      else {
        const how = erasedMs === Infinity ? "nobody erased" : "was erased under 30 days ago";
        this.#findings.violations.add(`9: ${path}, which ${how}, is lost: ${answers.join(" ")}`);
      }
      file.erasedMs = undefined;
    }
  }
}
