/** The lines of an uploaded file, which may be endless, or not of the expected format at all. */
import { createYielder } from "./concurrency.ts";
import { CoterieError } from "./errors.ts";
import { limits } from "./limits.ts";
import { type LineBytes, LineSplitter } from "./line-splitter.ts";
import type { Clock } from "./ports.ts";
import { asUtf8 } from "./text-file.ts";

/** `number` counts from 1. */
export type ImportLine = { readonly number: number; readonly bytes: LineBytes };

export class ImportLines {
  /** Why the rest of the input was not read. */
  stopped: CoterieError | undefined;
  readonly #splitter: LineSplitter;
  readonly #clock: Clock;
  #number = 0;
  #linesSinceValid = 0;
  #bytesSinceValid = 0;

  constructor(lineBytesMax: number, clock: Clock) {
    this.#splitter = new LineSplitter(lineBytesMax);
    this.#clock = clock;
  }

  /**
   * Yields the lines that are not blank, in groups between which the event loop gets its turn. Ends early, and sets `stopped`,
   * after too much input without a call of `markValid`.
   */
  async *read(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly ImportLine[], void> {
    const breathe = createYielder(this.#clock);
    for await (const chunk of asUtf8(chunks)) {
      this.#bytesSinceValid += chunk.length;
      for (const group of this.#groups(this.#splitter.push(chunk))) {
        this.#linesSinceValid += group.length;
        yield group;
        this.stopped = this.#reasonToStop();
        if (this.stopped !== undefined) return;
        await breathe();
      }
    }
    yield* this.#groups(this.#splitter.end());
  }

  markValid(): void {
    this.#linesSinceValid = 0;
    this.#bytesSinceValid = 0;
  }

  *#groups(lines: Iterable<LineBytes>): Generator<ImportLine[], void> {
    const group: ImportLine[] = [];
    for (const bytes of lines) {
      const number = ++this.#number;
      if (bytes !== undefined && isBlank(bytes)) continue;
      if (group.push({ number, bytes }) === limits.importLinesAtOnce) yield group.splice(0);
    }
    yield group;
  }

  #reasonToStop(): CoterieError | undefined {
    const { importInvalidLinesMax: linesMax, importInvalidBytesMax: bytesMax } = limits;
    if (this.#linesSinceValid <= linesMax && this.#bytesSinceValid <= bytesMax) return undefined;
    const amount = this.#linesSinceValid > linesMax ? `${linesMax} lines` : `${bytesMax} bytes`;
    const message = `stopped at line ${this.#number}, after ${amount} without a valid line`;
    return new CoterieError("BAD_FORMAT", message, { hint: "check that this is the right file" });
  }
}

function isBlank(line: Uint8Array): boolean {
  let at = 0;
  while (at < line.length && (line[at] === 0x20 || line[at] === 0x09 || line[at] === 0x0d)) at++;
  return at === line.length;
}
