/**
 * Judges an eventually consistent program after its faults, by the last read of each client. Only what had time to spread is required:
 *
 * - Reads from before the last fault ended do not count.
 * - A *subject* (a key, or an element of a set or log) is left out if it was written after the wait began.
 * - The last reads must fit the model, and agree with each other.
 * - A contradiction fails the run only at the deadline, and only if a third of the wait lies between its writes and its reads.
 *
 * Leaving out a subject that has earlier writes could hide their loss. So a register or counter that never rests passes only at a moment
 * when all last reads fit all writes.
 */
import { plural } from "../../../src/cli/format.ts";
import {
  checkShapes,
  type ModelName,
  problemsIn,
  splitReads,
  warningsIn,
  whyInconclusiveAs,
} from "../../judge/checkers/check.ts";
import { clientsOf } from "../../judge/checkers/clients.ts";
import { exchangesIn } from "../../judge/checkers/exchanges.ts";
import { isAnswer, type Operation } from "../../judge/checkers/history.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import type { Judge, Judgement, Stage } from "./judge.ts";
import { whyUnproven } from "./unproven.ts";

const stopAdvice = "let clients only read once the file in COTERIE_STOP_WRITES exists";
const isRead = ({ name }: Operation): boolean => name === "read";

export class LastReads implements Judge {
  readonly #model: ModelName;
  readonly #stage: Stage;
  /** How many operations had begun at the start of the wait, after a third of it, and after two. */
  readonly #counts: number[] = [];
  #clients = new Map<string, string>();

  constructor(model: ModelName, stage: Stage) {
    this.#model = model;
    this.#stage = stage;
  }

  judge(all: readonly Operation[], nowMs: number): Judgement {
    const { countAtHeal, nodes, withinMs } = this.#stage;
    while (this.#counts.length <= Math.min(2, (3 * nowMs) / withinMs))
      this.#counts.push(all.length);
    checkShapes(all, this.#model);
    this.#clients = clientsOf(all, nodes);
    const [atStart = 0, atThird = 0, atTwoThirds = 0] = this.#counts;
    const result = this.#check(all, countAtHeal, atStart);
    if (nowMs < withinMs) return { result, isSettled: result.ok && this.#hasReadAllKeys(all) };
    if (result.ok || result.inconclusive) return { result, isSettled: true };
    const late = this.#check(all, atTwoThirds, atThird);
    if (!late.inconclusive || this.#unread(all, atTwoThirds).length === 0)
      return { result: late, isSettled: true };
    const reason =
      "a client stopped reading before the writes had time to spread; let clients read until the test ends";
    return { result: inconclusive(`${reason}\n${result.seen}`), isSettled: true };
  }

  readonly #clientOf = ({ process }: Operation): string => this.#clients.get(process)!;

  /** Checks the last reads from index `readsFrom` on. Writes from `writesUntil` on need not have spread. */
  #check(all: readonly Operation[], readsFrom: number, writesUntil: number): CheckResult {
    // An earlier write without an outcome excuses no disagreement, since there is time to read again.
    const settled = all.map((each, at) =>
      at < writesUntil && each.outcome === "unknown" ? { ...each, gaveUpAt: 0 } : each,
    );
    const last = this.#lastReads(all.slice(readsFrom)).values();
    const { considered, earlierReads } = splitReads(settled, last);
    const late = all.slice(writesUntil).filter((each) => !isRead(each) && each.outcome !== "fail");
    if (problemsIn(considered, this.#model, { earlierReads }).length > 0) {
      const subjects = new Set(late.map(this.#subjectOf));
      const problems = problemsIn(this.#without(subjects, considered), this.#model, {
        earlierReads: this.#without(subjects, earlierReads),
      });
      if (problems.length > 0) return { ok: false, seen: problems.join("\n") };
      const early = all.slice(0, writesUntil).filter((each) => !isRead(each));
      if (early.some((each) => subjects.has(this.#subjectOf(each))))
        return inconclusive(
          `clients keep writing, so a lost write looks like one on its way; ${stopAdvice}`,
        );
    }
    const [unread] = this.#unread(all, readsFrom);
    const doubt =
      (unread &&
        `no read of process ${unread} has succeeded since the faults ended; let clients read until the test ends`) ??
      whyInconclusiveAs(considered, this.#model) ??
      whyUnproven(all, this.#model, this.#stage) ??
      (late.length > 0 && this.#model === "register" ? this.#whyIsolated(all) : undefined);
    const warnings = warningsIn(considered, this.#model);
    return {
      ...(doubt === undefined
        ? { ok: true, seen: plural(all.length, "operation") }
        : inconclusive(doubt)),
      ...(warnings.length > 0 && { warnings }),
    };
  }

  #lastReads(operations: readonly Operation[]): Map<string, Operation> {
    return new Map(
      operations
        .filter(isAnswer)
        .map((read) => [JSON.stringify([this.#clientOf(read), read.key]), read]),
    );
  }

  readonly #subjectOf = ({ key, input }: Operation): string =>
    JSON.stringify(this.#model === "set" || this.#model === "log" ? [key, input] : [key]);

  #without(subjects: ReadonlySet<string>, operations: readonly Operation[]): Operation[] {
    return operations.flatMap((each) => {
      if (!isRead(each) || !["set", "log"].includes(this.#model))
        return subjects.has(this.#subjectOf(each)) ? [] : each;
      const isKept = (input: unknown): boolean =>
        !subjects.has(this.#subjectOf({ ...each, input }));
      return { ...each, output: (each.output as unknown[]).filter(isKept) };
    });
  }

  /** Returns the clients that read, and were there after the faults, but have read nothing from this index on. */
  #unread(all: readonly Operation[], from: number): string[] {
    const readers = new Set(all.filter(isAnswer).map(this.#clientOf));
    const present = new Set(all.slice(this.#stage.countAtHeal).map(this.#clientOf));
    const recent = new Set(all.slice(from).filter(isAnswer).map(this.#clientOf));
    return [...readers.intersection(present).difference(recent)];
  }

  /** Only a read of its key reveals a lost write, so the judge waits until each client has reread all its keys. */
  #hasReadAllKeys(all: readonly Operation[]): boolean {
    const since = all.slice(this.#stage.countAtHeal);
    const present = new Set(since.map(this.#clientOf));
    const ofPresent = all.filter((each) => present.has(this.#clientOf(each)));
    return this.#lastReads(since).size === this.#lastReads(ofPresent).size;
  }

  /** Clients that each read their own last write can fit by chance, although one of their nodes is cut off for good. */
  #whyIsolated(all: readonly Operation[]): string | undefined {
    const since = all.slice(this.#stage.countAtHeal);
    const readers = new Set(since.filter(isAnswer).map(this.#clientOf));
    if (this.#stage.nodes < 2 || readers.size < 2) return undefined;
    for (const { reader, writer = "" } of exchangesIn(since, this.#clientOf)) {
      readers.delete(reader);
      readers.delete(writer);
    }
    const [alone] = readers;
    return (
      alone &&
      `process ${alone} has exchanged no value with another since the faults ended; ${stopAdvice}`
    );
  }
}
