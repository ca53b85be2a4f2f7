/**
 * The process that does the work of `coterie/testnet`. The launcher runs it on a recent Node, and a
 * test's fake timers and mocks cannot reach it. Requests and replies are lines of JSON.
 */
import { existsSync } from "node:fs";
import { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError, type ErrorBody, toCoterieError } from "../../../src/core/errors.ts";
import { checkHistory, type HistoryVerdict, type ModelName } from "../../judge/checkers/check.ts";
import { countsText } from "../../judge/checkers/inconclusive.ts";
import { consistencyModelsOf } from "../../judge/checkers/transactions/consistency-models.ts";
import { writeCountsText } from "../../judge/checkers/write-counts.ts";
import { TemporaryTestnet, temporaryTestnetDir } from "../../run/steps/temporary-testnet.ts";
import { testnetLimits } from "../../lab/limits.ts";
import type { Env } from "../../lab/netns/namespaces.ts";
import { type Crash, findCrashes } from "../../lab/processes/crashes.ts";
import { type CommandResult, runCommand } from "../../lab/processes/run-command.ts";
import { readHistory } from "../../lab/record/history-file.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { warningText } from "../../run/scenario/warnings.ts";
import { runChaos } from "./chaos.ts";
import { messageLine, readMessages } from "./messages.ts";
import type { ChaosOptions, CheckOptions, TestnetOptions } from "./options.ts";

export type Request = {
  readonly id: number;
  readonly name: keyof Operations;
  readonly args: readonly unknown[];
  /** Tests may change their environment and working folder between calls. */
  readonly env: Env;
  readonly cwd: string;
};

export type Reply = { readonly id: number; readonly result?: unknown; readonly error?: ErrorBody };

const invalidFlag = /^option '--([\w-]+) <\w+>' argument '(.*)' is invalid\. (.+)/s;

/** Serves requests until stdin ends. The testnet ends with this process at the latest. */
export async function runDriver({ io }: CommandContext): Promise<void> {
  const operations = new Operations(new CommandContext(io, { json: true }));
  const answer = async ({ id, name, args, env, cwd }: Request): Promise<Reply> => {
    try {
      for (const each of Object.keys(process.env)) if (!(each in env)) delete process.env[each];
      Object.assign(process.env, env);
      if (existsSync(cwd)) process.chdir(cwd); // a test may delete it before `stop`
      return { id, result: await Reflect.apply(operations[name], operations, args) };
    } catch (error) {
      return { id, error: toCoterieError(error).toBody() };
    }
  };
  await readMessages(io.stdin, (request) => {
    void answer(request as Request).then((reply) => io.stdout.write(messageLine(reply)));
  });
  await new Promise((resolve) => setImmediate(() => io.stdout.write("", resolve)));
}

/** Those that are synchronous also work in a driver that has not started the testnet. */
export class Operations {
  readonly #call: CommandContext;
  readonly #commands = new Map<string, AbortController>();
  #started: TemporaryTestnet | undefined;

  constructor(call: CommandContext) {
    this.#call = call;
  }

  /** Resolves with the folder of the testnet. */
  async up(options: TestnetOptions): Promise<string> {
    const { nodes = 3, program, clocks = false, power = false, sparse = false, net } = options;
    this.#started = new TemporaryTestnet(this.#call, temporaryTestnetDir({ power }));
    await this.#started.up(nodes, {
      daemon: options.daemon ?? program === undefined,
      clocks,
      sparse,
      ...(program !== undefined && { program }),
      ...(net !== undefined && { net }),
    });
    return this.#started.dir;
  }

  run(words: readonly string[]): Promise<void> {
    return this.#testnet.run(...words).catch((error: unknown) => {
      throw inLibraryTerms(error);
    });
  }

  async exec(node: number, command: string, timeoutMs: number, id: string): Promise<CommandResult> {
    const { signal } = this.#commands.getOrInsert(id, new AbortController());
    const place = { dir: this.#testnet.dir, env: this.#call.io.env, node, timeoutMs, signal };
    try {
      return await runCommand(command, {
        ...place,
        wholeOutputCharsMax: testnetLimits.execCharsMax,
      });
    } finally {
      this.#commands.delete(id);
    }
  }

  /** Kills the command of an `exec`. */
  cancel(id: string): void {
    this.#commands.get(id)?.abort();
  }

  chaos(options: ChaosOptions): Promise<void> {
    return runChaos(this.#call, this.#testnet.dir, options);
  }

  down(): Promise<void> {
    return this.#testnet.down();
  }

  crashes(dir: string): Crash[] {
    return findCrashes(readRecord(dir).record.nodes);
  }

  check(dir: string, model: ModelName, options: CheckOptions): HistoryVerdict {
    const consistencyModels = consistencyModelsOf(options.consistencyModels);
    const verdict = checkHistory(readHistory(dir), model, { ...options, consistencyModels });
    const { problems, warnings = [], inconclusive, counts, writeCounts } = verdict;
    const failures = options.strict ? [...problems, ...warnings.map(warningText)] : problems;
    if (failures.length > 0) {
      const losses = writeCounts ? [writeCountsText(writeCounts)] : [];
      throw new CoterieError("SCENARIO_FAILED", [...failures, ...losses].join("\n"));
    }
    if (inconclusive === null || options.allowInconclusive) return verdict;
    throw new CoterieError("INCONCLUSIVE", `inconclusive: ${inconclusive}; ${countsText(counts)}`, {
      hint: "look at log(node); to accept such a history, pass allowInconclusive: true",
    });
  }

  get #testnet(): TemporaryTestnet {
    if (this.#started === undefined) throw new Error("the driver has no testnet");
    return this.#started;
  }
}

/** The caller of a method gave an option, and has typed no flag. */
function inLibraryTerms(error: unknown): unknown {
  const [, name, value, hint] = invalidFlag.exec(toCoterieError(error).message) ?? [];
  if (hint === undefined) return error;
  return new CoterieError("USAGE", `the option ${name} cannot be "${value}"`, { hint });
}
