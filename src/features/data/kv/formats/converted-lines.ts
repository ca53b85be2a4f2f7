import { BinaryWriter } from "../../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { keyProblem } from "../../../../core/ids.ts";
import { valueFromBase64, valueFromJson } from "../../../../core/value.ts";
import { kvLimits } from "../limits.ts";

/** `json` is JSON text on one line. */
export type ConvertedValue = { readonly json: string } | { readonly base64: string };

/** What a key with two values means. Only some formats define that. */
type Repeats = "refused" | "last wins";

/**
 * Collects the keys of a file in another format as JSON lines. It checks them as the daemon will, so that a file with a bad
 * key or value is refused before anything is written.
 */
export class ConvertedLines {
  /** What the import leaves out, and what it stores as written although that may surprise. */
  readonly warnings: string[] = [];
  readonly #unit: "line" | "entry";
  readonly #lines = new BinaryWriter();
  readonly #repeats: Repeats;
  readonly #values = new Map<string, string>();
  readonly #remarks = new Set<string>();
  #number = 1;
  #skipped = 0;

  constructor(unit: "line" | "entry", repeats: Repeats = "refused") {
    this.#unit = unit;
    this.#repeats = repeats;
  }

  /** `number` counts from 1 and grows. Blank lines fill its gaps, so that the daemon's errors have the same numbers. */
  add(number: number, key: string, value: ConvertedValue): void {
    const problem = keyProblem(key);
    if (problem !== undefined) this.refuse(number, problem);
    try {
      if ("json" in value) valueFromJson(value.json);
      else valueFromBase64(value.base64);
    } catch (error) {
      const { code, message } = toCoterieError(error);
      throw new CoterieError(code, `${this.#unit} ${number}: ${message}`);
    }
    const property = "json" in value ? `"value":${value.json}` : `"valueBase64":"${value.base64}"`;
    this.#checkRepeat(number, key, property);
    const gap = "\n".repeat(number - this.#number);
    this.#lines.text(`${gap}{"key":${JSON.stringify(key)},${property}}`);
    this.#number = number;
  }

  addText(number: number, key: string, text: string): void {
    this.add(number, key, { json: JSON.stringify(text) });
  }

  /** Warns of the first lines that are left out. `finish` counts the others. */
  skip(line: number, reason: string): void {
    if (++this.#skipped > kvLimits.importSkipsReported) return;
    this.warnings.push(`skipped line ${line}, ${reason}`);
  }

  /** Warns of the first line to which the remark applies. */
  warnOnce(line: number, remark: string): void {
    if (!this.#remarks.has(remark)) this.warnings.push(`line ${line}: ${remark}`);
    this.#remarks.add(remark);
  }

  refuse(number: number, reason: string, hint?: string): never {
    throw new CoterieError(
      "BAD_FORMAT",
      `${this.#unit} ${number}: ${reason}`,
      hint ? { hint } : {},
    );
  }

  finish(): Uint8Array {
    if (this.#skipped > kvLimits.importSkipsReported) {
      this.warnings.push(`skipped ${this.#skipped} such lines in all`);
    }
    return this.#lines.finish();
  }

  #checkRepeat(number: number, key: string, value: string): void {
    const before = this.#values.get(key) ?? value;
    this.#values.set(key, value);
    if (before === value) return;
    if (this.#repeats === "last wins")
      return this.warnOnce(number, "a key is set again, and its last value wins");
    const reason = `the key ${JSON.stringify(key)} appears again with another value`;
    this.refuse(number, reason, "remove or rename one of them");
  }
}

export function countLineEnds(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at++) {
    if (text[at] === "\n" || (text[at] === "\r" && text[at + 1] !== "\n")) count++;
  }
  return count;
}

export type Line = { readonly line: number; readonly text: string };

export function* eachLine(file: string, first = 1): Generator<Line, void> {
  let line = first;
  for (const [, text = ""] of file.matchAll(/([^\r\n]*)(?:\r\n?|\n|$)/g))
    yield { line: line++, text };
}

/** Whether the text ends with a backslash that is not itself escaped. */
export function endsWithEscape(text: string): boolean {
  let count = 0;
  while (text.at(-1 - count) === "\\") count++;
  return count % 2 === 1;
}
