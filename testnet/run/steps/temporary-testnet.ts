/** A testnet in a temporary folder, which another command or a script starts, drives and removes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { raceSignal } from "../../../src/core/concurrency.ts";
import { down } from "./start-stop.ts";
import { up, type UpOptions } from "./up.ts";
import { runStep } from "./steps.ts";
import { LiveTestnet } from "../../lab/processes/nodes.ts";
import { checkPower, tmpdirForPower } from "../../lab/faults/power.ts";
import { disownTestnet } from "../../lab/processes/owned-testnets.ts";
import { registerTestnet } from "../../lab/record/registry.ts";
import { commandFor } from "../../lab/record/testnet.ts";

/** Makes an empty folder. With `power`, it is one where power failures work, or it throws `REFUSED`. */
export function temporaryTestnetDir({ power = false }: { readonly power?: boolean } = {}): string {
  const parent = realpathSync(power ? tmpdirForPower() : tmpdir());
  if (power) checkPower(parent);
  return mkdtempSync(join(parent, "coterie-testnet-"));
}

/** Starts a testnet, and stops it when `work` ends. With `keep`, only an interruption stops it. */
export async function withTemporaryTestnet<T>(
  call: CommandContext,
  nodes: number,
  signal: AbortSignal,
  work: (testnet: TemporaryTestnet) => Promise<T>,
  { config = "", power = false, keep = false } = {},
): Promise<T> {
  const testnet = new TemporaryTestnet(call, temporaryTestnetDir({ power }));
  await testnet.up(nodes, { config });
  try {
    return await raceSignal(work(testnet), signal);
  } finally {
    if (keep && !signal.aborted) {
      await registerTestnet(call, testnet.dir);
      disownTestnet(testnet.dir);
      // After an error, no JSON result names the directory.
      if (call.out.json) call.out.note(`the testnet keeps running in ${testnet.dir}`);
      else noteKept(call, testnet.dir);
    } else await testnet.down();
  }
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
    parts: Pick<UpOptions, "program" | "daemon" | "clocks" | "net" | "nat" | "config"> = {},
  ): Promise<void> {
    const options = { dir: this.dir, n: nodes, wait: true, isTemporary: true, ...parts };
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

  /** Runs the command in a process of its own, as a person would. */
  async runProcess(verb: string, ...words: readonly string[]): Promise<void> {
    const line = [this.#call.io.script, "testnet", verb, "--dir", this.dir, ...words];
    const child = spawn(process.execPath, line, { stdio: ["ignore", "ignore", "inherit"] });
    const [code] = (await once(child, "exit")) as [number | null];
    checkExitCode(code, [verb, ...words]);
  }

  /** Waits for steps that are under way, so that none of them starts a daemon afterwards. */
  async down(): Promise<void> {
    this.#isEnding = true;
    await Promise.allSettled(this.#steps);
    await down(silent(this.#call), { dir: this.dir });
  }
}

function checkExitCode(code: number | null, words: readonly string[]): void {
  if (code !== 0) throw new Error(`testnet ${words.join(" ")} ended with ${code}`);
}
