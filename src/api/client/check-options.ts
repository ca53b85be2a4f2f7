/** Tells a program of its options that have no effect. Runs in browsers too. */
import { CoterieError } from "../../core/errors.ts";
import { suggest } from "../../core/suggest.ts";
import { typeTagOf } from "../value-json.ts";
import { emitWarning } from "../warning.ts";
import { functionOptions, methodOptions, type OptionRow, testnetOptions } from "./option-table.ts";

const refusalReasons = new Map([
  ["ttlMs", "only plain values can have a lifetime"],
  ["copies", "this call cannot wait for copies, but sync waits for all data of this node"],
]);

const rows = { ...methodOptions, ...functionOptions, ...testnetOptions };

/** Returns the options that `name` takes, and warns of the others. Throws `BAD_REQUEST` for those that its row refuses. */
export function checkOptions<Options extends object>(
  name: keyof typeof rows,
  given: Options,
): Options {
  const { takes, refuses = [] }: OptionRow = rows[name];
  const type = typeTagOf(given ?? {});
  if (type !== "Object")
    warnOnce(`${name} ignores options that are not in an object (${type}); ${listText(takes)}`);
  const options = (typeof given === "object" ? (given ?? {}) : {}) as Record<string, unknown>;
  for (const option of type === "Object" ? unknownOptions(options, takes) : []) {
    if (refuses === "all others" || refuses.includes(option)) {
      const message = `${name} cannot take the option "${option}", and did nothing`;
      const reason = refusalReasons.get(option);
      throw new CoterieError("BAD_REQUEST", reason ? `${message}: ${reason}` : message, {
        hint: adviceFor(option, takes),
      });
    }
    warnOfOption(name, option, adviceFor(option, takes));
  }
  const taken = takes.filter((option) => options[option] !== undefined);
  return Object.fromEntries(taken.map((option) => [option, options[option]])) as Options;
}

/** An option whose value is undefined counts as absent. */
export function unknownOptions(given: object, known: readonly string[]): string[] {
  return Object.entries(given).flatMap(([option, value]) =>
    value === undefined || known.includes(option) ? [] : [option],
  );
}

/** Names the near match, or else all that are known. */
export function adviceFor(word: string, known: readonly string[]): string {
  const meant = suggest(word, known);
  return meant === undefined ? listText(known) : `did you mean "${meant}"?`;
}

function listText(known: readonly string[]): string {
  return `it takes ${known.join(", ")}`;
}

export function warnOfOption(name: string, option: string, advice: string): void {
  warnOnce(`${name} ignores the option ${JSON.stringify(option)}; ${advice}`);
}

const warned = new Set<string>();
/** A program that passes its data as options must not fill the memory or the console. */
const warningsMax = 1_000;

export function warnOnce(message: string): void {
  if (warned.has(message) || warned.size >= warningsMax) return;
  warned.add(message);
  emitWarning(message, "COTERIE_IGNORED_OPTION");
}
