/** A testnet in a temporary folder, which another command or a script starts, drives and removes. */
import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { down } from "./start-stop.ts";
import { up, type UpOptions } from "./up.ts";
import { runStep } from "./steps.ts";
import { LiveTestnet } from "../../lab/processes/nodes.ts";
import { checkPower, tmpdirForPower } from "../../lab/faults/power.ts";
import { commandFor } from "../../lab/record/testnet.ts";

/** Makes an empty folder. With `power`, it is one where power failures work, or it throws `REFUSED`. */
export function temporaryTestnetDir({ power = false }: { readonly power?: boolean } = {}): string {
  const parent = realpathSync(power ? tmpdirForPower() : tmpdir());
  if (power) checkPower(parent);
  return mkdtempSync(join(parent, "coterie-testnet-"));
}

export function noteKept(call: CommandContext, dir: string): void {
  call.out.noteUnlessJson("the testnet keeps running. Next:");
  for (const next of ["status", "down"]) {
    call.out.noteUnlessJson(`  ${call.runnable(commandFor(dir, next))}`);
  }
}

export class TemporaryTestnet extends LiveTestnet {
  readonly #call: CommandContext;
  readonly #steps = new Set<Promise<unknown>>();
  #isEnding = false;

  constructor(call: CommandContext, dir = temporaryTestnetDir()) {
    super(dir);
    this.#call = call;
  }

  async up(
    nodes: number,
    parts: Pick<
      UpOptions,
      "program" | "daemon" | "clocks" | "net" | "nat" | "config" | "sparse"
    > = {},
  ): Promise<void> {
    const options = { dir: this.dir, nodes, wait: true, isTemporary: true, ...parts };
    const code = await up(silent(this.#call), options);
    checkExitCode(code, ["up"]);
  }

  /** Runs `coterie testnet WORDS` in this process. Throws as it does, and when its exit code is not 0. */
  async run(...words: readonly string[]): Promise<void> {
    if (this.#isEnding) throw new Error("the testnet is being stopped");
    const step = runStep(this.#call, this.dir, words);
    this.#steps.add(step);
    const code = await step.finally(() => this.#steps.delete(step));
    checkExitCode(code, words);
  }

  /** Waits for steps that are under way, so that none of them starts a daemon afterwards. */
  async down(): Promise<void> {
    this.#isEnding = true;
    await Promise.allSettled(this.#steps);
    await down(silent(this.#call), { dir: this.dir });
  }
}

function checkExitCode(code: number, words: readonly string[]): void {
  if (code !== 0) throw new Error(`testnet ${words.join(" ")} ended with ${code}`);
}
