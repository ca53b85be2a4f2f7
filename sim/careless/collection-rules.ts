/** The rules of rules.ts for logs, counters, sets and documents, where a write adds to the others. It counts acknowledged writes by text. */
import {
  type Diary,
  isRefused,
  isReplace,
  knew,
  type Step,
  type Undo,
  type Written,
} from "./diary.ts";
import { describe, type Look, type Part, textsOf, without } from "./looks.ts";
import { type Agreement, changeOf, type Rules, type Violation } from "./rules.ts";

const identityOf = ({ text, author, writtenAt }: Part): string =>
  `${text} by ${author} at ${writtenAt}`;

export class CollectionRules implements Rules {
  readonly #diary: Diary;

  constructor(diary: Diary) {
    this.#diary = diary;
  }

  *afterUndo(undo: Undo): Generator<Violation> {
    yield* this.#checkOnce(undo.after);
    if (this.#diary.steps.some(isReplace)) return;
    if (this.#lacking(undo.after, undo.before.parts).length > 0) {
      const last = this.#diary
        .before(undo)
        .findLast(
          (step) => knew(undo, step) && describe(step.before.parts) !== describe(step.after.parts),
        );
      const isRevert = undo.to === undefined && last?.kind === "undo";
      yield [isRevert ? "undo reverted" : "undo harmed", changeOf(undo)];
    }
    yield* this.#require("not restored", undo.after, this.#promisedBy(undo));
    if (isRefused(undo) && !this.#mayRefuse(undo))
      yield ["refused needlessly", `the hint is: ${undo.hint}`];
  }

  *afterAgreement({ stage, look }: Agreement): Generator<Violation> {
    yield* this.#checkOnce(look);
    const diary = this.#diary;
    if (diary.steps.some(isReplace)) return;
    const [writes, erasures] = [diary.all("write"), diary.all("erase")];
    const later = writes.filter((write) =>
      erasures.every((each) => knew(write, each) || (each.place ?? write.place) !== write.place),
    );
    yield* this.#require("undo harmed unseen", look, later);
    const restored = diary.all("undo").flatMap((undo) => this.#promisedBy(undo));
    yield* this.#require("not restored", look, [...new Set([...later, ...restored])]);
    if (stage === "exhausted") yield* this.#require("not restored", look, writes);
    if (stage === "advised" && erasures.length === 1) {
      const unseen = writes.filter((write) => diary.after(erasures[0]!).includes(write));
      yield* this.#require("erased unseen, and no notice brings it back", look, unseen);
    }
  }

  /** After the undo of a key's only erasure, a laptop shows its own writes and all that it had when the key was erased. */
  #promisedBy(undo: Undo): Written[] {
    const diary = this.#diary;
    const [erasure, second] = diary.all("erase");
    if (!erasure || second || !knew(undo, erasure) || isRefused(undo)) return [];
    if (undo.to !== undefined && undo.to !== diary.targetOf(erasure)) return [];
    const had = (write: Step): boolean =>
      write.node === undo.node ? knew(undo, write) : erasure.known[undo.node]!.has(write);
    return diary.all("write").filter(had);
  }

  /** A refusal needs a write or erasure that came later, or that one of the two laptops lacked. */
  #mayRefuse(undo: Undo): boolean {
    const [erasure] = this.#diary.all("erase");
    if (erasure === undefined) return false;
    const isShared = (step: Step): boolean =>
      knew(erasure, step) && erasure.known[undo.node]!.has(step);
    return !this.#diary.steps.every(
      (step) => step === erasure || step.kind === "undo" || isShared(step),
    );
  }

  *#checkOnce({ parts }: Look): Generator<Violation> {
    const diary = this.#diary;
    const writes = diary.all("write");
    const written = textsOf(writes);
    const unknown = textsOf(parts).filter((text) => !written.includes(text));
    if (unknown.length > 0) return yield ["made up", `${unknown.join(" ")} in ${describe(parts)}`];
    const extra = without(textsOf(parts), without(written, this.#cutForGood()));
    if (extra.length > 0 && !this.#mayDouble()) {
      const rule =
        diary.all("erase").length > 1 ? "restored twice, by two erasures" : "restored twice";
      yield [rule, `${extra.join(" ")} too many in ${describe(parts)}`];
    }
    if (diary.key.type !== "log") return;
    const originals = writes.flatMap(({ before, after }) =>
      without(after.parts.map(identityOf), before.parts.map(identityOf)),
    );
    const [stranger] = parts.map(identityOf).filter((each) => !originals.includes(each));
    if (stranger !== undefined) yield ["restored as new", stranger];
    const [twin] = without(parts.map(identityOf), originals);
    if (twin !== undefined && stranger === undefined) yield ["restored twice", twin];
    if (parts.some((part, at) => at > 0 && part.writtenAt! < parts[at - 1]!.writtenAt!))
      yield ["out of order", parts.map(identityOf).join(", ")];
  }

  /** Two users may have cut the same line, and the undo of an earlier one of several erasures may bring a line back. */
  #cutForGood(): string[] {
    const diary = this.#diary;
    if (diary.steps.some(isReplace)) return [];
    const [first, second] = diary.all("erase");
    const isFinal = (cut: Step): boolean => !second || diary.before(first!).includes(cut);
    return textsOf(diary.all("cut").filter((cut) => diary.isInTurn(cut) && isFinal(cut)));
  }

  /** After `--replace` on a document, undos that do not know of each other may double its lines. */
  #mayDouble(): boolean {
    const diary = this.#diary;
    const undos = diary.all("undo");
    const first = undos.findIndex(isReplace);
    if (diary.key.type !== "doc" || first < 0) return false;
    return undos.slice(first).some((undo) => !diary.isInTurn(undo));
  }

  *#require(rule: string, look: Look, owed: readonly Part[]): Generator<Violation> {
    const lacking = this.#lacking(look, owed);
    if (lacking.length > 0) yield [rule, `${describe(look.parts)} lacks ${lacking.join(" ")}`];
  }

  /** Equal lines cannot be told apart, so each cut excuses one line with its text. */
  #lacking({ parts }: Look, owed: readonly Part[]): string[] {
    const wanted = this.#diary.key.type === "set" ? [...new Set(textsOf(owed))] : textsOf(owed);
    return without(wanted, textsOf([...parts, ...this.#diary.all("cut")]));
  }
}
