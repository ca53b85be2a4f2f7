/** Joins lines, since system calls are most of the router's work. Without a delay, it joins those of one turn of the event loop. */
export class LineWriter {
  readonly #write: (text: string) => void;
  readonly #delayMs: number;
  #text = "";

  constructor(write: (text: string) => void, delayMs = 0) {
    this.#write = write;
    this.#delayMs = delayMs;
  }

  add(line: string): void {
    if (this.#text === "") {
      if (this.#delayMs === 0) setImmediate(() => this.flush());
      else setTimeout(() => this.flush(), this.#delayMs);
    }
    this.#text += `${line}\n`;
  }

  flush(): void {
    if (this.#text !== "") this.#write(this.#text);
    this.#text = "";
  }
}
