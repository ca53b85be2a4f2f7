import type { Mark, Marks } from "../../../../src/features/data/council/voting/vote-mark.ts";

/** The marks of one machine. Only their creation is durable. */
export class MemoryMarks implements Marks {
  /** Each voter's mark before and after its last rename. */
  #histories = new Map<string, readonly Mark[]>();
  readonly #hasBirthTimes: boolean;
  #time = 0;

  constructor(hasBirthTimes = true) {
    this.#hasBirthTimes = hasBirthTimes;
  }

  find(voter: string): Mark | undefined {
    return this.#histories.get(voter)?.at(-1);
  }

  create(voter: string): Mark {
    const changed = `${++this.#time}`;
    const mark = { count: 0, changed, ...(this.#hasBirthTimes && { birth: changed }) };
    this.#histories.set(voter, [mark]);
    return mark;
  }

  rename(voter: string, _from: number, count: number): Mark {
    const before = this.find(voter)!;
    const mark = { ...before, count, changed: `${++this.#time}` };
    this.#histories.set(voter, [before, mark]);
    return mark;
  }

  /** Returns a function that rolls the marks back, as a disk snapshot does. */
  snapshot(): () => void {
    const saved = new Map(this.#histories);
    return () => void (this.#histories = new Map(saved));
  }

  loseLastRenames(): void {
    for (const [voter, marks] of this.#histories) this.#histories.set(voter, marks.slice(0, 1));
  }
}
