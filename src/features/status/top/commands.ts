/** `coterie top`: members and the node's own figures, refreshed every second. It only reads. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { frame, roomForMembers, type Sample } from "./frame.ts";

export function topCommand(command: Command): void {
  command
    .description(
      "Keys: q quits; the arrows or j and k scroll. Without a terminal, it prints one frame.",
    )
    .examples("coterie top")
    .run(top);
}

const intervalMs = 1_000;
/** The alternate screen without a cursor, and back. */
const openScreen = "\u001b[?1049h\u001b[?25l";
const closeScreen = "\u001b[?25h\u001b[?1049l";
const ctrlC = "\u0003";

async function takeSample({ client }: CommandContext): Promise<Sample> {
  const [health, status, { members }, { peers }] = await Promise.all([
    client.request("GET /v1/health"),
    client.request("GET /v1/status"),
    client.request("GET /v1/members"),
    client.request("GET /v1/peers"),
  ]);
  return { health, status, members, peers };
}

async function top(call: CommandContext): Promise<void> {
  const { out } = call;
  const first = await takeSample(call);
  if (out.json) return out.printJson(first);
  if (out.tty) return new Screen(call, first).run();
  await sleep(intervalMs);
  const layout = { columns: 80, rows: Infinity, skipped: 0, paint: out.paint };
  const lines = frame(await takeSample(call), first, layout);
  await out.write(lines.slice(0, -1).join("\n").concat("\n")); // the last line is about keys
}

class Screen {
  readonly #call: CommandContext;
  readonly #end = Promise.withResolvers<void>();
  #samples: readonly [now: Sample, before: Sample | undefined];
  #problem: string | undefined;
  #skipped = 0;

  constructor(call: CommandContext, first: Sample) {
    this.#call = call;
    this.#samples = [first, undefined];
  }

  /** Resolves when the user quits, or a signal ends the program. The terminal is then as it was before. */
  async run(): Promise<void> {
    const { stdin, stdout } = this.#call.io;
    const restore = (): void => {
      if (stdin.isTTY) stdin.setRawMode(false);
      stdout.write(closeScreen);
    };
    process.once("exit", restore); // also after an unexpected error
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, this.#end.resolve);
    stdout.on("resize", () => this.#draw());
    if (stdin.isTTY)
      stdin.setRawMode(true).on("data", (keys: Buffer) => this.#press(keys.toString()));
    stdout.write(openScreen);
    this.#draw();
    await Promise.race([this.#end.promise, this.#refresh()]);
  }

  async #refresh(): Promise<never> {
    for (;;) {
      await sleep(intervalMs);
      try {
        this.#samples = [await takeSample(this.#call), this.#samples[0]];
        this.#problem = undefined;
      } catch (error) {
        this.#problem = `No answer, trying again: ${toCoterieError(error).message}`;
      }
      this.#draw();
    }
  }

  #press(keys: string): void {
    if (keys === "q" || keys === ctrlC) return this.#end.resolve();
    const isDown = keys === "j" || keys.endsWith("[B") || keys.endsWith("OB");
    const isUp = keys === "k" || keys.endsWith("[A") || keys.endsWith("OA");
    const last = this.#samples[0].members.length - roomForMembers(this.#call.out.rows);
    this.#skipped = Math.max(0, Math.min(last, this.#skipped + Number(isDown) - Number(isUp)));
    this.#draw();
  }

  #draw(): void {
    const { columns, rows, paint } = this.#call.out;
    const layout = { columns, rows, paint, skipped: this.#skipped, problem: this.#problem };
    const lines = frame(...this.#samples, layout).map((line) => `${line}\u001b[K`);
    void this.#call.out.write(`\u001b[H${lines.join("\r\n")}\u001b[J`);
  }
}
