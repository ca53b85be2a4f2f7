/**
 * Gives the shortcuts what the random faults of simulation.ts seldom do: a folder large enough to keep its stat cache and to postpone its
 * checks, deep trees that come and go, clean stops, searches for gaps that are far apart, and clocks that go back after a flush. Only the
 * shortcuts are judged, by shortcut-checks.ts and hourly-checks.ts.
 */
import { Gaps } from "../../src/features/files/folders/audit/gaps.ts";
import { folderLimits } from "../../src/features/files/folders/limits.ts";
import { ignoreFile } from "../../src/features/files/folders/model/paths.ts";
import type { Prng } from "../engine/prng.ts";
import { Findings } from "./findings.ts";
import { baitFiles, HourlyChecks } from "./hourly-checks.ts";
import type { Machine } from "./machine.ts";
import type { StoryResult } from "./restores.ts";
import { ShortcutChecks } from "./shortcut-checks.ts";
import { remove, save } from "./user.ts";
import { World } from "./world.ts";

const steps = 40;
const pollMs = 30_000;
/** By then a folder is open, and has run the checks that were due. */
const startMs = 10_000;
const manyFiles = Array.from({ length: folderLimits.checkedAtStartMax }, (_, at) => `many/${at}`);
const deepFiles = ["t/a", "t/b/a", "t/b/c/a", "t/b/c/z", "t/b/z", "t/b.x", "t/z/a"];
const deepDirectories = ["t", "t/b", "t/b/c", "t/z"];

export function simulateWorkdays(seed: number): Promise<StoryResult> {
  return new WorkdayStory(seed).run();
}

class WorkdayStory {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #findings = new Findings();
  /** ann's disk hides mapped writes, and bob's has a write-back mark. */
  readonly #ann: Machine;
  readonly #bob: Machine;
  readonly #processes = new Map<Machine, { checks: ShortcutChecks; gaps: Gaps }>();
  readonly #hourly = new Map<Machine, HourlyChecks>();
  #saves = 0;

  constructor(seed: number) {
    this.#world = new World(seed);
    this.#prng = this.#world.prng.fork("workdays");
    const platform = this.#prng.pick(["macos", "windows", "fat"] as const);
    this.#ann = this.#world.add("ann", { platform });
    this.#bob = this.#world.add("bob", { platform: "linux" });
    for (const machine of this.#world.machines) {
      machine.onStart = (deps) => {
        const checks = new ShortcutChecks(machine, deps, this.#findings);
        const engine = () => machine.running?.engine;
        const gaps = new Gaps({ ...deps, engine, isPaused: () => false });
        this.#processes.set(machine, { checks, gaps });
        machine.onPass = () => checks.afterPass();
      };
    }
  }

  async run(): Promise<StoryResult> {
    const prng = this.#prng;
    const world = this.#world;
    for (const path of [...manyFiles, ...deepFiles]) save(this.#bob, path, this.#newText());
    for (const [path, data] of Object.entries(baitFiles)) save(this.#bob, path, data);
    for (const machine of [this.#bob, this.#ann]) {
      world.start(machine);
      await this.#wait(90_000);
    }
    for (const machine of world.machines)
      this.#hourly.set(machine, new HourlyChecks(machine, world.time, this.#findings));
    for (let left = steps; left > 0; left--) {
      await this.#step(prng.pick(world.machines));
      await this.#wait(prng.pick([0, 300, 3_000, 20_000]));
    }
    await this.#wait(folderLimits.postponedMsMax + 3 * pollMs);
    return { violations: [...this.#findings.violations], happened: this.#findings.happened };
  }

  async #step(machine: Machine): Promise<void> {
    const prng = this.#prng;
    const { silent } = this.#world;
    const roll = prng.below(20);
    if (roll < 7) this.#edit(machine);
    else if (roll < 10) machine.running!.engine.rescan();
    else if (roll < 13) void Promise.allSettled([this.#processes.get(machine)!.gaps.flush()]);
    else if (roll < 14) {
      if (!silent.delete(machine)) silent.add(machine);
      this.#world.connectionsChanged();
    } else if (roll < 15) save(this.#ann, ignoreFile, prng.pick(["many/1*\n", "t/b/\n", "#\n"]));
    else if (roll < 17) await this.#writeAfterFlush(this.#bob);
    else await this.#restart(machine);
  }

  #newText(): string {
    return `${this.#saves++}`.padStart(6, "0");
  }

  #edit(machine: Machine): void {
    const prng = this.#prng;
    for (let left = 1 + prng.below(3); left > 0; left--) {
      const path = prng.pick(prng.pick([manyFiles, deepFiles, deepFiles, deepDirectories]));
      const isDirectory = deepDirectories.includes(path);
      if (machine.files.find(path) && (isDirectory || prng.chance(0.4))) remove(machine, path);
      else if (!isDirectory) save(machine, path, this.#newText());
    }
  }

  async #writeAfterFlush(machine: Machine): Promise<void> {
    const prng = this.#prng;
    const { engine, writeBack } = machine.running!;
    void writeBack.flush();
    await this.#wait(prng.between(10, 2_000));
    const backMs = prng.chance(0.7) ? prng.between(0, 60_000) : 0;
    this.#moveClock(machine, -backMs);
    const inode = machine.files.find(prng.pick(manyFiles));
    if (inode !== undefined) machine.files.writeMapped(inode, this.#newText());
    engine.rescan();
    await this.#wait(3_000);
    if (prng.chance(0.5)) this.#moveClock(machine, backMs);
    engine.scrub();
  }

  #moveClock(machine: Machine, byMs: number): void {
    this.#processes.get(machine)!.checks.beforeClockJump(byMs);
    machine.clockOffsetMs += byMs;
  }

  /** Some restarts come just before the checks are due, and some in a row of brief sessions. */
  async #restart(machine: Machine): Promise<void> {
    const prng = this.#prng;
    const world = this.#world;
    const hourly = this.#hourly.get(machine)!;
    if (prng.chance(0.2))
      await this.#wait(hourly.dueMs - world.time.nowMs - prng.between(0, 240_000));
    for (let left = prng.pick([1, 1, 1, 2, 7]); left > 0; left--) {
      const exit = left > 1 ? "stop" : prng.pick(["stop", "stop", "kill", "power"] as const);
      const exitMs = world.time.nowMs;
      if (exit === "stop") void machine.stop();
      else machine.crash(exit);
      await world.time.runUntil(exitMs + startMs, () => machine.running === undefined);
      if (prng.chance(0.3)) this.#edit(prng.pick(world.machines));
      await this.#wait(prng.between(0, 5_000));
      world.start(machine);
      hourly.onStart(exit, exitMs);
      await world.run(startMs);
      await this.#wait(0);
    }
  }

  async #wait(forMs: number): Promise<void> {
    let leftMs = Math.max(0, forMs);
    do {
      await this.#world.run(Math.min(leftMs, pollMs));
      for (const [machine, hourly] of this.#hourly) if (machine.running) hourly.poll();
    } while ((leftMs -= pollMs) > 0);
  }
}
