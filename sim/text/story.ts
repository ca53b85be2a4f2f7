/** A text, and the edits that two or three authors make in their copies of it. */
import { documentLimits } from "../../src/features/data/documents/limits.ts";
import type { Prng } from "../engine/prng.ts";
import { possibleEdits } from "./possible.ts";
import { type TextKind, textKinds, Writer } from "./texts.ts";

/** Replaces the atoms `from` to `to` of the base. */
export type Edit = {
  readonly author: number;
  readonly from: number;
  readonly to: number;
  readonly insert: string;
  /** A `routine` edit changes white space, or is one of a series. A `rewrite` replaces records with others. */
  readonly kind: "words" | "records" | "rewrite" | "routine";
};

export function isRoutine({ kind }: Edit): boolean {
  return kind === "routine";
}

/** A new order of some atoms, which begin at `from`. */
export type Reordering = {
  readonly author: number;
  readonly from: number;
  readonly order: number[];
};

export type Activity = (typeof activities)[number];

export type Story = {
  readonly kind: TextKind;
  readonly atoms: readonly string[];
  /** See `Draft.starts`. */
  readonly starts: readonly number[];
  /** For each author. */
  readonly activities: readonly (readonly Activity[])[];
  /** Ascending. One author's edits do not overlap. */
  readonly edits: readonly Edit[];
  readonly reordering: Reordering | undefined;
};

const activities = [
  "typing",
  "pasting",
  "imitating",
  "replacing",
  "correcting",
  "joining",
  "indenting",
  "reflowing",
  "moving",
  "sorting",
  "line ends",
] as const;

/** Several authors can do these, and they are drawn twice as often. */
const repeatable: readonly Activity[] = ["typing", "correcting"];

/**
 * With `isBlind`, no author's merge sees the others' edits. Then nobody edits text that another reorders: that limit is documented.
 * Otherwise there are two authors who do more each, since a third would merge with what the first two did together.
 */
export function drawStory(prng: Prng, isBlind: boolean): Story {
  const draft = new Draft(prng);
  const unused = new Set<Activity>(activities);
  if (prng.chance(0.7)) for (const each of ["moving", "sorting"] as const) unused.delete(each);
  const chosen = Array.from({ length: isBlind ? 2 + prng.below(2) : 2 }, () => {
    const own = prng.some([...unused, ...repeatable], 1 + prng.below(isBlind ? 2 : 3));
    const reorders = own.find((each) => each === "moving" || each === "sorting");
    // Equal changes by two authors count once, which the oracle does not model.
    if (own.includes("joining") || own.includes("reflowing"))
      for (const each of ["joining", "reflowing"] as const) unused.delete(each);
    for (const each of own)
      if (each !== "pasting" && !repeatable.includes(each)) unused.delete(each);
    if (reorders === undefined) return [...new Set(own)];
    for (const each of ["moving", "sorting"] as const) unused.delete(each);
    return [reorders];
  });
  // Joined lines matter only beside the other author's change, which chance alone seldom brings about.
  if (prng.chance(0.1)) chosen.splice(0, Infinity, ["joining"], [prng.pick(["typing", "pasting"])]);
  const edits = chosen.flatMap((own, author) => own.flatMap((each) => draft.perform(author, each)));
  const { kind, atoms, starts, reordering } = draft;
  return {
    kind,
    atoms,
    starts,
    activities: chosen,
    reordering,
    edits: possibleEdits(draft, edits, isBlind),
  };
}

/** An author's copy, or with no author the base. */
export function textOf({ atoms, edits, reordering }: Story, author?: number): string {
  const parts = [...atoms];
  for (const { from, to, insert } of edits.filter((edit) => edit.author === author)) {
    if (from < to) parts.fill("", from, to)[from] = insert;
    else parts[from] = insert + (parts[from] ?? "");
  }
  if (reordering === undefined || reordering.author !== author) return parts.join("");
  return parts
    .map((part, at) => parts[reordering.order[at - reordering.from] ?? at] ?? part)
    .join("");
}

export class Draft {
  readonly kind: TextKind;
  readonly atoms: string[] = [];
  /** The first atom of each record, and then the number of atoms. */
  readonly starts = [0];
  reordering: Reordering | undefined;
  readonly #prng: Prng;
  readonly #writer: Writer;
  /** The record around which all authors type, so that their edits meet. */
  readonly #focus: number;

  constructor(prng: Prng) {
    this.#prng = prng;
    this.kind = prng.pick(textKinds);
    this.#writer = new Writer(prng, this.kind);
    const records = prng.chance(0.001)
      ? Infinity
      : 10 * (prng.chance(0.05) ? 2_000 : 150) ** prng.float();
    // The rest of the limit leaves room for the edits.
    for (let units = 0; this.#records < records && units < 0.7 * documentLimits.docUnitsMax;) {
      const record = this.#writer.record();
      this.starts.push(this.atoms.push(...record));
      units += record.join("").length;
    }
    this.#focus = prng.below(this.#records);
  }

  perform(author: number, activity: Activity): Edit[] {
    const times = (most: number, draw: () => Omit<Edit, "author">): Omit<Edit, "author">[] =>
      Array.from({ length: 1 + this.#prng.below(most) }, draw);
    const actions: Record<Activity, () => Omit<Edit, "author">[]> = {
      typing: () => times(8, () => this.#type()),
      pasting: () => times(2, () => this.#paste()),
      imitating: () => this.#imitate(),
      replacing: () => this.#replace(),
      correcting: () => this.#correct(author),
      joining: () => times(3, () => this.#joinOrSplit()).filter(({ from, to }) => from < to),
      indenting: () => this.#indent(),
      reflowing: () => this.#reflow(),
      moving: () => this.#reorder(author, (records) => this.#move(records)),
      sorting: () => this.#reorder(author, (records) => this.#sort(records)),
      "line ends": () => [],
    };
    return actions[activity]().map((edit) => ({ ...edit, author }));
  }

  get #records(): number {
    return this.starts.length - 1;
  }

  #someRecord(): number {
    const near = this.#focus + this.#prng.pick([0, 0, 0, 0, -1, 1, -2, 2]);
    return this.#prng.chance(0.6) && near >= 0 && near < this.#records
      ? near
      : this.#prng.below(this.#records);
  }

  /** Atoms from one record up to a later one. */
  #span(record: number, count: number): { from: number; to: number } {
    return {
      from: this.starts[record]!,
      to: this.starts[Math.min(record + count, this.#records)]!,
    };
  }

  /** The whole text, or a part of it. */
  #selection(): { from: number; to: number } {
    if (this.#prng.chance(0.5)) return this.#span(0, this.#records);
    return this.#span(this.#prng.below(this.#records - 3), 3 + this.#prng.below(this.#records));
  }

  #type(): Omit<Edit, "author"> {
    const [prng, record] = [this.#prng, this.#someRecord()];
    const line = this.#span(record, 1);
    const words = range(line.from, line.to).filter((at) => isWord(this.atoms[at]!));
    if (words.length === 0 || prng.chance(0.2))
      return { ...this.#span(record, 1 + prng.below(3)), insert: "", kind: "records" };
    const [from, word] = [prng.pick(words), this.#writer.typedWord()];
    const next = words[words.indexOf(from) + 1 + prng.below(3)];
    if (next !== undefined && prng.chance(0.25))
      return { from, to: next, insert: "", kind: "words" };
    if (prng.chance(0.5)) return { from, to: from + 1, insert: word, kind: "words" };
    return { from, to: from, insert: word + this.#writer.space, kind: "words" };
  }

  #paste(): Omit<Edit, "author"> {
    const prng = this.#prng;
    const count = Math.ceil(Math.min(2_000, 4 * this.#records) ** prng.float());
    const insert = Array.from({ length: count }, () => this.#writer.record().join("")).join("");
    const replaced = prng.chance(0.15) ? 1 + prng.below(5) : 0;
    const span = this.#span(this.#someRecord(), replaced);
    return { ...span, insert, kind: replaced > 0 ? "rewrite" : "records" };
  }

  /** Changes a word of a record, and pastes copies of that record beside it, each with another word there. */
  #imitate(): Omit<Edit, "author">[] {
    const prng = this.#prng;
    const line = this.#span(this.#focus, 1);
    const words = range(line.from + 1, line.to).filter((at) => isWord(this.atoms[at]!));
    if (words.length === 0) return [];
    const [from, place] = [prng.pick(words), prng.pick([line.from, line.to])];
    const copy = (): string =>
      this.atoms
        .slice(line.from, line.to)
        .with(from - line.from, this.#writer.typedWord())
        .join("");
    const insert = Array.from({ length: 1 + prng.below(3) }, copy).join("");
    return [
      { from, to: from + 1, insert: this.#writer.typedWord(), kind: "words" },
      { from: place, to: place, insert, kind: "records" },
    ];
  }

  #replace(): Omit<Edit, "author">[] {
    const prng = this.#prng;
    const word = prng.pick(
      this.atoms.filter((atom) => isWord(atom) && atom !== this.#writer.versions[0]),
    );
    const letters = word.match(/\p{L}\p{M}*/gu) ?? [];
    const respelled = [word + this.#writer.typedWord(), letters.toSpliced(-2, 1).join("")];
    const isRespelling = letters.length > 2 && this.#writer.space !== "" && prng.chance(0.4);
    const insert = isRespelling ? prng.pick(respelled) : this.#writer.typedWord();
    return range(0, this.atoms.length)
      .filter((at) => this.atoms[at] === word)
      .map((from) => ({ from, to: from + 1, insert, kind: "routine" }));
  }

  /** Each author makes another version of the text's recurring value, in the places nearest to the focus or everywhere. */
  #correct(author: number): Omit<Edit, "author">[] {
    const { versions } = this.#writer;
    const distance = (at: number): number => Math.abs(at - this.starts[this.#focus]!);
    const places = range(0, this.atoms.length)
      .filter((at) => this.atoms[at] === versions[0])
      .toSorted((a, b) => distance(a) - distance(b))
      .slice(0, this.#prng.pick([1, 1, 2, 3, 4, Infinity]));
    const kind = places.length > 2 ? "routine" : "words";
    return places.map((from) => ({ from, to: from + 1, insert: versions[author + 1]!, kind }));
  }

  /** Joins a line to the one before it, or splits it. The edit is empty if the line allows neither. */
  #joinOrSplit(): Omit<Edit, "author"> {
    const { from, to } = this.#span(this.#someRecord(), 1);
    const gaps = range(Math.max(1, from - 1), to - 1).filter(
      (at) =>
        /^[ \n]$/.test(this.atoms[at]!) &&
        [at - 1, at + 1].every(
          (each) => /\S/.test(this.atoms[each]!) && !this.atoms[each]!.startsWith("- ["),
        ),
    );
    const at = this.#prng.chance(0.6) || gaps.length === 0 ? gaps[0] : this.#prng.pick(gaps);
    if (at === undefined) return { from, to: from, insert: "", kind: "routine" };
    return { from: at, to: at + 1, insert: this.atoms[at] === " " ? "\n" : " ", kind: "routine" };
  }

  /** JSON is printed with a record on each line. */
  #indent(): Omit<Edit, "author">[] {
    const { from, to } = this.#selection();
    const insert = this.kind === "json" ? "\n  " : this.#prng.pick(["  ", "    ", "\t"]);
    return this.starts
      .filter((at) => at >= from && at < to && this.atoms[at] !== "\n")
      .map((at) => ({ from: at, to: at, insert, kind: "routine" }));
  }

  #reflow(): Omit<Edit, "author">[] {
    const [{ atoms }, { from, to }] = [this, this.#selection()];
    const [width, space] = [30 + this.#prng.below(60), this.#writer.space];
    const edits: Omit<Edit, "author">[] = [];
    for (let at = from + 1, column = 0; at < to - 1; at++) {
      const atom = atoms[at]!;
      const isGap =
        (atom === "\n" || atom === " ") &&
        /^(?!- \[)\S/.test(atoms[at - 1]!) &&
        isWord(atoms[at + 1]!);
      const breaks =
        column > width && (isGap || (space === "" && isWord(atom) && isWord(atoms[at - 1]!)));
      const insert = breaks ? "\n" : isGap && atom === "\n" && space !== "" ? space : atom;
      if (insert !== atom)
        edits.push({ from: at, to: isGap ? at + 1 : at, insert, kind: "routine" });
      column = insert === "\n" ? 0 : column + atom.length;
    }
    return edits;
  }

  #reorder(author: number, arrange: (records: number[][]) => number[][]): [] {
    const { from, to } = this.#selection();
    const records = this.starts
      .map((start, at) => range(start, this.starts[at + 1] ?? start))
      .filter(([first = to]) => first >= from && first < to);
    this.reordering = { author, from, order: arrange(records).flat() };
    return [];
  }

  #move(records: number[][]): number[][] {
    const cut = 1 + this.#prng.below(records.length - 1);
    return [...records.slice(cut), ...records.slice(0, cut)];
  }

  /** By a later column, since the first is often in order already. */
  #sort(records: number[][]): number[][] {
    const keyed = records.map((record) => {
      return {
        record,
        key: record
          .map((at) => this.atoms[at]!)
          .toReversed()
          .join(""),
      };
    });
    return keyed
      .toSorted((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
      .map(({ record }) => record);
  }
}

function isWord(atom: string): boolean {
  return /^[\p{L}\p{Extended_Pictographic}\p{RI}]/u.test(atom);
}

export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}
