/**
 * Reveals that a voter's store was overwritten with an older copy. The voter counts its writes in the store, and after each flush also
 * in the name of a *mark* outside it. A restore either leaves the mark, which is then ahead of the store, or replaces it by another one.
 * A crash can only leave the mark behind the store. See "Restored and remounted voters" in docs/internals/coordination.md.
 */

export type Mark = {
  readonly count: number;
  /** Differs in a copy, and survives renames, remounts and `chmod`. It is missing if the system reports no birth times. */
  readonly birth?: string;
  /** The change time, which stands in for a missing `birth`. */
  readonly changed: string;
};

/** The marks of this node, by the ids of its voters. */
export type Marks = {
  /** Returns the mark with the highest count. */
  find(voter: string): Mark | undefined;
  /** Durably creates a mark with the count 0. This and `rename` log a failure and return undefined, since a voter can do without. */
  create(voter: string): Mark | undefined;
  rename(voter: string, from: number, to: number): Mark | undefined;
};

/** What the store keeps: the count of its last write, and the mark as it was then. */
export type MarkRow = { readonly count: number; readonly mark: Mark | undefined };

/** Each start skips the counts of writes that a power cut may have undone, since a copy may still have them. */
const countsSkipped = 1_000_000;

export class VoteMark {
  /** True if the store is older than it once was, or a copy. */
  readonly isRestored: boolean;
  readonly #marks: Marks;
  readonly #voter: string;
  #count: number;
  #mark: Mark | undefined;

  constructor(marks: Marks, voter: string, saved: MarkRow = { count: 0, mark: undefined }) {
    this.#marks = marks;
    this.#voter = voter;
    this.#count = saved.count + countsSkipped;
    this.#mark = marks.find(voter);
    const isAhead = this.#mark !== undefined && this.#mark.count > saved.count;
    const isReplaced = saved.mark !== undefined && !mayBeSame(saved.mark, this.#mark);
    this.isRestored = isAhead || isReplaced;
  }

  /** Returns the row to save with the next write. */
  nextRow(): MarkRow {
    this.#mark ??= this.#marks.create(this.#voter);
    return { count: ++this.#count, mark: this.#mark };
  }

  /** Call it when the row is on the disk. Returns true if another row is needed to recognize the renamed mark. */
  advanceTo({ count }: MarkRow): boolean {
    const before = this.#mark;
    if (before === undefined || count <= before.count) return false;
    this.#mark = this.#marks.rename(this.#voter, before.count, count) ?? before;
    return before.birth === undefined || before.birth !== this.#mark.birth;
  }
}

function mayBeSame(saved: Mark, found: Mark | undefined): boolean {
  if (found === undefined) return false;
  if (saved.birth !== undefined && found.birth !== undefined) return saved.birth === found.birth;
  // A rename sets the change time, and a crash may have lost either the rename or the row.
  return saved.count !== found.count || saved.changed === found.changed;
}
