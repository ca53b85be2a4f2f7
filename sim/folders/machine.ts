/** One member's computer: its disks, and while it is up, the real engine over a real replicated state. */
import { type Identity, identityFromSeed } from "../../src/core/identity.ts";
import { Durability } from "../../src/durability/durability.ts";
import { stateData } from "../../src/durability/state-data.ts";
import type { SyncProgress, SyncRequest } from "../../src/durability/sync-run.ts";
import { FolderData } from "../../src/features/files/folders/audit/folder-data.ts";
import { WriteBack } from "../../src/features/files/folders/disk/write-back.ts";
import { Engine } from "../../src/features/files/folders/engine/engine.ts";
import type { BlockSource, EngineDeps } from "../../src/features/files/folders/engine/parts.ts";
import { Patterns } from "../../src/features/files/folders/model/ignore-rules.ts";
import { FolderIndex } from "../../src/features/files/folders/store/folder-index.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import type { Access } from "../../src/private-namespaces/policy.ts";
import { ScopeDeletions } from "../../src/private-namespaces/scope-deletions.ts";
import { LocalWrites } from "../../src/state/writes/local-writes.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";
import { silentLog } from "../../harness/silent-log.ts";
import type { Prng } from "../engine/prng.ts";
import type { SimCalls } from "../transport/sim-calls.ts";
import { SimDisk } from "../machine/sim-disk.ts";
import { ProcessClock, type VirtualTime } from "../engine/virtual-clock.ts";
import { diskOf, watcherOf } from "./drive.ts";
import { type Platform, SimFiles } from "./sim-files.ts";

/** Small, so that short files have hash lists of several levels. */
export const chunkBytes = 64;
export const gracePeriodMs = 3_600_000;
const beginMs = Date.UTC(2026, 0, 1);

export type MachineOptions = {
  readonly platform?: Platform;
  readonly mayWrite?: boolean;
  readonly only?: readonly string[];
  readonly followsGit?: boolean;
  /** Whether it takes part in audits. */
  readonly audits?: boolean;
};

export type Surroundings = {
  readonly time: VirtualTime;
  readonly prng: Prng;
  readonly machines: readonly Machine[];
  readonly calls: SimCalls;
  sourceOf(machine: Machine): BlockSource;
  hasCaughtUp(machine: Machine): boolean;
  onCollected(machine: Machine): void;
  hasHeardAll(machine: Machine): boolean;
  /** Called for each batch that is on the machine's disk. */
  share(machine: Machine, bundle: Uint8Array): void;
};

export type ProcessDeps = EngineDeps & { readonly clock: ProcessClock };

export type Running = ProcessDeps & {
  readonly state: StateWithHistory;
  readonly engine: Engine;
  readonly deletions: ScopeDeletions;
};

export class Machine {
  readonly name: string;
  readonly files: SimFiles;
  readonly store: SimDisk;
  readonly mayWrite: boolean;
  /** Machines on the same side can reach each other. */
  side = 0;
  clockOffsetMs = 0;
  /** The share of notifications that get lost. */
  eventLoss = 0;
  /** How long each read of a chunk keeps the disk busy. */
  readMs = 0;
  historyCap: number | undefined;
  /** What the next engine takes for the folder's setting, and for the path of its directory. */
  followsGit: boolean;
  root = "/notes";
  /** False while its writes cannot have reached anyone, see unshared-writes.ts. */
  isShared = true;
  running: Running | undefined;
  durability: Durability | undefined;
  /** Called before each call of the file system by the engine. */
  beforeCall: (name: string, words: readonly unknown[]) => void = () => undefined;
  /** Called before the engine starts. */
  onStart: (deps: ProcessDeps) => void = () => undefined;
  /** Called after each pass of the engine. */
  onPass: (running: Running) => void = () => undefined;
  /** Ends all watches without a notification. After a remount, unlike after other causes, the watcher's check notices that. */
  loseWatches: (isNoticeable: boolean) => void = () => undefined;
  #copies = 0;
  readonly #world: Surroundings;
  readonly #identity: Identity;
  readonly #only: readonly string[];
  readonly #audits: boolean;

  constructor(name: string, world: Surroundings, options: MachineOptions) {
    this.name = name;
    this.#world = world;
    this.#only = options.only ?? [];
    this.followsGit = options.followsGit ?? false;
    this.#audits = options.audits ?? false;
    this.mayWrite = options.mayWrite ?? true;
    this.#identity = identityFromSeed(world.prng.bytes(32));
    this.files = new SimFiles(options.platform ?? "linux", () => this.wallMs());
    this.store = new SimDisk(name, world.prng, { flushesEarly: false });
  }

  get peer(): string {
    return this.#identity.peer;
  }

  wallMs(): number {
    return beginMs + this.#world.time.nowMs + this.clockOffsetMs;
  }

  /** `before` gets the state before the engine starts. */
  start(before: (state: StateWithHistory, deletions: ScopeDeletions) => void): void {
    const { time, prng: random, share, sourceOf } = this.#world;
    const clock = new ProcessClock(time, () => this.wallMs());
    const store = this.store.open(clock);
    const identity = this.#identity;
    const state = new StateWithHistory({
      store,
      identity,
      random,
      network: new Uint8Array(32),
      origin: `copy ${this.#copies}`,
    });
    const listeners = new Set<(keys: readonly KeyRef[]) => void>();
    state.commits.listen({
      changed: (keys) => listeners.forEach((notify) => notify(keys)),
      forked: () => undefined,
      writerRetired: () => undefined,
      forksDetected: () => undefined,
    });
    const writes = new LocalWrites({
      clock,
      store,
      state,
      metrics: createMetrics(),
      rollbackPeers: () => deletions.rollbackPeers(),
      writeTime: () => ({ nowMs: Math.floor(clock.wallMs()), isShared: this.isShared }),
      publish: ({ bundle }) => void (this.isShared && share(this, bundle)),
      onCommitResult: () => undefined,
    });
    const disk = diskOf(this, random, clock);
    const deps: ProcessDeps = {
      clock,
      random,
      state,
      chunkBytes,
      log: silentLog,
      self: identity.peer,
      id: "f01de2",
      node: {
        write: (...request) => writes.write(...request),
        onChange: (notify) => (listeners.add(notify), () => void listeners.delete(notify)),
      },
      index: new FolderIndex(store, clock, chunkBytes),
      disk,
      writeBack: new WriteBack(clock, disk),
      source: sourceOf(this),
      mayWrite: this.mayWrite,
      only: this.#only,
      followsGit: this.followsGit,
      root: this.root,
      mergeable: new Patterns("*.md"),
      retention: { nowMs: () => clock.wallMs(), startOf: (datedMs) => datedMs },
      historyCap: () => this.historyCap,
      hasCaughtUp: () => this.#world.hasCaughtUp(this),
      hasHeardAll: () => this.#world.hasHeardAll(this),
      openWatcher: (listener) => watcherOf(this, random, listener, clock),
      onJoined: () => undefined,
      onPass: () => {
        if (this.running?.clock === clock) this.onPass(this.running);
      },
    };
    const deletions = this.#deletions(deps, state);
    before(state, deletions);
    this.onStart(deps);
    this.running = {
      ...deps,
      state,
      deletions,
      engine: new Engine(deps, deps.index.meta === undefined),
    };
    if (this.#audits) this.durability = this.#startAudits(this.running);
  }

  /** Resolves with the last event. */
  async sync(request: Partial<SyncRequest> = {}): Promise<SyncProgress> {
    const { signal } = new AbortController();
    return (
      await Array.fromAsync(this.durability!.sync({ copies: 1, members: [], signal, ...request }))
    ).at(-1)!;
  }

  #deletions({ clock, index, node, self }: EngineDeps, state: StateWithHistory): ScopeDeletions {
    const world = this.#world;
    const policy = {
      genesis: { name: "notes", creator: self, nonce: "" },
      holders: () => world.machines.map(({ peer }) => peer),
      accessOf: (peer: string): Access =>
        world.machines.some((each) => each.peer === peer && each.mayWrite) ? "write" : "read",
      keepers: () => [],
      legacyHolders: () => [],
    };
    return new ScopeDeletions({
      clock,
      self,
      log: silentLog,
      copy: { state, store: index.store, isReady: true },
      members: { list: () => [] },
      policy: () => policy,
      gracePeriodMs: () => gracePeriodMs,
      replication: node,
      saveDropped: () => Promise.resolve(),
      onCollected: () => world.onCollected(this),
      push: (_, bundle) => world.share(this, bundle),
      reconcile: () => undefined,
      onCommitResult: () => undefined,
    });
  }

  #startAudits(running: Running): Durability {
    const { clock, engine, index, node, state } = running;
    const { calls, machines } = this.#world;
    const entries = {
      ...stateData("namespace", { clock, state, store: index.store, isReady: () => this.isShared }),
      kind: "namespace",
      name: "@notes",
      holders: () =>
        new Map(machines.filter((each) => each !== this).map(({ peer }) => [peer, ""])),
      mayAsk: () => true,
    };
    const data = new FolderData({ ...running, engine: () => engine, isPaused: () => false });
    const dataSets = [entries, data.dataSet("folder", "notes", entries)];
    const isConnected = (peer: string): boolean =>
      machines.some(
        (each) => each.peer === peer && each.side === this.side && each.running !== undefined,
      );
    const members = { isConnected, isDown: (peer: string) => !isConnected(peer) };
    const durability = new Durability({ ...running, members, metrics: createMetrics() });
    durability.start({ ...calls.of(this.peer, clock), dataSets: () => dataSets });
    node.onChange(() => durability.onChange());
    index.onBase(() => durability.onChange());
    return durability;
  }

  /** It never resolves if the machine crashes meanwhile. */
  async stop(): Promise<void> {
    await this.running?.engine.stop();
    this.crash("kill");
  }

  /** Puts back a copy of its data directory, while it is down. */
  replaceStore(rows: Iterable<[string, Uint8Array]>): void {
    this.store.replaceRows(rows);
    this.#copies++;
  }

  crash(how: "kill" | "power"): void {
    const uptimeMs = this.running?.clock.monotonicMs() ?? Infinity;
    this.running?.clock.end();
    this.running = undefined;
    if (how === "kill") return this.store.kill();
    this.store.powerCut(uptimeMs);
    return this.files.powerCut(this.#world.prng);
  }
}
