/**
 * One run of a folder on machines of several platforms. Users edit, machines crash and are partitioned, and disks fail. Each call of the
 * file system by the engine may be preceded by a crash, an error, or a user's write to that very path.
 */
import { onViolation } from "../../src/core/invariant.ts";
import { UnknownDirectory } from "../../src/features/files/folders/engine/marker.ts";
import { ignoreFile, isReserved, parentOf } from "../../src/features/files/folders/model/paths.ts";
import { stignoreFile } from "../../src/features/files/folders/model/stignore.ts";
import { Prng } from "../engine/prng.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { Trace } from "../engine/trace.ts";
import { planAbsence } from "./absences.ts";
import { simulateCarelessUser } from "./careless-user.ts";
import { compactDuringAbsence } from "./compaction.ts";
import { copiesOfWinner } from "./copies.ts";
import { Findings } from "./findings.ts";
import { simulateInterruptions } from "./interruptions.ts";
import { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { MappedWrites } from "./mapped-writes.ts";
import { simulatePackSeals } from "./pack-seals.ts";
import { checkPass } from "./pass-checks.ts";
import type { Loss } from "./removals.ts";
import { simulateRestores } from "./restores.ts";
import { ShortcutChecks } from "./shortcut-checks.ts";
import { fail, type Platform, type SimInode } from "./sim-files.ts";
import { simulateStoreSeals } from "./store-seals.ts";
import { SyncCheck } from "./sync-check.ts";
import { remove, save, treeOf } from "./user.ts";
import { simulateWorkdays } from "./workdays.ts";
import { Workload } from "./workload.ts";
import { World } from "./world.ts";

const activeMs = 40_000;
/** Longer than the time between full scans, and between two checks of history. */
const hourMs = 3_700_000;
/** A usual run makes under 20,000. */
const callsMax = 500_000;
/** Each write between two calls causes more calls, so without a limit a few runs would feed themselves for ever. */
const actionsMax = 500;
const writingCalls = new Set(["write", "link", "copy", "mkdir", "symlink"]);
const kinds: readonly Platform[] = ["linux", "linux", "linux", "macos", "windows", "fat"];
/** They take turns, which keeps a seed short. Any four seeds in a row run all of them. */
const shortcutStories = [
  simulateWorkdays,
  simulatePackSeals,
  simulateStoreSeals,
  simulatePackSeals,
];

export async function simulateFolder(
  seed: number,
  options: SimulationOptions = {},
): Promise<Outcome> {
  const claims = new Set<string>();
  const stopListening = onViolation((claim) => claims.add(`invariant: ${claim}`));
  const outcome = await simulateStories(seed, options).finally(stopListening);
  return { ...outcome, violations: [...claims, ...outcome.violations] };
}

async function simulateStories(seed: number, options: SimulationOptions): Promise<Outcome> {
  const outcome = await new FolderSimulation(seed, options).run();
  if (options.sync) return outcome;
  const stories = [simulateRestores, simulateInterruptions, simulateCarelessUser];
  const violations = [...outcome.violations];
  const happened = { ...outcome.happened };
  for (const story of [...stories, shortcutStories[seed % shortcutStories.length]!]) {
    const result = await story(seed);
    violations.push(...result.violations);
    for (const [what, count] of Object.entries(result.happened))
      happened[what] = (happened[what] ?? 0) + count;
  }
  return { ...outcome, violations, happened };
}

class FolderSimulation {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #trace: Trace;
  readonly #ledger: Ledger;
  readonly #findings: Findings;
  readonly #shortcuts = new Map<Machine, ShortcutChecks>();
  readonly #workload: Workload;
  readonly #mappings: MappedWrites;
  /** The chances of what may precede a call. */
  readonly #chances: { crash: number; write: number; error: number; unmount: number };
  readonly #full = new Set<Machine>();
  /** Those that have crashed, or whose disk has failed. */
  readonly #faulted = new Set<Machine>();
  readonly #backups = new Map<Machine, SimInode>();
  #rollsBack: boolean;
  #hasAbsence: boolean;
  /** Has its own stream of chances, which the first act does not depend on. */
  readonly #compaction: Prng | undefined;
  readonly #syncs: SyncCheck | undefined;
  #isHealed = false;
  #actions = 0;
  #calls = 0;

  constructor(seed: number, { print, sync = false }: SimulationOptions) {
    this.#world = new World(seed);
    const prng = (this.#prng = this.#world.prng.fork("faults"));
    this.#trace = new Trace(print);
    this.#ledger = new Ledger(this.#world.machines);
    this.#findings = new Findings(this.#ledger.violations);
    this.#workload = new Workload(prng, this.#ledger);
    this.#mappings = new MappedWrites(new Prng(seed).fork("mappings"), this.#ledger);
    this.#workload.ignores = prng.chance(0.15);
    this.#rollsBack = prng.chance(0.1) && !sync; // a rollback undoes what a disk has flushed
    this.#hasAbsence = prng.chance(0.35) && !sync && !this.#rollsBack;
    const compaction = new Prng(seed).fork("compaction");
    this.#compaction = compaction.chance(0.4) && !sync ? compaction : undefined;
    const survivorsOf = (lost: Machine): [string, string][] =>
      this.#world.machines.flatMap((each) => (each === lost ? [] : each.files.survivors()));
    this.#syncs = sync ? new SyncCheck(this.#ledger, survivorsOf) : undefined;
    const chance = (max: number): number => (prng.chance(0.5) ? prng.between(0, max) : 0);
    this.#chances = {
      crash: chance(0.03),
      write: chance(0.08),
      error: chance(0.02),
      unmount: chance(0.004),
    };
    for (const name of ["ann", "bob", "carl"].slice(0, 2 + prng.below(2))) {
      const options = { platform: prng.pick(kinds), mayWrite: name !== "carl" || prng.chance(0.7) };
      const machine = this.#world.add(name, { ...options, audits: sync });
      machine.eventLoss = prng.chance(0.2) ? 0.3 : 0;
      if (new Prng(seed).fork(`sizes of ${name}`).chance(0.5)) machine.files.bytesPerName = 10_000;
      machine.beforeCall = (call, words) => this.#beforeCall(machine, call, words as string[]);
      machine.onStart = (deps) => {
        this.#ledger.removals.watch(machine, deps);
        this.#shortcuts.set(machine, new ShortcutChecks(machine, deps, this.#findings));
      };
      machine.onPass = ({ engine, index }) => {
        for (const broken of checkPass(engine.phase, index))
          this.#ledger.violations.add(`6: ${name}: ${broken}`);
        this.#shortcuts.get(machine)!.afterPass();
      };
      this.#note(machine, JSON.stringify(options));
    }
  }

  async run(): Promise<Outcome> {
    const [world, prng, ledger] = [this.#world, this.#prng, this.#ledger];
    const { machines, time } = world;
    for (const machine of machines) {
      for (let left = prng.below(4); left > 0; left--) this.#act(machine);
      time.after(prng.between(0, 3_000), () => world.start(machine));
    }
    for (let left = 10 + prng.below(40); left > 0; left--) {
      time.after(prng.between(0, activeMs), () => this.#act(prng.pick(machines)));
    }
    for (let left = prng.below(8); left > 0; left--) {
      time.after(prng.between(0, activeMs), () => this.#fault(prng.pick(machines)));
    }
    for (let left = this.#syncs === undefined ? 0 : 12; left > 0; left--) {
      time.after(prng.between(0, activeMs), () => void this.#sync(prng.pick(machines)));
    }
    for (const [atMs, machine] of this.#mappings.plan(machines, activeMs))
      time.after(atMs, () => this.#writeMapped(machine));
    if (this.#hasAbsence) {
      const note = (machine: Machine, what: string): void => this.#note(machine, what);
      const onForgotten = (machine: Machine, loss: Loss): void => {
        machine.files.mount(); // or it would join with the empty mount point
        ledger.removals.onForgetting(machine, loss);
        if (this.#faulted.has(machine)) ledger.removals.onUncleanExit(machine);
      };
      planAbsence({ world, prng, note, onForgotten }, activeMs);
    }
    await world.run(activeMs + 5_000);
    if (this.#syncs !== undefined && (await this.#destroyAfterSync(prng.pick(machines))))
      return this.#outcome();
    await this.#heal();
    const changes = machines.map(({ files }) => files.changes);
    const revisions = machines.map(({ running }) => running!.state.revision());
    await world.run(hourMs);
    for (const [at, machine] of machines.entries()) {
      const isAtRest = machine.running!.state.revision() === revisions[at];
      if (!isAtRest || (machine.files.changes !== changes[at] && !this.#hasErrors(machine))) {
        ledger.violations.add(`4: ${machine.name} writes at rest`);
      }
      this.#note(
        machine,
        JSON.stringify([treeOf(machine), [...machine.running!.engine.problems()]]),
      );
    }
    this.#check();
    await this.#liftRules("# none\n");
    // An engine that has already broken an invariant may never come to rest again.
    const compaction = ledger.violations.size === 0 ? this.#compaction : undefined;
    if (compaction) Object.assign(this.#findings.happened, await this.#compact(compaction));
    const removals = ledger.removals.check(ledger.violations);
    return { ...this.#outcome(), removals };
  }

  async #compact(prng: Prng): Promise<Record<string, number>> {
    const happened = await compactDuringAbsence({
      prng,
      world: this.#world,
      note: (machine, what) => this.#note(machine, what),
      act: (machine) => this.#act(machine),
      remove: (machine) => this.#note(machine, `USER ${this.#workload.remove(machine)}`),
      create: (machine, path) =>
        this.#ledger.record(machine, () => save(machine, path, this.#ledger.newLine())),
      discard: (machine, path) => this.#ledger.record(machine, () => remove(machine, path)),
      // All removals were sent before the absence, so none becomes exempt.
      onForgotten: (loss) => {
        this.#rollsBack ||= loss === "directory";
        this.#hasAbsence = true;
      },
    });
    await this.#heal();
    this.#check();
    await this.#liftRules("# none again\n");
    return happened;
  }

  /** An ignored path keeps its old version until then, so removals can be checked only afterwards. */
  async #liftRules(comment: string): Promise<void> {
    if (!this.#workload.ignores) return;
    const first = this.#world.machines[0]!;
    this.#ledger.record(first, () => save(first, ignoreFile, comment));
    await this.#heal();
    this.#check();
  }

  /** Users act just before and during it, and contents may lag behind entries. */
  async #sync(machine: Machine): Promise<Set<string> | undefined> {
    const [prng, world] = [this.#prng, this.#world];
    if (machine.running === undefined || !machine.files.isMounted) return undefined;
    if (prng.chance(0.7)) this.#act(machine);
    if (!this.#isHealed) world.time.after(prng.between(0, 1_000), () => this.#act(machine));
    if (prng.chance(0.3)) {
      world.silent.add(machine);
      world.time.after(prng.between(0, 5_000), () => {
        world.silent.delete(machine);
        world.connectionsChanged();
      });
    }
    this.#writeMapped(machine);
    this.#note(machine, "SYNC");
    const had = await this.#syncs!.run(machine, this.#workload.ignores);
    this.#note(machine, had === undefined ? "SYNC failed" : `SYNCED ${[...had].join()}`);
    return had;
  }

  /** At the moment of a success, the machine goes for good and the others lose power. They must keep its files after starting again. */
  async #destroyAfterSync(machine: Machine): Promise<boolean> {
    const world = this.#world;
    this.#isHealed = true;
    await world.run(20_000);
    let had: Set<string> | undefined;
    void this.#sync(machine).then((tokens) => {
      had = tokens;
      if (had === undefined) return;
      for (const each of world.machines) each.crash("power");
      machine.files.root = machine.files.create("directory");
      for (const each of world.machines) if (each !== machine) world.start(each);
    });
    await world.run(180_000);
    if (had !== undefined) this.#syncs!.check(machine, had);
    return had !== undefined;
  }

  #outcome(): Outcome {
    const { time } = this.#world;
    return {
      ...(this.#syncs && { syncs: this.#syncs.successes }),
      violations: [...this.#ledger.violations],
      hash: this.#trace.finish(),
      events: time.events,
      virtualMs: time.nowMs,
      agreedMs: undefined,
      acknowledged: this.#actions,
      happened: this.#findings.happened,
    };
  }

  #note({ name }: Machine, what: string): void {
    this.#trace.note(this.#world.time.nowMs, `${name} ${what}`);
  }

  #act(machine: Machine, near?: string): void {
    if (!machine.files.isMounted) return;
    this.#actions++;
    this.#note(machine, `USER ${this.#workload.act(machine, near)}`);
  }

  #writeMapped(machine: Machine): void {
    const done = machine.files.isMounted ? this.#mappings.write(machine) : undefined;
    if (done !== undefined) this.#note(machine, `USER ${done}`);
  }

  #fault(machine: Machine): void {
    const [prng, world] = [this.#prng, this.#world];
    const forSomeTime = (undo: () => void): unknown =>
      world.time.after(prng.between(500, 15_000), undo);
    const usual = prng.pick(["partition", "partition", "partition", "crash", "full", "clock"]);
    const kind = this.#rollsBack && prng.chance(0.7) ? "backup" : usual;
    this.#note(machine, `FAULT ${kind}`);
    if (kind === "crash") this.#crash(machine);
    if (kind === "clock") this.#setClock(machine, prng.between(-100_000, 100_000));
    if (kind === "backup") this.#backUpOrRestore(machine);
    if (kind === "full") {
      machine.store.faults.full = prng.chance(0.5) && machine.running !== undefined;
      this.#full.add(machine);
      this.#faulted.add(machine);
      forSomeTime(() => this.#makeRoom(machine));
    }
    if (kind !== "partition") return;
    machine.side = 1;
    forSomeTime(() => {
      machine.side = 0;
      this.#note(machine, "is connected again");
      world.connectionsChanged();
    });
  }

  #setClock(machine: Machine, offsetMs: number): void {
    this.#shortcuts.get(machine)?.beforeClockJump(offsetMs - machine.clockOffsetMs);
    machine.clockOffsetMs = offsetMs;
  }

  #makeRoom(machine: Machine): void {
    machine.store.faults.full = false;
    this.#full.delete(machine);
  }

  #backUpOrRestore(machine: Machine): void {
    const backup = this.#backups.get(machine);
    if (!machine.files.isMounted) return;
    this.#backups.set(machine, machine.files.clone());
    if (backup === undefined) return;
    // what another writer has must survive
    const others = this.#world.machines.filter((other) => other !== machine && other.mayWrite);
    const trees = others.map(treeOf);
    for (const [path, { data }] of machine.files.walk()) {
      // at another path, its deletion may be published before the move is
      if (!trees.some((tree) => tree[path] === data)) this.#ledger.giveUp(data);
    }
    this.#note(machine, "ROLLBACK");
    machine.files.flushDirectories();
    machine.files.root = backup;
    this.#ledger.removals.onForgetting(machine, "directory");
    this.#world.time.after(this.#prng.between(1_000, 8_000), () => {
      // on a disk that comes and goes, nobody would agree
      if (this.#chances.unmount > 0) return;
      void Promise.allSettled([machine.running?.engine.confirm({ rejoin: true })]);
    });
  }

  #crash(machine: Machine): void {
    const how = this.#prng.pick(["kill", "power"] as const);
    if (machine.running === undefined) return;
    this.#note(machine, `CRASH ${how}`);
    machine.files.mount();
    this.#makeRoom(machine);
    machine.crash(how);
    this.#faulted.add(machine);
    this.#ledger.checkWholeFiles(machine);
    this.#world.time.after(this.#prng.between(10, 4_000), () => this.#world.start(machine));
  }

  #unmount(machine: Machine): void {
    const { files } = machine;
    if (!files.isMounted || machine.running!.index.meta === undefined) return;
    this.#note(machine, "UNMOUNT");
    this.#faulted.add(machine);
    files.unmount();
    this.#world.time.after(this.#prng.between(10, 8_000), () => files.mount());
  }

  #beforeCall(machine: Machine, call: string, words: readonly string[]): void {
    const [prng, chances] = [this.#prng, this.#chances];
    if (++this.#calls > callsMax) {
      this.#ledger.violations.add("4: an engine never rests");
      fail("EIO");
    }
    const isReading = ["stat", "list", "read", "readLink", "realName", "freeBytes"].includes(call);
    const touched = words.filter((word) => typeof word === "string");
    if (!isReading && call !== "flush") this.#note(machine, `${call} ${touched.join(" ")}`);
    if (touched.some((path) => /(?:^|\/)\.\.(?:\/|$)|^\//.test(path)) && call !== "symlink") {
      this.#ledger.violations.add(`5: ${machine.name} leaves the folder`);
    }
    if (!isReading) this.#ledger.checkWholeFiles(machine);
    // Each examination looks for that file, by a listing or without one.
    const seesTop =
      call === "list" ? words[0] === "" : call === "stat" && words[0] === stignoreFile;
    if (seesTop) this.#ledger.removals.noteIgnored(machine);
    if (this.#isHealed) return;
    const weight = isReading ? 0.1 : 1;
    // The engine also probes for ignore files and iCloud's placeholders, which users do not write at random.
    const near = touched.findLast(
      (path) => path !== "" && !isReserved(path) && !/(?:^|\/)\./.test(path),
    );
    const mayWrite = near !== undefined && this.#actions < actionsMax;
    if (mayWrite && prng.chance(chances.write * (isReading ? 0.3 : 2))) {
      this.#act(machine, near);
      // the documented race: a file that is saved between the last check and the rename over it
      const overwritten = call === "rename" ? machine.files.stat(words[1]!) : undefined;
      if (overwritten?.nlink === 1) this.#ledger.giveUp(machine.files.find(words[1]!)!.data);
    }
    if (prng.chance(chances.unmount * weight)) this.#unmount(machine);
    if (prng.chance(chances.crash * weight)) return this.#crash(machine);
    if (this.#full.has(machine) && writingCalls.has(call)) fail("ENOSPC");
    if (!prng.chance(chances.error * weight)) return;
    this.#note(machine, `EIO at ${call} ${touched.join(" ")}`);
    this.#faulted.add(machine);
    fail("EIO");
  }

  /** Ends all faults, and answers every question with yes. */
  async #heal(): Promise<void> {
    const world = this.#world;
    this.#isHealed = true;
    await world.run(20_000);
    const lostOn = ({ running }: Machine): string[] =>
      [...running!.engine.problems()].flatMap(([path, { kind }]) =>
        kind === "waiting" ? path : [],
      );
    const hasLost = (): boolean => world.machines.some((machine) => lostOn(machine).length > 0);
    // giving up a child can uncover a lost version of its parent
    for (let round = 0; round < 3 || (round < 8 && hasLost()); round++) {
      for (const machine of world.machines) {
        const { engine } = machine.running!;
        if (engine.failure instanceof UnknownDirectory && !this.#rollsBack) {
          this.#ledger.violations.add(`4: ${machine.name} has stopped: ${engine.failure.message}`);
        }
        void engine.confirm();
        this.#workload.renameHidingTwins(machine);
        for (const path of round >= 2 ? lostOn(machine) : []) {
          this.#answerWaiting(machine, path);
        }
      }
      await world.run(round === 1 ? 100_000 : hourMs);
    }
  }

  /** Users step in if a rollback, an absence or an ignore rule has left a version without a source. */
  #answerWaiting(machine: Machine, path: string): void {
    if (!this.#rollsBack && !this.#workload.ignores && !this.#hasAbsence) return;
    const copies = copiesOfWinner(this.#world.machines, machine, path);
    if (copies.some(({ isIgnored }) => !isIgnored)) return;
    // Keeping one's own version would delete that of a member who merely ignores the path.
    // A reader cannot keep its own, and asks any writer that ignores it.
    const holder = machine.mayWrite
      ? copies.find(({ at }) => at === path)?.machine
      : this.#world.machines.find((each) => each.mayWrite && each.running!.engine.isIgnored(path));
    if (holder !== undefined) {
      this.#note(holder, `UNIGNORE ${path}`);
      return this.#ledger.record(holder, () => save(holder, ignoreFile, ""));
    }
    if (!machine.mayWrite) return;
    this.#note(machine, `KEEP ${path}`);
    this.#ledger.removals.onKept(path);
    void machine.running!.engine.keep(path);
  }

  #hasErrors({ running }: Machine): boolean {
    return running!.engine.problems().some(([, { kind }]) => kind === "error");
  }

  #check(): void {
    const [{ machines }, ledger] = [this.#world, this.#ledger];
    ledger.checkNothingLost(machines);
    const writers = machines.filter(({ mayWrite }) => mayWrite);
    for (const machine of machines) {
      const { engine } = machine.running!;
      if (engine.failure !== undefined) ledger.violations.add(`4: ${engine.failure.message}`);
      for (const [path, { kind, reason }] of engine.problems()) {
        const isExpected =
          /differs (?:in case|only in its Unicode)|only receives|on Windows|not permitted|in its way|directory cannot be used/.test(
            reason,
          );
        if (!isExpected) ledger.violations.add(`4: ${machine.name} ${path} (${kind}): ${reason}`);
      }
    }
    const isReported = (path: string): boolean =>
      path !== "" &&
      (isReported(parentOf(path)) ||
        writers.some(({ running }) => {
          const { engine } = running!;
          const problems = engine.problems().some(([other]) => other.normalize() === path);
          return problems || engine.isIgnored(path);
        }));
    const trees = writers.map((machine) =>
      Object.fromEntries(
        Object.entries(treeOf(machine)).map(([path, data]) => [path.normalize(), data]),
      ),
    );
    for (const path of new Set(trees.flatMap((tree) => Object.keys(tree)))) {
      const values = new Set(trees.map((tree) => tree[path]));
      // a deleted directory stays where it has ignored or reported files
      const isLeftOver = (tree: Record<string, string>): boolean =>
        tree[path] === undefined || Object.keys(tree).some((each) => each.startsWith(`${path}/`));
      if (values.size === 1 || isReported(path) || trees.every(isLeftOver)) continue;
      ledger.violations.add(`4: the writers differ at ${path}`);
    }
  }
}
