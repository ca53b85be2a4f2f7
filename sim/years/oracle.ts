/**
 * Follows one disk through its life, and never forgets a deletion. It does not know how horizons or version vectors come about.
 *
 *  - `erased`: a value leaves the disk, although no write that could have reached it deleted or replaced the value.
 *  - `resurrected`: a value is on the disk, although this disk, or one that it is in sync with, has held its deletion.
 *  - `vouches falsely`: the store claims to have taken in a value, which is neither on the disk nor replaced by such a write.
 */
import { equals } from "uint8arrays/equals";
import { eachChangeAfter } from "../../src/state/change-feed.ts";
import { decodeEntry, mergeClasses } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";
import { subjectName, type Written } from "../machine/recorded-state.ts";
import { beats } from "../checks/reference-order.ts";

/** Entries by their hashes. */
export type Entries = ReadonlyMap<string, Written>;

/** What the oracle knows about a disk. It travels with copies of the disk. */
export type DiskPast = {
  /** The writes of users that this disk has had, or could have learned of from the disks that it met. */
  readonly heard: Entries;
  /** The deletions that this disk has held. */
  readonly deletions: Entries;
};

/** What the oracles of all disks share. */
export type AllWrites = {
  /** What users wrote, as opposed to the deletions that nodes signed again. */
  readonly ofUsers: Map<string, Written>;
  /** For each write that was signed again with a corrected timestamp, its first hash. */
  readonly originals: Map<string, string>;
};

const isValue = ({ entry }: Written): boolean => entry.body !== undefined;

export class DiskOracle {
  readonly #name: string;
  readonly #report: (violation: string) => void;
  #heard = new Map<string, Written>();
  #deletions = new Map<string, Written>();
  /** The live entries, by key. */
  readonly #held = new Map<string, readonly Written[]>();
  /** Values that have left the disk since the last `checkVanished`. */
  #vanished: Written[] = [];
  /** The values whose absence from the disk `checkVouching` has explained. */
  readonly #replaced = new Set<string>();
  #isMoving = false;
  readonly #all: AllWrites;
  /** The keys that the user is writing. Any other deletion by this node is one that it thought up itself. */
  readonly userKeys = new Set<string>();
  /** Called with each value that left the disk while nothing on the disk replaced it. */
  onDropped: (value: Written) => void = () => {};
  /** Returns true if a documented limit lets the value return, although the disk has held these deletions of its key. */
  mayReturn: (value: Written, deletions: readonly Written[]) => boolean = () => false;

  constructor(name: string, report: (violation: string) => void, all: AllWrites) {
    this.#all = all;
    this.#name = name;
    this.#report = report;
  }

  get past(): DiskPast {
    return { heard: new Map(this.#heard), deletions: new Map(this.#deletions) };
  }

  get live(): Written[] {
    return [...this.#held.values()].flat();
  }

  /** Call this when the disk was replaced. What the earlier disk had is lost, through no fault of the node. */
  replaceDisk({ heard, deletions }: DiskPast): void {
    this.#heard = new Map(heard);
    this.#deletions = new Map(deletions);
    this.#held.clear();
    this.#replaced.clear();
  }

  /** Call this at each start. It also reads the keys that are gone from the disk. */
  watch(state: State): void {
    const keys = [...this.live, ...eachChangeAfter(state, 0n)];
    const { unshared } = state.author;
    const move = unshared.move.bind(unshared);
    unshared.move = (correction) => {
      state.author.closeBatch();
      this.#isMoving = true;
      const moves = move(correction);
      this.#isMoving = false;
      // These deletions never left the node, and are earlier now or were superseded already.
      for (const [hash, { stamp, writer }] of this.#deletions) {
        const isOwn = writer.toHex().startsWith(state.author.writer.subarray(0, 32).toHex());
        if (isOwn && moves.some(({ after }) => stamp > after)) this.#deletions.delete(hash);
      }
      this.#noteDeletions(this.live);
      return moves;
    };
    this.onChange(
      state,
      keys.map((one) => ("subject" in one ? one.subject : one.keyRef)),
    );
  }

  onChange(state: State, keys: readonly KeyRef[]): void {
    for (const [name, subject] of new Map(keys.map((key) => [subjectName(key), key]))) {
      const before = this.#held.get(name) ?? [];
      const now = Array.from(state.live(subject), ({ encoded, writer, stamp, hash }): Written => {
        return { subject, entry: decodeEntry(encoded), writer, stamp, hash: hash.toHex() };
      });
      this.#held.set(name, now);
      const [had, has] = [before, now].map((all) => new Set(all.map(({ hash }) => hash)));
      const added = now.filter(({ hash }) => !had!.has(hash));
      for (const entry of added.filter((each) => this.#isUsers(each))) {
        this.#heard.set(entry.hash, entry);
        this.#all.ofUsers.set(entry.hash, entry);
      }
      if (this.#isMoving) {
        this.#noteMoved(before, added);
        continue;
      }
      this.checkDeleted(added, this);
      this.#noteDeletions(added);
      for (const old of before.filter(isValue)) {
        if (has!.has(old.hash)) continue;
        this.#vanished.push(old);
        if (!now.some((entry) => beats(entry, old))) this.onDropped(old);
      }
    }
  }

  #noteMoved(before: readonly Written[], added: readonly Written[]): void {
    for (const now of added.filter(isValue)) {
      const old = before.findLast(({ entry }) => entry.body && equals(entry.body, now.entry.body!));
      if (old !== undefined) this.#all.originals.set(now.hash, this.#originalOf(old));
    }
  }

  #originalOf({ hash }: Written): string {
    return this.#all.originals.get(hash) ?? hash;
  }

  /** A backup can hold a write as it was before its timestamp was corrected. The write then lives on in its other form. */
  #replaces(write: Written, value: Written): boolean {
    const isSameWrite = this.#originalOf(write) === this.#originalOf(value);
    return beats(write, value) || (isSameWrite && write.stamp < value.stamp);
  }

  #noteDeletions(entries: readonly Written[]): void {
    for (const entry of entries) if (!isValue(entry)) this.#deletions.set(entry.hash, entry);
  }

  #isUsers(written: Written): boolean {
    const { entry, subject } = written;
    const opensEpoch = entry.class !== mergeClasses.lastWriterWins && entry.epoch !== undefined;
    if (isValue(written) || opensEpoch || this.#isMoving) return true;
    return this.#all.ofUsers.has(written.hash) || this.userKeys.has(subjectName(subject));
  }

  /** Reports those of the entries whose deletion the other disk has held. */
  checkDeleted(entries: readonly Written[], other: DiskOracle): void {
    if (entries.length === 0) return;
    const deletions = bySubject(other.#deletions);
    for (const value of entries.filter(isValue)) {
      const name = subjectName(value.subject);
      const ofKey = deletions.get(name) ?? [];
      const undone = ofKey.filter((deletion) => beats(deletion, value));
      if (undone.length === 0) continue;
      if (other.mayReturn(value, ofKey))
        for (const { hash } of undone) other.#deletions.delete(hash);
      else this.#report(`resurrected: ${name} on ${this.#name}; ${other.#name} had its deletion`);
    }
  }

  /** Returns a value for which the store vouches, although it cannot have taken it in. `present` are the disks that are on. */
  checkVouching(
    vouches: (value: Written) => boolean,
    present: readonly DiskOracle[],
  ): Written | undefined {
    const live = new Set(this.live.map(({ hash }) => hash));
    const claimed = [...this.#all.ofUsers.values()].filter((value) => {
      return (
        isValue(value) && !live.has(value.hash) && !this.#replaced.has(value.hash) && vouches(value)
      );
    });
    if (claimed.length === 0) return undefined;
    const writes = bySubject(DiskOracle.#heardBy(present));
    for (const value of claimed) {
      const ofKey = writes.get(subjectName(value.subject)) ?? [];
      if (!ofKey.some((write) => this.#replaces(write, value))) return value;
      this.#replaced.add(value.hash);
    }
    return undefined;
  }

  static #heardBy(disks: readonly DiskOracle[]): Entries {
    return new Map(disks.flatMap((disk) => [...disk.#heard]));
  }

  /** Call this after disks were on at the same time. */
  static meet(disks: readonly DiskOracle[]): void {
    const heard = DiskOracle.#heardBy(disks);
    const writes = bySubject(heard);
    for (const disk of disks) {
      disk.#heard = new Map(heard);
      for (const value of disk.#vanished.splice(0)) {
        const name = subjectName(value.subject);
        if (writes.get(name)?.some((write) => disk.#replaces(write, value)) !== true)
          disk.#report(`erased: ${name} on ${disk.#name}`);
      }
    }
  }
}

function bySubject(entries: Entries): Map<string, Written[]> {
  return Map.groupBy(entries.values(), ({ subject }) => subjectName(subject));
}
