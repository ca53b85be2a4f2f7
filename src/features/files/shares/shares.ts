/**
 * Operations on shared files: add, get, list, remove, pin, verify. Blocks are in this node's block store, names and holders
 * in the replicated state. `nameOrCid` is the name of a share or the CID of any file or folder.
 */
import { CID } from "multiformats/cid";
import { createYielder, settledWithin } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { normalizeName } from "../../../core/names.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { Clock, Hasher, Log, Random } from "../../../core/ports.ts";
import { refuseDataDir } from "../../../host/data-dir/guard.ts";
import { refuseOpenDisk } from "../../../host/data-dir/secret-paths.ts";
import type { TreeOptions } from "../user-tree.ts";
import { addPath, fileBytesUnder } from "./dag/add.ts";
import { type AllocationCandidates, presentMembers } from "./copies/allocation.ts";
import type { Announcer } from "./copies/announcer.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import { isOnlyCached } from "./blocks/block-index.ts";
import { BlockWriter } from "./blocks/block-writer.ts";
import { isCid, isLeaf, parseRootCid } from "../transfer/cid.ts";
import { readCar, writeCar } from "./dag/car.ts";
import { isUnavailable, OfflineDag } from "./dag/dag.ts";
import { diagnose } from "./diagnose.ts";
import type { DropProof } from "./copies/drop-copy.ts";
import { earlierVersionsOf, isReadable, withEarlierVersion } from "./copies/earlier-versions.ts";
import { checkPathFree, type ExtractOptions } from "./dag/extract.ts";
import { getDirectly, getThroughStore } from "./download/direct-get.ts";
import { SameFiles } from "./download/same-files.ts";
import { type HeldVersions, isRetained } from "./copies/held-versions.ts";
import { addLeftOut, type LeftOutPaths } from "./left-out.ts";
import { fileLimits } from "./limits.ts";
import { damagedCopyError, type LocalCopies } from "./copies/local-copies.ts";
import { acceptMissing } from "./missing-files.ts";
import { OnlineDag } from "./online-dag.ts";
import { PartialDag } from "./partial-dag.ts";
import type { PinFetcher } from "./pins/pin-fetcher.ts";
import type { Pins } from "./pins/pins.ts";
import {
  type FilesProgress,
  countBytes,
  type ProgressCount,
  reportProgress,
} from "../transfer/progress.ts";
import type {
  DiagnosisStep,
  EarlierVersion,
  FilesUsage,
  GetResult,
  OutsideLinks,
  PinView,
  Share,
  ShareStatus,
  ShareView,
  VerifyResult,
} from "./schemas.ts";
import type { ShareCatalog } from "./share-catalog.ts";
import { ShareCleanup } from "./copies/share-cleanup.ts";
import type { Replacement, ShareProtection } from "./share-protection.ts";
import { checkShareName, type ShareRecord, type ShareState } from "./share-state.ts";
import type { ContentProviders, DagFetcher } from "../transfer/transfer.ts";
import { buildFile, type BuiltNode, type ReadBlock, readNode } from "./dag/unixfs.ts";

export type SharesDeps = {
  readonly blocks: BlockStore;
  readonly hasher: Hasher;
  readonly shares: ShareState;
  readonly catalog: Pick<ShareCatalog, "isWanted">;
  readonly held: HeldVersions;
  readonly local: LocalCopies;
  readonly proof: DropProof;
  readonly pins: Pins;
  readonly pinFetcher: PinFetcher;
  readonly protection: ShareProtection;
  readonly candidates: AllocationCandidates;
  readonly fetcher: DagFetcher;
  readonly providers: ContentProviders;
  readonly announcer: Pick<Announcer, "onShared">;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** True if the background has found this copy damaged. */
  isDamaged(root: string): boolean;
  /** Releases now what the background would release soon. */
  releaseUnneeded(): Promise<void>;
  /** When this node last fetched the root as a replica, Unix ms. */
  repairedAt(root: string): number | undefined;
};

type CopyRange = Pick<Share, "copiesMin" | "copiesMax">;

export type AddOptions = Omit<Replacement, "root"> & {
  /** The name of the file or folder by default. */
  readonly name?: string | undefined;
  /** By default as in the share that is replaced, else 2 to 3. */
  readonly copies?: CopyRange | undefined;
};

type GetOptions = {
  readonly links?: OutsideLinks;
  readonly replace?: boolean;
  /** Leaves out the files of a folder that are unavailable or that the disk cannot hold, instead of failing. */
  readonly partial?: boolean;
};

type AddedNode = BuiltNode & Pick<Share, "name" | "kind" | "hasPrivateFiles">;

const defaultCopies: CopyRange = { copiesMin: 2, copiesMax: 3 };

export class Shares {
  readonly #deps: SharesDeps;
  readonly #offline: OfflineDag;
  readonly #online: OnlineDag;
  readonly #cleanup: ShareCleanup;

  constructor(deps: SharesDeps) {
    this.#deps = deps;
    this.#offline = new OfflineDag(deps.blocks);
    this.#online = new OnlineDag(deps);
    this.#cleanup = new ShareCleanup(deps);
  }

  /** Shares the file or folder at an absolute path of this host. */
  add(path: string, options: AddOptions & Omit<TreeOptions, "isWorkplace">, signal: AbortSignal) {
    return this.#progress(signal, async (progress, inner) => {
      const size = fileBytesUnder(path, options, inner).then((bytes) => (progress.total = bytes));
      size.catch(() => undefined); // addPath reports the problem
      const leftOut: LeftOutPaths = {};
      const share = await this.#addShare(options, inner, async (writer) => {
        let hasPrivateFiles = false;
        const added = await addPath(writer, path, {
          links: options.links,
          includeIgnored: options.includeIgnored,
          signal: inner,
          onRead: (bytes) => void (progress.bytes += bytes),
          onLeftOut: (each, why) => addLeftOut(leftOut, each, why),
          onPrivate: () => void (hasPrivateFiles = true),
        });
        return { ...added, hasPrivateFiles };
      });
      return { ...share, ...leftOut };
    });
  }

  /** Shares a file with this content. */
  addStream(chunks: AsyncIterable<Uint8Array>, options: AddOptions, signal: AbortSignal) {
    return this.#progress(signal, (progress, inner) =>
      this.#addShare(options, inner, async (writer) => {
        const file = await buildFile(writer, countBytes(chunks, progress, inner));
        return { ...file, name: "", kind: "file" };
      }),
    );
  }

  /** Writes a file or folder to a path at which nothing exists yet, or, with `replace`, an earlier version without changes. */
  get(
    nameOrCid: string,
    path: string,
    signal: AbortSignal,
    { links = "refuse", replace = false, partial = false }: GetOptions = {},
  ) {
    return this.#progress(signal, async (progress, inner): Promise<GetResult> => {
      refuseDataDir("write", path);
      if (partial && replace) {
        throw new CoterieError("BAD_REQUEST", "a partial copy cannot replace an earlier version", {
          hint: "write it to another path with -o",
        });
      }
      const { protection } = this.#deps;
      // A mode in the blocks would change the CID, so one private file closes the whole copy.
      let isPrivate = false;
      const sameFiles = new SameFiles();
      const checkReplaced = () =>
        protection.checkUnchanged(nameOrCid, path, inner, {
          onPrivate: () => void (isPrivate = true),
          onFile: (cid, file) => sameFiles.add(cid, file),
        });
      await (replace ? checkReplaced() : checkPathFree(path)); // before a long download
      const root = this.resolve(nameOrCid);
      isPrivate ||= await this.#hasPrivateFiles(nameOrCid, root.toString());
      if (isPrivate) refuseOpenDisk(path, { what: "a share with private files" });
      let gaps: Pick<GetResult, "missing" | "unwritable"> | undefined;
      const options: ExtractOptions = {
        signal: inner,
        random: this.#deps.random,
        outsideLinks: links,
        isPrivate,
        checkReplaced: replace ? checkReplaced : undefined,
        checkMissing: (entries) =>
          void (gaps = acceptMissing(entries, { partial, links, replace })),
        onWritten: (bytes) => void (progress.bytes += bytes),
      };
      const bytes = this.#sizeOf(nameOrCid);
      try {
        if (this.#needsBlockStore(root, bytes)) await this.#getStored(root, bytes, path, options);
        else await getDirectly(this.#deps, root, path, { ...options, sameFiles });
      } catch (error) {
        throw withEarlierVersion(this.#deps, nameOrCid, error);
      }
      if (gaps !== undefined) return { root: root.toString(), path, ...gaps };
      if (!isCid(nameOrCid)) protection.setKnown(nameOrCid, root.toString());
      return { root: root.toString(), path };
    });
  }

  openPartly(nameOrCid: string): Promise<PartialDag> {
    return PartialDag.open(this.#deps, this.resolve(nameOrCid));
  }

  /** The content of a file, while it is fetched. */
  async *cat(nameOrCid: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const dag = await this.openPartly(nameOrCid);
    const { root, read } = dag;
    try {
      const node = await readNode(read, root, signal);
      if (node.kind !== "file") {
        throw new CoterieError("BAD_REQUEST", `${nameOrCid} is a ${node.kind}, not a file`, {
          hint: "write it to a folder with: coterie share get NAME",
        });
      }
      yield* dag.readFile(node, signal);
    } catch (error) {
      throw withEarlierVersion(this.#deps, nameOrCid, error);
    }
    await dag.noteIfWhole(signal);
    if (!isCid(nameOrCid)) this.#deps.protection.setKnown(nameOrCid, root.toString());
  }

  async *exportCar(nameOrCid: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { root, read } = await this.#open(nameOrCid, signal);
    // other software finds the blocks only by the CIDs that it knows, which may be of version 0
    yield* writeCar(read, isCid(nameOrCid) ? CID.parse(nameOrCid) : root, signal);
  }

  /** Stores the blocks of a CAR file and pins its roots. Blocks that are missing from the file must be on this node. */
  importCar(chunks: AsyncIterable<Uint8Array>, signal: AbortSignal) {
    const { blocks } = this.#deps;
    return this.#progress(signal, (progress, inner) =>
      this.#session(async () => {
        const writer = new BlockWriter(blocks);
        let roots: readonly CID[] = [];
        for await (const item of readCar(countBytes(chunks, progress, inner))) {
          if (item.kind === "block") await writer.put(item.cid, item.bytes);
          else roots = item.roots;
        }
        await writer.end();
        for (const root of roots) {
          const bytes = await this.#offline.sizeOf(root, inner);
          await blocks.retain(root, "pinned", { whole: true, bytes });
          await this.#deps.pins.add(root.toV1().toString(), null);
        }
        return { roots: roots.map(String) };
      }),
    );
  }

  /** There may be thousands, so other work goes on meanwhile. */
  async list(): Promise<ShareView[]> {
    const { clock, isDamaged, shares } = this.#deps;
    const present = presentMembers(this.#deps.candidates);
    const breathe = createYielder(clock);
    const views: ShareView[] = [];
    const dueMs = clock.monotonicMs() + fileLimits.commandWaitMs;
    for (const page of shares.pages()) {
      for (const share of page) {
        const view = this.#viewOf(share, page, present);
        // The first list after a start must not wait for the walks of a whole large store.
        const isLate = clock.monotonicMs() > dueMs && !isDamaged(share.root);
        views.push(isLate ? view : await this.#withDamage(view));
        await breathe();
      }
    }
    return views;
  }

  /** Several shares if they got the name at the same time. Throws `NOT_FOUND`. */
  async status(name: string): Promise<ShareStatus[]> {
    const { blocks, repairedAt } = this.#deps;
    const present = presentMembers(this.#deps.candidates);
    const found = this.sharesNamed(name);
    const views = await Promise.all(
      found.map((share) => this.#withDamage(this.#viewOf(share, found, present))),
    );
    const earlier = await Promise.all(
      earlierVersionsOf(this.#deps, name).map((version) => this.#withDamage(version)),
    );
    return views.map((share) => ({
      ...share,
      earlier,
      pins: this.pins().filter((pin) => pin.name === share.name || pin.root === share.root),
      readableRoot: [share, ...earlier].find(isReadable)?.root ?? null,
      held: [...(blocks.root(parseRootCid(share.root))?.reasons ?? [])],
      lastRepairAt: repairedAt(share.root) ?? null,
    }));
  }

  /** Stops sharing; with `force` also what another member shares. Blocks that nothing else needs become garbage. */
  async remove(name: string, force: boolean, signal: AbortSignal): Promise<void> {
    const { shares, protection } = this.#deps;
    const found = this.sharesNamed(name);
    if (!force) protection.checkRemoval(found);
    await shares.remove(name, signal);
    await this.#cleanup.release(normalizeName(name), [...found, ...shares.earlier(name)]);
  }

  /** Fetches a file or folder if necessary, and keeps it until it is unpinned. */
  pin(nameOrCid: string, signal: AbortSignal) {
    return this.#progress(signal, async (progress, inner) => {
      const { root } = await this.#open(nameOrCid, inner, progress, "pinned");
      const { held, pins, shares } = this.#deps;
      await pins.add(root.toString(), isCid(nameOrCid) ? null : normalizeName(nameOrCid));
      for (const copy of shares.earlier())
        if (copy.root === root.toString()) held.add(copy.root, copy.name);
      return { root: root.toString() };
    });
  }

  /** Pins a share, and each later version in place of the one before. */
  follow(name: string, signal: AbortSignal) {
    return this.#progress(signal, async (progress, inner) => {
      if (isCid(name)) {
        throw new CoterieError("BAD_REQUEST", "a CID never changes, so it cannot be followed", {
          hint: "give the name of a share, or leave out --follow",
        });
      }
      const share = this.sharesNamed(name)[0]!;
      const onFetched = (bytes: number): void => void (progress.bytes = bytes);
      await this.#deps.pinFetcher.follow(share.name, { signal: inner, onFetched });
      return { root: share.root };
    });
  }

  async unpin(nameOrCid: string): Promise<void> {
    const { clock, pinFetcher, pins, proof } = this.#deps;
    await pins.remove(nameOrCid);
    pinFetcher.onUnpinned();
    await settledWithin(clock, fileLimits.commandWaitMs, proof.settled());
  }

  pins(): PinView[] {
    return this.#deps.pins.list();
  }

  usage(): FilesUsage {
    return this.#deps.blocks.usage();
  }

  /** Collects all garbage now, and with `cache` also what is only cached. */
  collect(signal: AbortSignal, { cache = false }: { readonly cache?: boolean } = {}) {
    return this.#progress(signal, async (_progress, inner) => {
      const { blocks, clock, releaseUnneeded } = this.#deps;
      const before = this.usage().diskBytes;
      await settledWithin(clock, fileLimits.releaseWaitMs, releaseUnneeded());
      if (cache) await blocks.evictAll(inner);
      await blocks.collect(inner);
      const freedBytes = Math.max(0, before - this.usage().diskBytes);
      return { freedBytes, ...this.usage() };
    });
  }

  /**
   * Compares every block with its CID, then checks that no block is missing from what this node keeps. Damaged blocks are
   * removed from the index, so that they can be fetched again.
   */
  verify(signal: AbortSignal) {
    return this.#progress(signal, async (progress, inner): Promise<VerifyResult> => {
      const { blocks, held, shares } = this.#deps;
      const result: VerifyResult = { blocks: 0, bytes: 0, damaged: [], incomplete: [] };
      progress.total = blocks.usage().liveBytes;
      for await (const { cid, bytes, intact } of blocks.verify(inner)) {
        result.blocks++;
        progress.bytes = result.bytes += bytes;
        if (!intact) result.damaged.push(cid.toString());
      }
      for (const { cid, complete: whole, reasons } of blocks.roots()) {
        // these were complete once, so they are reported until they are complete again
        const isOwn = reasons.includes("shared") || reasons.includes("pinned");
        const wasReplica = reasons.includes("kept") && held.has(cid.toString());
        if (!whole && !isOwn && !wasReplica) continue;
        // A DAG that cannot be walked must not hide the state of the others.
        if (await this.#offline.isWhole(cid, inner).catch(() => false)) continue;
        inner.throwIfAborted();
        result.incomplete.push(cid.toString());
        blocks.markIncomplete(cid);
        await shares.setHeld(cid.toString(), false); // the replicators react to this
      }
      return result;
    });
  }

  /** Finds out step by step whether a file or folder can be fetched. */
  diagnose(nameOrCid: string, signal: AbortSignal): AsyncGenerator<DiagnosisStep> {
    return diagnose({ ...this.#deps, dag: this.#offline }, this.resolve(nameOrCid), signal);
  }

  /** The members that have reported a copy. */
  holdersOf(root: CID): readonly string[] {
    return this.#deps.shares.holders(root.toString());
  }

  /** Throws `NOT_FOUND`, or `CONFLICT` for a name with several roots. */
  resolve(nameOrCid: string): CID {
    if (isCid(nameOrCid)) return parseRootCid(nameOrCid);
    const roots = new Set(this.sharesNamed(nameOrCid).map(({ root }) => root));
    const [root = ""] = roots;
    if (roots.size > 1) {
      throw new CoterieError(
        "CONFLICT",
        `several shares have the name ${JSON.stringify(nameOrCid)}`,
        {
          hint: `use one of their CIDs: ${[...roots].join(", ")}`,
        },
      );
    }
    return parseRootCid(root);
  }

  /** Throws `NOT_FOUND`. */
  sharesNamed(name: string): readonly Share[] {
    const found = this.#deps.shares.get(name);
    if (found.length > 0) return found;
    throw new CoterieError("NOT_FOUND", `there is no share named ${JSON.stringify(name)}`, {
      hint: "list all shares with: coterie share ls",
    });
  }

  /** `others` has all shares of this name. */
  #viewOf(share: Share, others: readonly Share[], present: ReadonlySet<PeerId>): ShareView {
    const { blocks, shares } = this.#deps;
    const holders = [...shares.holders(share.root)];
    return {
      ...share,
      holders,
      copies: holders.filter((peer) => present.has(peer)).length,
      isHere: blocks.root(parseRootCid(share.root))?.complete === true,
      isContested: others.some(({ name, root }) => name === share.name && root !== share.root),
    };
  }

  /** Corrects a view if this node's copy has lost blocks, or cannot be read. */
  async #withDamage<View extends ShareView | EarlierVersion>(view: View): Promise<View> {
    const { blocks, candidates, held, local } = this.#deps;
    const cid = parseRootCid(view.root);
    const isDamaged = view.isHere
      ? !(await local.isWhole(cid).catch(() => false))
      : held.has(view.root) && isRetained(blocks.root(cid));
    if (!isDamaged) return view;
    const copies = Math.max(0, view.copies - Number(view.holders.includes(candidates.self)));
    return { ...view, copies, isHere: false, isDamaged };
  }

  /** Throws `CORRUPT` if a new version reuses damaged blocks, since this node is about to drop the replaced ones. */
  async #checkCanReplace(cid: CID, replaced: readonly Share[], signal: AbortSignal): Promise<void> {
    const { blocks, local } = this.#deps;
    for (const earlier of replaced.map(({ root }) => parseRootCid(root))) {
      if (earlier.equals(cid) || !isRetained(blocks.root(earlier))) continue;
      if (!(await local.canReplace(cid, earlier, signal))) throw damagedCopyError(cid);
    }
  }

  async #addShare(
    options: AddOptions,
    signal: AbortSignal,
    build: (writer: BlockWriter) => Promise<AddedNode>,
  ): Promise<Share> {
    const { blocks, hasher, shares, protection, candidates } = this.#deps;
    if (options.name !== undefined) checkShareName(options.name);
    return this.#session(async () => {
      const writer = new BlockWriter(blocks, hasher);
      const { cid, kind, ...built } = await build(writer);
      await writer.end();
      const bytes = await this.#offline.sizeOf(cid, signal).catch(async (error: unknown) => {
        if (!isUnavailable(error)) throw error;
        // A block was here already, and is damaged. The next attempt writes it, and its damaged neighbours.
        await blocks.verifySuspects(signal);
        throw damagedCopyError(cid);
      });
      const root = cid.toString();
      const name = normalizeName(options.name ?? (built.name || root.slice(-12)));
      checkShareName(name);
      const existing = shares.get(name);
      const check = (replaced: readonly Share[]): void =>
        protection.checkReplacement(replaced, { ...options, root });
      check(existing);
      await this.#checkCanReplace(cid, existing, signal);
      const { copiesMin, copiesMax } = options.copies ?? existing[0] ?? defaultCopies;
      const privacy = built.hasPrivateFiles && { hasPrivateFiles: true };
      const record: ShareRecord = { root, kind, bytes, copiesMin, copiesMax, ...privacy };
      await blocks.retain(cid, "shared", { whole: true, bytes });
      // A member that saw the share without its copy would fetch one that nobody needs.
      await shares.setHeld(root, true);
      await shares.put(name, record, check, signal);
      protection.setKnown(name, root);
      await this.#cleanup.release(name, existing);
      this.#deps.announcer.onShared(cid);
      return { ...record, name, owner: candidates.self };
    });
  }

  /** True if this node has a copy or is about to fetch one, which must not be downloaded twice, or if the DAG is small. */
  #needsBlockStore(root: CID, bytes = Infinity): boolean {
    const { blocks, catalog } = this.#deps;
    if (isLeaf(root) || bytes < fileLimits.directGetBytesMin) return true;
    const row = blocks.root(root);
    if (row !== undefined && (row.complete || !isOnlyCached(row))) return true;
    const cid = root.toString();
    const isFollowed = ({ name, follows }: PinView): boolean =>
      follows && name !== null && this.#deps.shares.get(name).some((share) => share.root === cid);
    return this.#online.isCompleting(root) || catalog.isWanted(cid) || this.pins().some(isFollowed);
  }

  async #getStored(
    root: CID,
    bytes: number | undefined,
    path: string,
    options: ExtractOptions,
  ): Promise<void> {
    const failed = new AbortController();
    const signal = AbortSignal.any([options.signal, failed.signal]);
    const { read, whole } = this.#online.openEarly(root, { signal, bytes });
    try {
      await getThroughStore(this.#deps, { read, root }, path, { ...options, whole });
    } finally {
      failed.abort();
      await Promise.allSettled([whole]);
    }
  }

  /** Concurrent shares of a name are fetched by their CIDs, so those are looked up too. */
  async #hasPrivateFiles(nameOrCid: string, root: string): Promise<boolean> {
    const { clock, shares } = this.#deps;
    const breathe = createYielder(clock);
    for (const page of isCid(nameOrCid) ? shares.pages() : [shares.get(nameOrCid)]) {
      if (page.some((share) => share.root === root && share.hasPrivateFiles)) return true;
      await breathe();
    }
    return false;
  }

  async #open(
    nameOrCid: string,
    signal: AbortSignal,
    progress?: ProgressCount,
    reason: "cached" | "pinned" = "cached",
  ): Promise<{ root: CID; read: ReadBlock }> {
    const root = this.resolve(nameOrCid);
    const bytes = this.#sizeOf(nameOrCid);
    const onFetched = (fetched: number): void => {
      if (progress !== undefined) progress.bytes = fetched;
    };
    try {
      return { root, read: await this.#online.open(root, { signal, reason, bytes, onFetched }) };
    } catch (error) {
      throw withEarlierVersion(this.#deps, nameOrCid, error);
    }
  }

  /** In bytes; undefined for a CID. */
  #sizeOf(nameOrCid: string): number | undefined {
    return isCid(nameOrCid) ? undefined : this.#deps.shares.get(nameOrCid)[0]?.bytes;
  }

  /** Protects the blocks that `work` writes from garbage collection. */
  async #session<T>(work: () => Promise<T>): Promise<T> {
    using _ = this.#deps.blocks.session();
    return await work();
  }

  #progress<T>(
    signal: AbortSignal,
    work: (progress: ProgressCount, signal: AbortSignal) => Promise<T>,
  ): AsyncGenerator<FilesProgress<T>, void> {
    return reportProgress(this.#deps.clock, signal, work);
  }
}
