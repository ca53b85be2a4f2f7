/** A directory of this machine that is bound to a private namespace. It runs an engine whenever this node's copy allows that. */
import { access } from "node:fs/promises";
import { join } from "node:path";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { parseByteSize } from "../../../core/units.ts";
import { type DataSet, Obstacle } from "../../../durability/data-set.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import { scopeData, unreadableData } from "../../../durability/scope-data.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { ScopeCopy } from "../../../private-namespaces/scope-copy.ts";
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { accessCause, memberName, notReady, refusal } from "../../framework/namespace-errors.ts";
import { FolderData, folderDataId, orphanedData } from "./audit/folder-data.ts";
import { claim, claimOn, leaveCommand, refuseClaimed } from "./claims.ts";
import { missingDirectory } from "./directories.ts";
import type { DiskThread } from "./disk/disk-thread.ts";
import type { Disk } from "./disk/folder-disk.ts";
import { OuterRules } from "./disk/outer-rules.ts";
import { nodeWatcher } from "./disk/watcher.ts";
import { WriteBack } from "./disk/write-back.ts";
import { Engine } from "./engine/engine.ts";
import { Journal, journalFailure } from "./engine/folder-journal.ts";
import { UnknownDirectory } from "./engine/marker.ts";
import { folderLimits } from "./limits.ts";
import { Patterns } from "./model/ignore-rules.ts";
import { ownDirectory } from "./model/paths.ts";
import { otherMembersOf, possibleHolders } from "./participants.ts";
import type { ConfirmQuery, FolderSettings, OtherMembers } from "./schema.ts";
import {
  type FolderContents,
  folderContents,
  type SealedSource,
  type SealedViews,
} from "./sealed-copies.ts";
import { type ConflictKind, FolderIndex } from "./store/folder-index.ts";
import type { PathNotice } from "./store/path-notices.ts";
import { blockSource, serveBlocks, sourcesOf, type TransferContext } from "./transfer.ts";
import { startRetryMs } from "../../framework/retried-start.ts";

export type FolderContext = TransferContext & {
  readonly disks: DiskThread;
  readonly sealedCopies: SealedViews;
};

/** The setting of a namespace's policy that makes it a folder. */
export const folderSetting = "folder";
export const mergedByDefault = ["*.md", "*.txt"];

const idlePollMs = 20;

type Running = {
  readonly engine: Engine;
  readonly contents: FolderContents;
  readonly index: FolderIndex;
  readonly copy: ScopeCopy;
  readonly mayWrite: boolean;
  readonly path: string;
  readonly ended: AbortSignal;
  readonly outerRules: OuterRules | undefined;
  readonly stopServing: () => void;
};

type Opened = {
  readonly index: FolderIndex;
  readonly state: StateWithHistory;
  readonly path: string;
  readonly disk: Disk;
  readonly writeBack: WriteBack;
  readonly data: FolderData;
};

export class Folder {
  readonly name: string;
  settings: FolderSettings;
  readonly #context: FolderContext;
  readonly #save: () => void;
  readonly #updates = new Semaphore(1);
  #running: Running | undefined;
  #catchingUp: Promise<void> | undefined;
  #opened: Opened | undefined;
  #startFailure: CoterieError | undefined;
  #cancelRetry: (() => void) | undefined;
  #sources = "";
  #isStopped = false;

  constructor(context: FolderContext, name: string, settings: FolderSettings, save: () => void) {
    this.#context = context;
    this.name = name;
    this.settings = settings;
    this.#save = save;
  }

  get held(): HeldScope | undefined {
    const { scopes } = this.#context.node;
    return scopes.isRetained(this.settings.id) ? undefined : scopes.get(this.settings.id);
  }

  get policy(): Policy | undefined {
    return this.#context.node.scopes.policies.get(this.settings.id);
  }

  /** @internal */
  get otherMembers(): OtherMembers | undefined {
    return this.policy && otherMembersOf(this.policy, this.#context.identity.peer);
  }

  /** @internal The names of the other members that may have any of its files. */
  get possibleHolders(): string[] {
    const peers = this.policy ? possibleHolders(this.policy, this.#context.identity.peer) : [];
    return peers.map((peer) => memberName(this.#context, peer)).toSorted();
  }

  /** @internal The distinct names of these members. */
  namesOf(peers: readonly string[]): string[] {
    return [...new Set(peers.map((peer) => memberName(this.#context, peer)))];
  }

  /** @internal */
  get sealedCopies(): ReturnType<SealedViews> {
    return this.#context.sealedCopies(this.settings.id);
  }

  /** @internal */
  get keepers(): SealedSource | undefined {
    return this.#context.keepers();
  }

  get engine(): Engine | undefined {
    return this.#running?.engine;
  }

  /** @internal */
  get contents(): FolderContents | undefined {
    return this.#running?.contents;
  }

  /** @internal True if `.gitignore` files apply. The settings keep that, since a policy's setting lapses with its author's rank. */
  get followsGit(): boolean {
    const setting = this.policy?.inForce.get(folderSetting);
    return this.settings.gitignore === true || setting?.fields["gitignore"] === true;
  }

  get mayWrite(): boolean {
    return this.held?.access === "write" && this.settings.receiveOnly !== true;
  }

  /** @internal Set while the copy of its namespace is there, but cannot be opened. */
  get readError(): CoterieError | undefined {
    return this.#context.node.scopes.readError(this.settings.id);
  }

  /** Why its namespace cannot be used now, if so. */
  get obstacle(): CoterieError | undefined {
    const { held, policy, name } = this;
    if (this.readError !== undefined) return this.readError;
    if (held === undefined || policy === undefined) {
      const hint = `run: coterie folder leave ${quote(name)}, and join it again`;
      return new CoterieError("NOT_FOUND", `this node has no copy of @${name}`, { hint });
    }
    if (held.access === "none") return refusal(this.#context, policy, "read");
    return held.current.isReady ? this.#startFailure : notReady(this.#context, held, policy);
  }

  /** True if this node has lost its access only because it is no member of the network. */
  get lacksMembership(): boolean {
    const { held, policy } = this;
    if (policy === undefined || policy.removal !== undefined || held?.access !== "none")
      return false;
    return !policy.members().includes(this.#context.node.scopes.self);
  }

  /** Says who has taken this node's access, and which directory that leaves unprotected. */
  get lostAccess(): string | undefined {
    const { held, policy, settings } = this;
    if (policy === undefined || held?.access !== "none") return undefined;
    const { message } = refusal(this.#context, policy, "read");
    const cause = policy.removal ? "" : ` (${accessCause(this.#context, policy)})`;
    return `${message}${cause}; ${settings.path} no longer syncs`;
  }

  /** Also works while it is paused. Throws its `obstacle` if there is no copy. */
  open(): Opened {
    const { clock, disks, identity, log, node } = this.#context;
    const { store, state } = this.held?.current ?? raise(this.obstacle);
    const { path, only = [] } = this.settings;
    if (this.#opened?.state === state && this.#opened.path === path) return this.#opened;
    const { chunkBytes } = folderLimits;
    const index = new FolderIndex(store, clock, chunkBytes);
    index.onBase(() => node.durability.onChange());
    index.rot.onFound = (file) => {
      log.child(this.name).warn("a file is damaged", { path: file });
      this.retract();
    };
    const disk = disks.diskOf(path);
    const writeBack = new WriteBack(clock, disk);
    const data = new FolderData({
      clock,
      state,
      index,
      only,
      followsGit: this.followsGit,
      root: path,
      chunkBytes,
      self: identity.peer,
      disk,
      writeBack,
      engine: () => (this.#running?.index === index ? this.engine : undefined),
      isPaused: () => this.settings.paused === true,
    });
    return (this.#opened = { index, state, path, disk, writeBack, data });
  }

  get dataId(): string {
    return folderDataId(this.settings.id);
  }

  dataSet(): DataSet {
    const { clock, node } = this.#context;
    const { dataId, held, name } = this;
    if (this.readError) return unreadableData({ id: dataId, name, kind: "folder" });
    if (held === undefined) return orphanedData(dataId, name);
    const paths = this.open().data;
    const entries = scopeData(node.scopes, held, clock, paths.changesSince);
    const data = paths.dataSet(dataId, name, entries);
    const catchUp = (): Promise<void> =>
      (this.#catchingUp ??= this.#catchUp().finally(() => (this.#catchingUp = undefined)));
    // Without access, nothing is on offer, and `entries` counts the paths that are withheld.
    return { ...data, catchUp, ...(held.access === "none" && { changesSince: () => new Map() }) };
  }

  /** Tells the other holders not to count on this copy. */
  retract(): void {
    this.#context.node.durability.retract(this.dataId, this.held?.sync.neighbours ?? []);
  }

  /** A disk can go without a notification, and a saved file is read only after a rest. */
  async #catchUp(): Promise<void> {
    const [{ clock }, { engine }] = [this.#context, this];
    if (engine === undefined || engine.failure !== undefined) return;
    await access(join(this.settings.path, ownDirectory)).catch(() => engine.rescan());
    const endMs = clock.monotonicMs() + durabilityLimits.refreshMs;
    // with downloads, the verdict is known already
    const isUndecided = (): boolean =>
      engine.progress.phase !== "idle" && engine.progress.downloads === 0;
    while (clock.monotonicMs() < endMs && isUndecided()) await clock.sleep(idlePollMs);
    // on a slow disk, a file that has rested may not have been looked at yet
    if (isUndecided()) await engine.afterPass();
  }

  /** Finds what is only here while no engine does. Without its directory, the report keeps saying that edits go unnoticed. */
  async findEdits(signal: AbortSignal): Promise<void> {
    try {
      (await this.dataSet().snapshot({ scan: true, signal })).release();
    } catch (error) {
      if (!(error instanceof Obstacle)) throw error;
    }
  }

  /** Without those in paths that this node ignores. */
  conflicts(): IteratorObject<[path: string, kind: ConflictKind]> {
    const all = this.held === undefined ? [].values() : this.open().index.conflicts.entries();
    return all.filter(([path]) => this.engine?.isIgnored(path) !== true);
  }

  /** @internal */
  notices(): PathNotice[] {
    return this.held === undefined ? [] : this.open().index.notices.list();
  }

  /** Throws why there is none. */
  requireEngine(): Engine {
    const hint = `run: coterie folder resume ${quote(this.name)}`;
    const paused = new CoterieError("CONFLICT", `the folder ${this.name} is paused`, { hint });
    return this.engine ?? raise(this.obstacle ?? paused);
  }

  /** @internal A stopped folder may join again, so its directory must not be another node's. */
  async confirm(answers: ConfirmQuery): Promise<void> {
    if (this.requireEngine().failure !== undefined) {
      const missing = missingDirectory(this.name, this.settings.path);
      if (missing !== undefined) throw missing;
      await refuseClaimed(this.settings.path, this.#context.paths.root);
    }
    await this.readOuterRules();
    await this.requireEngine().confirm(answers);
  }

  /** @internal Resolves once the engine has read git's rules outside the folder's files again. */
  async readOuterRules(): Promise<void> {
    const { engine, outerRules } = this.#running ?? {};
    if (outerRules === undefined || engine!.failure !== undefined) return;
    outerRules.distrust();
    await engine!.afterPass();
  }

  /** @internal Tells other nodes that the directory is taken. Never rejects, since a folder on a full disk must still open. */
  async claim(): Promise<void> {
    const { log, paths } = this.#context;
    await claim(this.settings.path, paths.root).catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      log.child(this.name).warn("could not name this node in a folder's directory", { reason });
    });
  }

  #checkUnclaimed(): void {
    const other = claimOn(this.settings.path, this.#context.paths.root);
    if (other === undefined) return;
    const hint = `leave the folder on this node, or on the other one with: ${leaveCommand(other)}`;
    throw new UnknownDirectory("another running node synchronizes its directory", { hint });
  }

  #onJoined(): void {
    const { isNew: _isNew, ...rest } = this.settings;
    this.settings = rest;
    this.#save();
  }

  /** Starts, restarts or stops the engine, as the settings, the access and the copy demand. Never rejects. */
  update(): Promise<void> {
    return this.#updates.run(async () => {
      this.#startFailure = undefined;
      this.#cancelRetry?.();
      if (this.followsGit && this.settings.gitignore !== true) {
        this.settings = { ...this.settings, gitignore: true };
        this.#save();
      }
      const shouldRun = (): boolean => !this.#isStopped && !this.settings.paused && !this.obstacle;
      const running = this.#running;
      const isCurrent =
        running?.copy === this.held?.current &&
        running?.mayWrite === this.mayWrite &&
        running.path === this.settings.path;
      if (running !== undefined && (!shouldRun() || !isCurrent || running.ended.aborted)) {
        this.#running = undefined;
        running.stopServing();
        await running.engine.stop();
        running.outerRules?.close();
      }
      try {
        if (this.#running === undefined && shouldRun()) this.#running = this.#start(this.held!);
      } catch (error) {
        this.#startFailure = toCoterieError(error);
        this.#cancelRetry = this.#context.clock.after(startRetryMs, () => void this.update());
      }
      if (this.#running !== running) this.#opened?.data.forgetScan();
      if (this.#running !== running) this.#context.keepers()?.onContents(this.settings.id);
      const sources = this.held === undefined ? "" : sourcesOf(this.#context, this.held).join();
      if (sources !== this.#sources) this.engine?.onNewSources();
      this.#sources = sources;
    });
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.update();
  }

  /** Call it before the index is deleted, so that joining again continues from here. Never rejects. */
  async saveJournal(): Promise<void> {
    const { clock, log } = this.#context;
    const { chunkBytes } = folderLimits;
    try {
      const deps = { ...this.open(), chunkBytes, clock, log, id: this.settings.id };
      await (this.engine?.saveJournal() ?? new Journal(deps).saveAll());
    } catch (error) {
      // a folder whose disk is gone or full can still be left
      log.warn(journalFailure, { reason: toCoterieError(error).message });
    }
  }

  get #otherWriters(): string[] {
    const [{ policy }, self] = [this, this.#context.identity.peer];
    return policy?.holders().filter((peer) => peer !== self && policy.isReadyWriter(peer)) ?? [];
  }

  #hasCaughtUp({ sync }: HeldScope): boolean {
    const isAlone = this.#otherWriters.length === 0;
    const hasEntries = sync.isFilled || Number.isFinite(sync.equalToWriterMs);
    return isAlone || (hasEntries && sync.deletions.knowsCollected);
  }

  #hasHeardAll({ sync }: HeldScope): boolean {
    const writers = this.#otherWriters;
    const hasEntries = writers.every((peer) => sync.fetchedFrom.has(peer));
    return writers.length === 0 || (hasEntries && sync.deletions.knowsCollected);
  }

  #start(held: HeldScope): Running {
    const context = this.#context;
    const { path, only = [], isNew = false } = this.settings;
    const { node, ended } = held.serve();
    const { mayWrite } = this;
    const { index, state, disk, writeBack, data } = this.open();
    const parts = { index, state, disk };
    const merge = this.policy?.inForce.get(folderSetting)?.fields["merge"];
    const read = (directories: string[]) => context.disks.excludesOf(path, directories);
    const outerRules = this.followsGit
      ? new OuterRules(read, () => void this.readOuterRules())
      : undefined;
    const deps = {
      ...parts,
      outerRules,
      writeBack,
      clock: context.clock,
      random: context.random,
      log: context.log.child(this.name),
      self: context.identity.peer,
      id: held.id,
      node,
      only,
      followsGit: this.followsGit,
      root: path,
      mayWrite,
      source: blockSource(context, held),
      mergeable: new Patterns((Array.isArray(merge) ? merge : mergedByDefault).join("\n")),
      chunkBytes: folderLimits.chunkBytes,
      retention: context.node.retention,
      historyCap: () => parseByteSize(context.config().folders.history),
      hasCaughtUp: () => this.#hasCaughtUp(held),
      hasHeardAll: () => this.#hasHeardAll(held),
      openWatcher: (listener: Parameters<typeof nodeWatcher>[1]) => nodeWatcher(path, listener),
      onJoined: () => this.#onJoined(),
      beforeOpen: () => this.#checkUnclaimed(),
      onOpened: () => this.claim(),
      onPass: () => data.headStart.onPass(),
      onFailure: () => this.retract(),
    };
    const engine = new Engine(deps, isNew);
    return {
      engine,
      contents: folderContents(deps, engine),
      index,
      path,
      copy: held.current,
      mayWrite,
      ended,
      outerRules,
      stopServing: serveBlocks(context, held, parts, () => this.#opened?.data.onServed()),
    };
  }
}

function raise(error: unknown): never {
  throw error;
}
