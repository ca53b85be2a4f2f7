/** The commands that users have run on one key, with what each user had received by then. The rules judge nothing else. */
import type { Answer, UndoOptions } from "./desk.ts";
import type { Look, Part } from "./looks.ts";
import type { Key } from "./tokens.ts";

/** A `cut` removes one line of a document. An erasure without a `place` is of the whole key. */
export type Command =
  | { readonly kind: "write" | "cut"; readonly text: string; readonly place: string }
  | { readonly kind: "erase"; readonly place: string | undefined }
  | ({ readonly kind: "undo" } & UndoOptions & Answer);

type Context = { readonly node: number; readonly before: Look; readonly after: Look };
/** `known` has the steps that each laptop had certainly received before this one. More may have been under way. */
export type Step = Command & Context & { readonly known: readonly ReadonlySet<Step>[] };
export type StepOf<Kind> = Step & { readonly kind: Kind };
export type Undo = StepOf<"undo">;
export type Written = Step & Part;

export class Diary {
  readonly key: Key;
  readonly steps: Step[] = [];
  #known: readonly ReadonlySet<Step>[];

  constructor(key: Key, laptops: number) {
    this.key = key;
    this.#known = Array.from({ length: laptops }, () => new Set());
  }

  add<Done extends Command & Context>(done: Done): Done & Step {
    const step = { ...done, known: this.#known } as Done & Step;
    this.steps.push(step);
    this.#known = this.#known.with(step.node, new Set([...this.#known[step.node]!, step]));
    return step;
  }

  /** These laptops have equal states now. */
  agreed(laptops: readonly number[]): void {
    const all = new Set(laptops.flatMap((laptop) => [...this.#known[laptop]!]));
    this.#known = this.#known.map((known, laptop) => (laptops.includes(laptop) ? all : known));
  }

  all<Kind extends Step["kind"]>(kind: Kind): StepOf<Kind>[] {
    return this.steps.filter((step): step is StepOf<Kind> => step.kind === kind);
  }

  before(step: Step): Step[] {
    return this.steps.slice(0, this.steps.indexOf(step));
  }

  after(step: Step): Step[] {
    return this.steps.slice(this.steps.indexOf(step) + 1);
  }

  /** True if every laptop had received all earlier steps. */
  beganInAgreement(step: Step): boolean {
    return step.known.every(({ size }) => size === this.steps.indexOf(step));
  }

  /** True if no other step was concurrent with it, on any laptop. */
  isInTurn(step: Step): boolean {
    return [step, ...this.after(step).slice(0, 1)].every((each) => this.beganInAgreement(each));
  }

  /** What `--to` takes to undo a step, unless that erased nothing on its laptop. */
  targetOf({ before, after }: Step): string | undefined {
    if (this.key.type === "register") return before.history[0]?.stamp;
    return after.history.find(({ stamp }) => !before.history.some((old) => old.stamp === stamp))
      ?.stamp;
  }
}

export const knew = (step: Step, earlier: Step): boolean => step.known[step.node]!.has(earlier);

export const isReplace = (step: Step): boolean => step.kind === "undo" && step.replace === true;

/** True if the undo has left all or some of its erasure. */
export const isRefused = ({ action }: Undo): boolean => action === "refused" || action === "partly";
