/** What a member does as a keeper: it answers the holders by the public policy, checks its disk, and deletes copies on a manager's word. */
import { BackgroundTask } from "../../../../core/background-task.ts";
import { BinaryReader, BinaryWriter } from "../../../../core/codec.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { runsVersionBefore } from "../../../../membership/versions.ts";
import type { ScopeId } from "../../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../../private-namespaces/policy.ts";
import { RetriedStart } from "../../../framework/retried-start.ts";
import type { KeepersDeps } from "../deps.ts";
import { audienceOf, decodeCommit } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import {
  encodeCommits,
  encodeRequest,
  encodeState,
  type LogState,
  type Request,
  type Response,
} from "../protocol.ts";
import { KeptCopy } from "./kept-copy.ts";
import { Room } from "./quota.ts";
import { retainedForMs, sealedWrites } from "./removals.ts";

type Want = { readonly bytes: number; readonly quotaBytes: number };

type Kept = {
  readonly copy: KeptCopy;
  /** That of the setting when the copy was begun. */
  readonly removedAt: number;
  /** The holders that have data which does not fit, each with the room that it wants, and the quota when it last said so. */
  readonly waiting: Map<PeerId, Want>;
  checkAtMs?: number;
};

export type KeptSummary = Pick<LogState, "isBroken" | "damaged"> & {
  readonly scope: ScopeId;
  readonly bytes: number;
  readonly isFull: boolean;
};

/** Has the time at which the copy was last found intact. */
const checkedFile = "checked";
const upkeepMs = 3_600_000;
/** A holder that is ahead by less takes little from the days of history. */
const aheadMsMax = 86_400_000;
const repairMs = 1_000;
/** Between two files of a scrub, which leaves most of a slow disk to the holders. */
const scrubPauseMs = 50;

export class KeeperServer {
  readonly #deps: KeepersDeps;
  readonly #kept = new Map<ScopeId, Kept>();
  /** The copies that had no room when a holder last asked, each with the quota of that time. */
  readonly #full = new Map<ScopeId, number>();
  /** Guards the opening and deleting of copies. */
  readonly #turns = new Semaphore(1);
  readonly #deletions: BackgroundTask;
  readonly #announcing: BackgroundTask;
  readonly #upkeep: BackgroundTask;
  readonly #loading: RetriedStart;
  #isLoaded = false;
  /** As of the last request. See `Room`. */
  #wasDiskBound = false;

  constructor(deps: KeepersDeps) {
    this.#deps = deps;
    this.#deletions = new BackgroundTask(deps, {
      failure: "could not delete a sealed copy",
      work: (signal) => this.#deleteDiscarded(signal),
    });
    this.#announcing = new BackgroundTask(deps, {
      failure: "could not announce a sealed copy",
      work: async () => {
        const writes = sealedWrites(deps, this.#kept);
        if (writes.length > 0) await deps.node.scopes.policies.write(writes);
      },
    });
    this.#upkeep = new BackgroundTask(deps, {
      failure: "could not check the sealed copies",
      work: (signal) => this.#check(signal),
    });
    this.#loading = new RetriedStart(deps, {
      failure: "could not load the sealed copies",
      level: "warn",
      attempt: async () => {
        await this.#turns.run(() => this.#loadAll());
        if (this.#loading.error !== undefined) this.#upkeep.within(0);
      },
    });
    this.#upkeep.within(0);
  }

  async stop(): Promise<void> {
    const tasks = [this.#deletions, this.#announcing, this.#upkeep, this.#loading];
    await Promise.all(tasks.map((task) => task.stop()));
    await this.#turns.run(async () => undefined);
  }

  /** The number of its copies. */
  get size(): number {
    return this.#kept.size;
  }

  get quotaBytes(): number {
    return this.#deps.quotaBytes();
  }

  /** See `Room`. */
  get isDiskBound(): boolean {
    const [kept] = this.#kept.values();
    return (kept && this.#roomNow(kept.copy))?.isDiskBound ?? this.#wasDiskBound;
  }

  list(): KeptSummary[] {
    return Array.from(this.#kept, ([scope, { copy }]) => {
      const { isBroken, damaged } = copy.state;
      const isFull = this.#isFull(scope, copy);
      return { scope, bytes: copy.diskBytes, isBroken, damaged, isFull };
    });
  }

  /** Call it when the policies may have changed. */
  update(): void {
    if (!this.#isLoaded) return;
    this.#announcing.within(0);
    this.#deletions.within(0);
  }

  /** Deletes the copy of a removed namespace before its days of history have passed. */
  purge(scope: ScopeId): Promise<void> {
    return this.#turns.run(async () => {
      await this.#loadAll();
      const policy = this.#deps.node.scopes.policies.get(scope);
      if (policy?.removal && this.#kept.has(scope)) await this.#delete(policy);
    });
  }

  /** True if the member may write to a copy that this node keeps. */
  isWriter(peer: PeerId): boolean {
    return this.#kept.keys().some((scope) => this.#policyOf(scope)?.accessOf(peer) === "write");
  }

  async answer(
    peer: PeerId,
    request: Exclude<Request, { kind: "changed" }> & { readonly scope: ScopeId },
  ): Promise<Response> {
    const { scope } = request;
    const isAllowed = (): boolean => {
      const access = this.#policyOf(scope)?.accessOf(peer) ?? "none";
      return "bytes" in request ? access === "write" : access !== "none";
    };
    if (!isAllowed()) return { status: "denied" };
    const copy = await this.#open(scope);
    if (copy === undefined) return { status: "rulesDiffer" };
    if (request.kind === "commits")
      return { status: "ok", body: encodeCommits(await copy.commits(request.from)) };
    if (request.kind === "get")
      return { status: "ok", body: await copy.get(request.object, request.ranges) };
    if (request.kind === "state" && request.beginsRound) {
      await copy.checkHead();
      await copy.sweep((uploader) => uploader !== peer && this.#isConnected(uploader));
    }
    const room = this.#roomOf(copy, await this.#deps.files.freeBytes());
    if (!isAllowed()) return { status: "denied" };
    // With the audience of its successor, a discarded copy would pass for that one.
    if (this.#kept.get(scope)?.copy !== copy || this.#discarded().includes(scope))
      return { status: "rulesDiffer" };
    if (request.kind === "state") {
      this.#noteWant(scope, peer, request.wantedBytes);
      if (copy.needsRepair) this.#upkeep.within(repairMs);
      return this.#state(scope, copy, room);
    }
    if (request.kind === "append") return this.#append(peer, scope, copy, request.bytes, room);
    if (request.bytes.length > room.uploadBytes(request.isForCheckpoint)) return { status: "full" };
    await copy.put(request.bytes, peer);
    return { status: "ok" };
  }

  /** Undefined unless this node is one of its keepers. */
  #policyOf(scope: ScopeId): Policy | undefined {
    const { policies, self } = this.#deps.node.scopes;
    const policy = policies.get(scope);
    return policy?.keepers().includes(self) ? policy : undefined;
  }

  /** A new want wakes the holders of the other copies, whose history may be in the way. */
  #noteWant(scope: ScopeId, peer: PeerId, bytes = 0): void {
    const { waiting } = this.#kept.get(scope)!;
    if (bytes === 0) return void waiting.delete(peer);
    const isNew = waiting.get(peer)?.bytes !== bytes;
    waiting.set(peer, { bytes, quotaBytes: this.#deps.quotaBytes() });
    for (const other of isNew ? this.#kept.keys() : []) if (other !== scope) this.#notify(other);
  }

  #wantsOf(scope: ScopeId): Want[] {
    return [...this.#kept.get(scope)!.waiting].flatMap(([peer, want]) =>
      this.#policyOf(scope)?.accessOf(peer) === "write" ? want : [],
    );
  }

  #isConnected(peer: PeerId): boolean {
    return this.#deps.node.members.isConnected(peer);
  }

  /** True if a holder has found no room, and neither the quota nor the disk has made it since. */
  #isFull(scope: ScopeId, copy: KeptCopy): boolean {
    const { quotaBytes, sizes } = this.#deps;
    const wants = this.#wantsOf(scope);
    const fullAt = this.#full.get(scope);
    if (fullAt !== undefined) wants.push({ bytes: sizes.packBytes, quotaBytes: fullAt });
    return wants.some(
      (want) =>
        quotaBytes() <= want.quotaBytes && (this.#roomNow(copy)?.freeBytes ?? 0) < want.bytes,
    );
  }

  /** Undefined unless the disk was the limit. A holder with nothing to send never asks again, so no request would notice freed space. */
  #roomNow(copy: KeptCopy): Room | undefined {
    const diskFreeBytes = this.#wasDiskBound ? this.#deps.files.freeBytesNow() : undefined;
    return diskFreeBytes === undefined ? undefined : this.#roomOf(copy, diskFreeBytes);
  }

  #roomOf(copy: KeptCopy, diskFreeBytes: number): Room {
    const { quotaBytes, sizes } = this.#deps;
    const copies = [...new Set([copy, ...this.#kept.values().map((kept) => kept.copy)])];
    return new Room({ quotaBytes: quotaBytes(), diskFreeBytes, sizes }, copies, copy);
  }

  #state(scope: ScopeId, copy: KeptCopy, room: Room): Response {
    const { node, sizes } = this.#deps;
    const whole = (bytes: number): number => Math.min(Math.max(0, Math.floor(bytes)), 2 ** 47);
    if (room.freeBytes < sizes.packBytes) this.#full.set(scope, this.#deps.quotaBytes());
    else this.#full.delete(scope);
    this.#wasDiskBound = room.isDiskBound;
    const others = [...this.#kept.keys()].filter((other) => other !== scope);
    const wanted = others.flatMap((other) => this.#wantsOf(other).map(({ bytes }) => bytes));
    const body = encodeState({
      ...copy.state,
      audience: audienceOf(this.#policyOf(scope)!, node.scopes.self),
      freeBytes: whole(room.freeBytes),
      repackBytes: whole(room.repackBytes),
      wantedBytes: wanted.length === 0 ? 0 : Math.min(...wanted),
      isDiskBound: room.isDiskBound,
    });
    return { status: "ok", body };
  }

  async #append(
    peer: PeerId,
    scope: ScopeId,
    copy: KeptCopy,
    bytes: Uint8Array,
    room: Room,
  ): Promise<Response> {
    const keeper = this.#deps.node.scopes.self;
    const commit = decodeCommit({ scope, keeper }, bytes);
    if (commit?.signer !== peer || !("number" in commit)) return { status: "denied" };
    // A writer that has not heard of a denial must not seal anything more to that member.
    if (commit.audience !== audienceOf(this.#policyOf(scope)!, keeper))
      return { status: "rulesDiffer" };
    if (commit.isCheckpoint && copy.state.last > 0 && this.#mayExpireEarly(peer))
      return { status: "rulesDiffer" };
    const status = await copy.append(bytes, commit, (after, newBytes) =>
      room.allows(after, newBytes, commit.isCheckpoint),
    );
    if (status === "ok") this.#notify(scope, peer);
    return { status };
  }

  /** Only a checkpoint drops history, and a keeper cannot see whether one does. Holders up to 0.9.0 decide that by their own clock. */
  #mayExpireEarly(peer: PeerId): boolean {
    const { clocks, members } = this.#deps.node;
    const aheadMs = clocks.offsets().get(peer) ?? Infinity;
    return aheadMs > aheadMsMax && runsVersionBefore(members, peer, "0.10.0");
  }

  /** A notice is only a hint, so its failure is ignored. Holders also ask when they connect, and releases up to 0.7.0 refuse it. */
  #notify(scope: ScopeId, except?: PeerId): void {
    const request = encodeRequest(scope, { kind: "changed" });
    for (const peer of this.#policyOf(scope)?.holders() ?? []) {
      if (peer === except || !this.#isConnected(peer)) continue;
      this.#deps.calls.call(peer, request, this.#upkeep.signal).catch(() => undefined);
    }
  }

  /** Resolves with undefined while a discarded copy is still there. */
  #open(scope: ScopeId): Promise<KeptCopy | undefined> {
    return this.#turns.run(async () => {
      await this.#loadAll();
      const policy = this.#policyOf(scope);
      if (policy === undefined || this.#discarded().includes(scope)) return undefined;
      if (!this.#kept.has(scope)) {
        await this.#load(scope, policy.keeperRemovedAt(this.#deps.node.scopes.self));
        this.#upkeep.within(upkeepMs);
        this.update();
      }
      return this.#kept.get(scope)!.copy;
    });
  }

  /** The quota is shared, so no request is answered before all copies are counted. */
  async #loadAll(): Promise<void> {
    if (this.#isLoaded) return;
    const { files } = this.#deps;
    const found = (await files.copies()).flatMap((name) => {
      const [, scope, removedAt] = /^([0-9a-f]{64})\.(\d+)$/.exec(name) ?? [];
      return scope === undefined ? [] : { name, scope, removedAt: Number(removedAt) };
    });
    for (const { name, scope, removedAt } of found) {
      // A copy is begun only after the previous one was discarded, which a restored backup can bring back.
      const hasSuccessor = found.some((each) => each.scope === scope && each.removedAt > removedAt);
      await (hasSuccessor ? files.remove(name) : this.#load(scope, removedAt));
    }
    this.#isLoaded = true;
    this.update();
  }

  async #load(scope: ScopeId, removedAt: number): Promise<void> {
    const { files, node } = this.#deps;
    const copy = new KeptCopy(files, `${scope}.${removedAt}`, { scope, keeper: node.scopes.self });
    await copy.load();
    this.#kept.set(scope, { copy, removedAt, waiting: new Map() });
  }

  /** Only `keeper rm` discards a copy, and `namespace rm` after the days of history. A setting that has lapsed with its author does not. */
  #discarded(): ScopeId[] {
    const { policies, self } = this.#deps.node.scopes;
    return [...this.#kept].flatMap(([scope, { removedAt }]) => {
      const policy = policies.get(scope);
      if (policy === undefined) return [];
      const isDue =
        policy.keeperRemovedAt(self) > removedAt || retainedForMs(this.#deps, policy) <= 0;
      return isDue ? scope : [];
    });
  }

  async #deleteDiscarded(signal: AbortSignal): Promise<void> {
    const { node } = this.#deps;
    const suspected = this.#discarded();
    if (suspected.length === 0) return;
    await node.scopes.remover.checkRoster(signal);
    // A session fetches the policies after the roster. They may show that a removal was undone while this node was away.
    await node.scopes.remover.checkRoster(signal);
    for (const scope of suspected) {
      await this.#turns.run(async () => {
        if (!this.#discarded().includes(scope)) return;
        const policy = node.scopes.policies.get(scope)!;
        const { author } = policy.removal ?? policy.keeperSetting(node.scopes.self)!;
        invariant(policy.isManager(author), "only a manager discards a sealed copy");
        await this.#delete(policy, author);
      });
      this.#notify(scope);
    }
  }

  async #delete({ id, genesis }: Policy, by = this.#deps.node.scopes.self): Promise<void> {
    await this.#kept.get(id)!.copy.discard();
    this.#kept.delete(id);
    this.#deps.log.info("deleted a sealed copy", { name: genesis.name, by });
    this.#announcing.within(0);
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { clock, files, log } = this.#deps;
    try {
      await this.#loading.run();
      // The days of a removed namespace pass although nothing changes.
      this.update();
      for (const [scope, kept] of this.#kept) {
        const { copy } = kept;
        // A read error may have passed, or the operator may have put a file back.
        if (copy.state.isBroken) await copy.load();
        await copy.sweep((uploader) => this.#isConnected(uploader));
        await this.#repair(scope, copy);
        kept.checkAtMs ??= await this.#checkedAtMs(copy);
        if (Math.abs(clock.wallMs() - kept.checkAtMs) < keeperLimits.scrubMs) continue;
        const isIntact = await copy.scrub(() => clock.sleep(scrubPauseMs, signal));
        kept.checkAtMs = Math.floor(clock.wallMs());
        await this.#repair(scope, copy);
        // Without the file, the next start finds the damage again.
        if (isIntact) {
          await files.write(
            copy.name,
            checkedFile,
            new BinaryWriter().u48(kept.checkAtMs).finish(),
          );
        } else {
          log.warn("a sealed copy is damaged; the next writer that has the data repairs it", {
            scope,
          });
          this.#notify(scope);
        }
      }
    } finally {
      if (this.#kept.size > 0) this.#upkeep.within(upkeepMs);
    }
  }

  async #repair(scope: ScopeId, copy: KeptCopy): Promise<void> {
    const files = await copy.repair();
    if (files > 0)
      this.#deps.log.warn("repaired damaged files of a sealed copy; check the disk", {
        scope,
        files,
      });
  }

  async #checkedAtMs({ name }: KeptCopy): Promise<number> {
    const bytes = await this.#deps.files.read(name, checkedFile);
    return bytes?.length === 6 ? new BinaryReader(bytes).u48() : 0;
  }
}
