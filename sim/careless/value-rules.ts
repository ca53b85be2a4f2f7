/** The rules of rules.ts for plain keys, multi-value keys and records, where a write is also the erasure of what it replaces. */
import {
  type Diary,
  isRefused,
  isReplace,
  knew,
  type Step,
  type Undo,
  type Written,
} from "./diary.ts";
import { describe, type Look, type Part, shows } from "./looks.ts";
import { type Agreement, changeOf, type Rules, type Violation } from "./rules.ts";

const removedBy = ({ before, after }: Step): Part[] =>
  before.parts.filter((part) => !shows(after, part));

const textsAt = ({ parts }: Look, place: string): string =>
  [...new Set(parts.flatMap((part) => (part.place === place ? part.text : [])))].toSorted().join();

export class ValueRules implements Rules {
  readonly #diary: Diary;
  readonly #isRegister: boolean;

  constructor(diary: Diary) {
    this.#diary = diary;
    this.#isRegister = diary.key.type === "register";
  }

  *afterUndo(undo: Undo): Generator<Violation> {
    if (undo.replace) return;
    if (undo.to === undefined && this.#revertsUndo(undo)) yield ["undo reverted", changeOf(undo)];
    if (removedBy(undo).some((part) => this.#isProtected(part, undo)))
      yield ["undo harmed", changeOf(undo)];
    const erasure = this.#plainlyUndone(undo);
    if (erasure === undefined) return;
    if (isRefused(undo)) yield ["refused needlessly", `the hint is: ${undo.hint}`];
    else if (!removedBy(erasure).every((part) => shows(undo.after, part)))
      yield ["not restored", `${describe(undo.after.parts)} lacks ${describe(removedBy(erasure))}`];
  }

  *afterAgreement({ look }: Agreement): Generator<Violation> {
    for (const write of this.#diary.all("write")) {
      if (shows(look, write) || this.#diary.steps.some((step) => this.#mayErase(step, write)))
        continue;
      const detail = `${describe(look.parts)} lacks ${describe([write])} of n${write.node}`;
      yield ["undo harmed unseen", detail];
    }
  }

  #revertsUndo(undo: Undo): boolean {
    const [latest] = undo.before.history;
    if (this.#isRegister) {
      const maker = this.#maker(({ history }) => history[0]?.stamp === latest?.stamp, undo);
      return maker?.kind === "undo" && undo.action !== "none";
    }
    // Unseen work may happen to equal what an undo has replaced.
    if (latest?.unseen) return false;
    return removedBy(undo).some((part) => {
      const maker = this.#makerOf(part, undo);
      if (maker?.kind !== "undo") return false;
      return textsAt(undo.after, part.place) === textsAt(maker.before, part.place);
    });
  }

  /** The overwriting value has the stamp of its erasure. In a plain key, it follows the version that `to` names. */
  #isProtected(part: Part, undo: Undo): boolean {
    const { to, before, node } = undo;
    const maker = this.#makerOf(part, undo);
    if (maker?.kind !== "write") return false;
    if (!this.#isRegister) return part.stamp! > (to ?? before.history[0]?.stamp ?? "");
    if (to === undefined || maker.node === node) return false;
    return before.history.some(({ stamp }) => to < stamp && stamp < part.stamp!);
  }

  /** Returns the latest write or erasure, if all laptops had what it erased, and every undo since has aimed at it. */
  #plainlyUndone(undo: Undo): Step | undefined {
    const diary = this.#diary;
    const erasure = diary.steps.findLast(({ kind }) => kind !== "undo");
    if (!erasure || !diary.beganInAgreement(erasure) || removedBy(erasure).length === 0) return;
    const aimsAtIt = (step: Step): boolean =>
      step.kind === "undo" &&
      knew(step, erasure) &&
      [undefined, diary.targetOf(erasure)].includes(step.to);
    // A plain key's bare undo gives up if its history may have a gap.
    if (this.#isRegister && undo.to === undefined && undo.action === "missing") return;
    return diary.after(erasure).every(aimsAtIt) ? erasure : undefined;
  }

  /** True if a step excuses the absence of a write. `afterUndo` has already judged what an undo took from its own laptop. */
  #mayErase(step: Step, write: Written): boolean {
    if (step === write || knew(write, step)) return false;
    const isLater = this.#diary.after(write).includes(step);
    if (step.kind !== "undo") {
      if (this.#diary.key.type === "multi") return isLater && shows(step.before, write);
      return (step.place ?? write.place) === write.place;
    }
    if (isReplace(step)) return true;
    if (isLater && shows(step.before, write) && !shows(step.after, write)) return true;
    // A member's own undo may replace its write, and an equal value takes nothing away.
    return this.#isRegister && (step.node === write.node || shows(step.after, write));
  }

  #makerOf({ place, text, stamp }: Part, until: Step): Step | undefined {
    const isIt = (part: Part): boolean =>
      part.place === place && part.text === text && part.stamp === stamp;
    return this.#maker(({ parts }) => parts.some(isIt), until);
  }

  #maker(has: (look: Look) => boolean, until: Step): Step | undefined {
    return this.#diary.before(until).find(({ before, after }) => has(after) && !has(before));
  }
}
