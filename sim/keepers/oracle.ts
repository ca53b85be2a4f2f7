/** Checks the invariants of docs/internals/keepers.md; the numbers in its messages are theirs. */
import { bytesKey } from "../../src/core/codec.ts";
import { publicKeyOf } from "../../src/core/ids.ts";
import { absent, hashOf, hasSameBytes } from "../../src/features/files/folders/model/content.ts";
import { blockRefBytes } from "../../src/features/files/keepers/format/records.ts";
import { Batch, type Item } from "../../src/features/files/keepers/holder/items.ts";
import type { ScopeCopy } from "../../src/private-namespaces/scope-copy.ts";
import { vouchingOf } from "../../src/state/deletions/version-vector.ts";
import { halfMs } from "../../src/state/hybrid-clock.ts";
import { supersedesEntry, type VersionedEntry } from "../../src/state/merge.ts";
import { decodeEntry } from "../../src/state/format/entry.ts";
import { readHorizon } from "../../src/state/storage/deletions.ts";
import { tokensOf } from "../folders/ledger.ts";
import { chunkBytes } from "../folders/machine.ts";
import { treeOf } from "../folders/user.ts";
import { type Member, sizes } from "./member.ts";
import { isOrReplaces, keyOf, Witness } from "./witness.ts";

/** What a laptop had when it began a `sync`. */
export type Claim = { readonly items: readonly Item[]; readonly tokens: readonly string[] };

export const liveItems = ({ state }: ScopeCopy): Item[] =>
  state.batchRecordsAfter(0, Infinity).flatMap(({ bundle }) => new Batch(bundle).items());

/** Every name, key and value has this word, and every file has tokens. */
const markers = /secret|(?:t\d{4}\n){2}/;
/** What sealing and listing add to a block. The simulator's blocks are so small that this counts. */
const blockOverheadBytes = 28;

export class Oracle {
  /** The keepers that have been short of room. */
  readonly mayCut = new Set<Member>();
  /** As the owner has set it for all keepers. */
  historyMs = 0;
  /** Returns the tokens of which one must be current if this one was, or undefined if a user has given the file up. */
  heirsOf: (token: string) => readonly string[] | undefined = () => undefined;
  readonly #confirmedTokens = new Map<Member, Set<string>>();
  readonly #report: (violation: string) => void;
  readonly #scope: () => string;
  /** All entries that any copy has had, by hash. */
  readonly #entries = new Map<string, VersionedEntry>();
  readonly #confirmed = new Map<Member, Map<string, Item>>();
  /** The confirmed contents that a log has had. One that was replaced during a `sync` may never get there. */
  readonly #sealed = new Set<string>();
  readonly #hashes = new Set<string>();
  /** The latest horizon that any copy has had. */
  #horizon = 0n;

  constructor(scope: () => string, report: (violation: string) => void) {
    this.#scope = scope;
    this.#report = report;
  }

  watch(copy: ScopeCopy): void {
    for (const item of liveItems(copy)) this.#entries.set(bytesKey(item.hash), item);
    copy.onChange((keys) => {
      for (const { hash, writer, stamp, encoded } of keys.flatMap((key) => [
        ...copy.state.live(key),
      ]))
        this.#entries.set(bytesKey(hash), { hash, writer, stamp, entry: decodeEntry(encoded) });
      if (keys.some(({ key }) => key.includes("forged")))
        this.#report("4: a holder took a forged entry");
    });
  }

  onContent(data: string): void {
    this.#hashes.add(hashOf(data.slice(0, chunkBytes)));
  }

  /** Call it with all that a keeper receives. */
  checkOpaque(bytes: Uint8Array): void {
    const buffer = Buffer.from(bytes);
    const [text, hex] = [buffer.toString("latin1"), buffer.toString("hex")];
    const hasHash = this.#hashes.values().some((hash) => hex.includes(hash) || text.includes(hash));
    if (hasHash || markers.test(text)) this.#report("1: plaintext has reached a keeper");
  }

  checkRecipients(
    writer: Member,
    members: readonly Member[],
    publicKeys: readonly Uint8Array[],
  ): void {
    const names = new Set(publicKeys.map(bytesKey));
    for (const { name, peer, role } of members.filter((each) =>
      names.has(bytesKey(publicKeyOf(each.peer))),
    )) {
      if (role === "keeper" || writer.policy!.accessOf(peer) === "none")
        this.#report(`1: ${writer.name} has sealed to ${name}, which has no access`);
    }
  }

  claimOf(laptop: Member): Claim {
    const isOnDisk = ({ entry, file }: Item): boolean =>
      file === undefined ||
      hasSameBytes(file, laptop.folder?.parts.index.base(entry.key)?.content ?? absent);
    const items = liveItems(laptop.held!.current).filter(isOnDisk);
    const files = Object.entries(treeOf(laptop)).filter(
      ([path]) => laptop.folder?.engine.isIgnored(path) !== true,
    );
    return { items, tokens: [...new Set(files.flatMap(([, data]) => tokensOf(data)))] };
  }

  /** Call it at the moment when `sync` succeeds with an honest keeper. */
  confirm(keeper: Member, { items, tokens }: Claim, isWanted: (token: string) => boolean): void {
    const confirmed = this.#confirmed.get(keeper) ?? new Map<string, Item>();
    for (const item of items) confirmed.set(bytesKey(item.hash), item);
    this.#confirmed.set(keeper, confirmed);
    const witness = this.checkLog(keeper);
    for (const item of witness.live) confirmed.set(bytesKey(item.hash), item);
    const sealed = new Set(
      witness.items.flatMap(({ file }) => tokensOf((file && witness.contentOf(file)) ?? "")),
    );
    const current = this.#currentTokens(witness);
    this.#confirmedTokens.set(keeper, current.union(this.#confirmedTokens.get(keeper) ?? current));
    for (const token of tokens)
      if (isWanted(token) && !sealed.has(token))
        this.#report(`5: sync succeeded, and ${keeper.name} lacks ${token}`);
  }

  /** A manager has discarded the keeper's copy. */
  forget(keeper: Member): void {
    this.#confirmed.delete(keeper);
    this.#confirmedTokens.delete(keeper);
    for (const each of this.#sealed)
      if (each.startsWith(`${keeper.name} `)) this.#sealed.delete(each);
  }

  /** Call it after each change on an honest keeper's disk. */
  checkLog(keeper: Member): Witness {
    const witness = this.witnessOf(keeper);
    const report = (what: string): void => this.#report(`2: the log on ${keeper.name} ${what}`);
    for (const defect of witness.defects) report(`is damaged: ${defect}`);
    for (const { entry, file } of witness.live)
      if (file && witness.contentOf(file) === undefined)
        report(`has ${entry.key} without its blocks`);
    for (const item of this.#confirmed.get(keeper)?.values() ?? [])
      if (!this.#isCovered(witness.items, item)) report(`has lost the confirmed ${keyOf(item)}`);
    const current = this.#currentTokens(witness);
    for (const token of this.#confirmedTokens.get(keeper) ?? [])
      if (this.heirsOf(token)?.some((each) => current.has(each)) === false)
        report(`has no current version of the file that had ${token}`);
    this.#checkHistory(keeper, witness);
    const vector = witness.vectors.findLast(({ spans }) => spans.length > 0);
    const vouches = vouchingOf(witness.vectors.flatMap(({ spans }) => spans));
    const before = witness.items.slice(0, vector?.items);
    for (const known of this.#entries.values()) {
      // A redaction is dated back into spans that were complete. It has no value of its own, and its original is checked here too.
      if (known.entry.type === "record" && (known.stamp & halfMs) !== 0n) continue;
      if (vouches(known) && !this.#isCovered(before, known))
        this.#report(`3: the log on ${keeper.name} vouches for ${keyOf(known)}, and lacks it`);
    }
    return witness;
  }

  #currentTokens(witness: Witness): Set<string> {
    return new Set(
      witness.live.flatMap(({ file }) => tokensOf((file && witness.contentOf(file)) ?? "")),
    );
  }

  /** Each confirmed version stays for the period, unless the keeper was short of room and says so. */
  #checkHistory(keeper: Member, witness: Witness): void {
    const isCut = (witness.history?.cut.atMs ?? 0) > 0;
    if (isCut && !this.mayCut.has(keeper))
      this.#report(`9: the history on ${keeper.name} is cut without need`);
    const listed = [...witness.items.flatMap(({ version }) => version ?? []), ...witness.past];
    for (const { entry, file, version } of isCut
      ? []
      : (this.#confirmed.get(keeper)?.values() ?? [])) {
      if (file === undefined || keeper.node.wallMs() - version!.atMs >= this.historyMs) continue;
      const isListed = listed.some(({ content }) => hasSameBytes(content, file));
      const wasSealed = this.#sealed.has(`${keeper.name} ${file.hash}`);
      if (isListed && witness.contentOf(file, true) !== undefined)
        this.#sealed.add(`${keeper.name} ${file.hash}`);
      else if (wasSealed)
        this.#report(`9: the history on ${keeper.name} has lost a version of ${entry.key}`);
    }
  }

  witnessOf(keeper: Member): Witness {
    // A power cut can bring back a part of a discarded copy, which the keeper deletes again.
    const discardedAt = keeper.policy?.keeperRemovedAt(keeper.peer) ?? 0;
    const begunAt = [...keeper.disk.files.keys()].map((path) => Number(path.split(/[./]/)[1]));
    const latest = `${this.#scope()}.${Math.max(discardedAt, ...begunAt)}`;
    return new Witness({ scope: this.#scope(), keeper: keeper.peer }, keeper.disk.files, latest);
  }

  /** True if the items have the entry or a successor, or if it was deleted and that deletion may have been collected. */
  #isCovered(items: readonly Item[], wanted: VersionedEntry): boolean {
    if (items.some((item) => isOrReplaces(item, wanted))) return true;
    return this.#entries
      .values()
      .some(
        (each) =>
          each.entry.body === undefined && each.stamp < this.#horizon && isOrReplaces(each, wanted),
      );
  }

  /** Call it before a copy's horizon can reach a keeper. */
  noteHorizon({ store }: ScopeCopy): void {
    const horizon = readHorizon(store);
    if (horizon > this.#horizon) this.#horizon = horizon;
  }

  /** No value may be live that a confirmed deletion has removed. */
  checkStaysDeleted(laptop: Member): void {
    const deletions = [...this.#confirmed.values()]
      .flatMap((some) => [...some.values()])
      .filter(({ isRemoval }) => isRemoval);
    for (const item of liveItems(laptop.held!.current)) {
      if (
        item.entry.body &&
        deletions.some((each) => keyOf(each) === keyOf(item) && supersedesEntry(each, item))
      )
        this.#report(`3: ${keyOf(item)} is back on ${laptop.name}`);
    }
  }

  checkSize(keeper: Member, { state }: ScopeCopy): void {
    const bundles = state.batchRecordsAfter(0, Infinity).map(({ bundle }) => bundle);
    const files = bundles
      .flatMap((bundle) => new Batch(bundle).items())
      .flatMap(({ file }) => file ?? []);
    // The hash lists of such small chunks double the blocks.
    const blocks = files.reduce((sum, { size }) => sum + 2 * Math.ceil(size / chunkBytes) - 1, 0);
    const entryBytes = bundles.reduce((sum, { length }) => sum + length, blocks * blockRefBytes);
    const bound =
      2 * blocks * (chunkBytes + blockOverheadBytes) +
      6 * entryBytes +
      4 * sizes.garbageBytesMin +
      this.#historyBytes(keeper);
    if (keeper.disk.bytes > bound)
      this.#report(`6: ${keeper.name} stores ${keeper.disk.bytes} bytes, more than ${bound}`);
  }

  /** Each earlier version may keep the packs at its two ends, and have a section of its own. */
  #historyBytes(keeper: Member): number {
    const witness = this.witnessOf(keeper);
    const live = new Set(witness.live);
    const replaced = witness.items.flatMap((item) => (live.has(item) ? [] : (item.version ?? [])));
    return (this.historyMs > 0 ? [...replaced, ...witness.past] : []).reduce((sum, { content }) => {
      const blocks = content.kind === "file" ? 2 * Math.ceil(content.size / chunkBytes) : 0;
      return (
        sum + blocks * (chunkBytes + blockOverheadBytes + 4 * blockRefBytes) + 4 * sizes.packBytes
      );
    }, 0);
  }
}
