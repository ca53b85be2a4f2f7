/** Refuses the arguments that a function of the library would otherwise ignore, before it does anything. Runs in browsers too. */
import { CoterieError } from "../../core/errors.ts";
import { suggest } from "../../core/suggest.ts";
import { typeTagOf } from "../value-json.ts";
import { endWithReader } from "./end-with-reader.ts";
import type { OptionRow } from "./option-table.ts";

type AnyFunction = (...given: never) => unknown;

const refusalReasons = new Map([
  ["ttlMs", "only put and write can give a lifetime"],
  ["copies", "this call cannot wait for copies, but sync waits for all data of this node"],
  ["dryRun", "this call has no preview"],
]);

/** Throws `BAD_REQUEST` for an unknown option, options that are not an object, or an argument after them. */
export function checkArguments(name: string, row: OptionRow, given: ArrayLike<unknown>): void {
  const { after, takes, advice } = row;
  for (let at = after; at < given.length; at++) {
    const argument = given[at];
    if (argument === undefined || argument === null) continue;
    const type = typeTagOf(argument);
    const isInPlace = at === after && takes.length > 0;
    if (type === "Object" && (isInPlace || takes.length === 0))
      refuseUnknownOptions(name, argument, takes, advice);
    else if (isInPlace)
      throw refusal(name, `options that are not in an object (${type})`, listText(takes));
    // A function without parameters may serve as a listener, which gets an event or a signal's name.
    else if (after > 0 || takes.length > 0)
      throw refusal(name, `argument ${at + 1} (${type})`, placeText(row));
  }
}

/**
 * Returns `run` with `checkArguments` before it. An asynchronous function rejects instead of throwing. An asynchronous generator must take
 * the option `signal`, which then also aborts when its reader leaves.
 */
export function withCheckedArguments<Run extends AnyFunction>(
  name: string,
  row: OptionRow,
  run: Run,
): Run {
  const kind = typeTagOf(run);
  function checked(this: unknown, ...given: unknown[]): unknown {
    try {
      checkArguments(name, row, given);
    } catch (error) {
      if (kind === "AsyncFunction") return Promise.reject(error);
      if (kind === "AsyncGeneratorFunction") return failingGenerator(error);
      throw error;
    }
    if (kind === "AsyncGeneratorFunction") {
      const options: { signal?: AbortSignal } = copyOf(given[row.after] ?? {}, row.takes);
      return endWithReader((signal) => {
        given[row.after] = { ...options, signal };
        return Reflect.apply(run, this, given) as AsyncIterable<unknown>;
      }, options.signal);
    }
    if (row.takes.length > 0 && given.length > row.after)
      given[row.after] = copyOf(given[row.after] ?? {}, row.takes);
    return Reflect.apply(run, this, given);
  }
  return checked as AnyFunction as Run;
}

/** Replaces the methods of an object or a prototype with checked ones. */
export function checkMethods<Name extends string>(
  target: Record<NoInfer<Name>, AnyFunction>,
  rows: Readonly<Record<Name, OptionRow>>,
): void {
  for (const name of Object.keys(rows) as Name[])
    target[name] = withCheckedArguments(name, rows[name], target[name]);
}

/** An option whose value is undefined counts as absent. */
export function refuseUnknownOptions(
  name: string,
  options: object,
  known: readonly string[],
  otherwise: string = listText(known),
): void {
  for (const [option, value] of Object.entries(options)) {
    if (value === undefined || known.includes(option)) continue;
    const hint = refusalReasons.get(option) ?? adviceFor(option, known, otherwise);
    throw refusal(name, `the option ${JSON.stringify(option)}`, hint);
  }
}

/** Names the near match, or else all that are known. */
export function adviceFor(
  word: string,
  known: readonly string[],
  otherwise: string = listText(known),
): string {
  const meant = suggest(word, known);
  return meant === undefined ? otherwise : `did you mean "${meant}"?`;
}

export function refusal(name: string, what: string, hint: string): CoterieError {
  return new CoterieError("BAD_REQUEST", `${name} cannot take ${what}, and did nothing`, { hint });
}

/** Also copies inherited options, which a spread would drop. */
function copyOf(options: object, takes: readonly string[]): object {
  const copy: Record<string, unknown> = {};
  for (const option of takes) {
    const value: unknown = Reflect.get(options, option);
    if (value !== undefined) copy[option] = value;
  }
  return copy;
}

function listText(known: readonly string[]): string {
  return `it takes ${known.join(", ") || "no options"}`;
}

function placeText({ after, takes }: OptionRow): string {
  if (takes.length > 0) return `all options go in one object, as argument ${after + 1}`;
  return `it takes ${after} ${after === 1 ? "argument" : "arguments"}`;
}

/** Throws when it is first read. */
// oxlint-disable-next-line require-yield
export async function* failingGenerator(reason: unknown): AsyncGenerator<never> {
  throw reason;
}
