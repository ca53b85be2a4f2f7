import { BinaryWriter } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { keyProblem } from "../../../core/ids.ts";
import { valueFromBase64, valueFromJson } from "../../../core/value.ts";
import { kvLimits } from "../limits.ts";

/** `json` is JSON text on one line. */
export type ConvertedValue = { readonly json: string } | { readonly base64: string };

/**
 * Collects the keys of a file in another format as JSON lines. It checks them as the daemon will, so that a file with a bad
 * key or value is refused before anything is written.
 */
export class ConvertedLines {
  /** What the import leaves out. */
  readonly warnings: string[] = [];
  readonly #unit: "line" | "entry";
  readonly #lines = new BinaryWriter();
  readonly #keys = new Set<string>();
  readonly #doubts = new Set<string>();
  #number = 1;
  #hasRepeats = false;
  #skipped = 0;

  constructor(unit: "line" | "entry") {
    this.#unit = unit;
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
    this.#warnOfFirstRepeat(number, key);
    const property = "json" in value ? `"value":${value.json}` : `"valueBase64":"${value.base64}"`;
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

  /** Warns of the first line that raises this doubt. */
  warnOnce(line: number, doubt: string): void {
    if (!this.#doubts.has(doubt)) this.warnings.push(`line ${line}: ${doubt}`);
    this.#doubts.add(doubt);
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

  #warnOfFirstRepeat(number: number, key: string): void {
    if (this.#hasRepeats) return;
    this.#hasRepeats = this.#keys.has(key);
    this.#keys.add(key);
    if (!this.#hasRepeats) return;
    const repeat = `${this.#unit} ${number} repeats the key ${JSON.stringify(key)}`;
    this.warnings.push(`${repeat}; the last value of a repeated key wins`);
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
