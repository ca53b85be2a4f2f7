/** The pipes of a running program: one message on each line of its stdin and stdout. */
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { LineWriter } from "./line-writer.ts";
import { type Message, parseMessage, shown } from "./message.ts";

/** For what a program prints when its stdin ends. */
const lastWordsMs = 1_000;
const lineCharsMax = 64 * 1024 * 1024;

type ProgramOptions = {
  readonly name: string;
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly onMessage: (message: Message) => void;
  /** Gets the reason why the test cannot continue. */
  readonly onMistake: (text: string) => void;
};

export class MaelstromProgram {
  readonly name: string;
  /** How many messages it has printed. */
  sent = 0;
  readonly #options: ProgramOptions;
  readonly #input: LineWriter;
  #received = 0;
  #unfinishedLine = "";

  constructor(options: ProgramOptions) {
    const { name, stdin, stdout } = options;
    this.name = name;
    this.#options = options;
    this.#input = new LineWriter((text) => void stdin.write(text));
    for (const pipe of [stdin, stdout]) pipe.on("error", () => undefined); // Its exit says more.
    stdout.setEncoding("utf8").on("data", (text: string) => this.#read(text));
  }

  /** What it has not read yet, and the line that it has not finished. */
  get bufferedBytes(): number {
    return this.#options.stdin.writableLength + this.#unfinishedLine.length;
  }

  /** True once `whySilent` has given it a reason to exit. */
  get isDismissed(): boolean {
    return this.#options.stdin.writableEnded;
  }

  /** Maelstrom gives every message an id, which some libraries require. */
  receive({ hasId, line }: Message): void {
    this.#input.add(hasId ? line : line.replace("{", `{"id":${++this.#received},`));
  }

  /** The program then blocks when its pipe is full. */
  stopReading(): void {
    this.#options.stdout.pause();
  }

  /** Finds out why a request of this type got no answer. The program is of no use afterwards. */
  async whySilent(type: string): Promise<string> {
    const { sent } = this;
    const reply = `reply with the type ${type}_ok, the request's src as dest, and its msg_id as in_reply_to`;
    const slow = "if it is only slow to start, raise --init-timeout";
    if (sent > 0) return `the program must ${reply}; ${slow}`;
    if (this.#unfinishedLine !== "") return "the program must end each message with a newline";
    // A program whose stdin ends usually exits, which flushes what it has held back.
    this.#options.stdin.end();
    await sleep(lastWordsMs);
    if (this.sent > sent)
      return `the answer came only when stdin was closed, so the program must flush stdout after each message; ${slow}`;
    return `the program must read stdin line by line, ${reply}, and flush stdout; ${slow}`;
  }

  #read(text: string): void {
    const { onMessage, onMistake } = this.#options;
    const lines = text.split("\n");
    lines[0] = this.#unfinishedLine + lines[0];
    this.#unfinishedLine = lines.pop()!;
    if (this.#unfinishedLine.length > lineCharsMax)
      onMistake(`${this.name} printed a line of over 64 MiB`);
    for (const line of lines.map((each) => each.trim())) {
      if (line === "") continue;
      const message = parseMessage(line);
      if (typeof message === "string")
        return onMistake(`${this.name} printed ${message}: ${shown(line)}`);
      this.sent++;
      onMessage(message);
    }
  }
}
