import { Argument, Option } from "commander";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { escapeText, plural } from "../../src/cli/format.ts";
import { readChunks, readInput } from "../../src/cli/input.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { suggest } from "../../src/core/suggest.ts";
import { decodeTextFile } from "../../src/core/text-file.ts";
import {
  checkHistory,
  type CheckOptions,
  type HistoryVerdict,
  type ModelName,
  modelNames,
} from "../judge/checkers/check.ts";
import { countsText } from "../judge/checkers/inconclusive.ts";
import { checkOptionsApply, modelOptions } from "../judge/checkers/options.ts";
import { orders } from "../judge/checkers/order.ts";
import { writeCountsText } from "../judge/checkers/write-counts.ts";
import { testnetLimits } from "../lab/limits.ts";
import { historyPath } from "../lab/record/history-file.ts";
import { readRecord } from "../lab/record/testnet.ts";
import { CheckThread } from "../run/scenario/check-thread.ts";
import { strictHelp, warningText } from "../run/scenario/warnings.ts";

export function checkCommand(testnet: Command): void {
  const command = testnet
    .command("check")
    .summary("check a client history against a consistency model")
    .description(
      "Reads a history in Jepsen's format, as lines or an array of JSON or EDN, and names operations that contradict each other. The exit code is 1 if there are any, or if the history is inconclusive, as when no read succeeded.",
    )
    .addArgument(
      new Argument("<model>", "consistency model").choices(modelNames).argParser(parseModel),
    )
    .argument("[file]", "the history; - reads it from stdin; by default, that of the testnet");
  for (const option of modelOptions()) command.addOption(option);
  command
    .addOption(
      new Option(
        "--order <by>",
        'what orders the events; auto uses "time" if the file looks like joined files',
      ).choices(orders),
    )
    .option("--strict", strictHelp)
    .option("--allow-inconclusive", "exit with 0 even if the history proves nothing")
    .examples("coterie testnet check leader", "coterie testnet check register history.jsonl")
    .run(check);
}

function parseModel(text: string): ModelName {
  const model = modelNames.find((name) => name === text);
  if (model !== undefined) return model;
  const meant = suggest(text, modelNames);
  const guess = meant === undefined ? "" : `did you mean "${meant}"? `;
  throw new CoterieError("USAGE", `unknown model "${escapeText(text)}"`, {
    hint: `${guess}choose from ${modelNames.join(", ")}`,
  });
}

type CommandOptions = CheckOptions & {
  readonly dir: string;
  readonly allowInconclusive?: boolean;
  readonly strict?: boolean;
};

/** So short a history is checked sooner than a thread starts. */
const shortHistoryCharsMax = 2_000;

async function checkWithProgress(
  out: CommandContext["out"],
  history: string,
  model: ModelName,
  options: CheckOptions,
): Promise<HistoryVerdict> {
  if (history.length <= shortHistoryCharsMax) return checkHistory(history, model, options);
  const thread = new CheckThread((text) => out.noteUnlessJson(text));
  try {
    return await thread.run("checkHistory", history, model, options);
  } finally {
    await thread.stop();
  }
}

async function check(
  { io, out }: CommandContext,
  model: ModelName,
  file: string | undefined,
  { dir, allowInconclusive = false, strict = false, ...options }: CommandOptions,
): Promise<number> {
  checkOptionsApply(model, options);
  const chunks = readChunks(file ?? historyPath(readRecord(dir).dir), io.stdin);
  const history = await readInput(chunks, testnetLimits.historyBytesMax, "a history");
  // A testnet's clients append to one file, and their clocks may be skewed on purpose.
  const order = options.order ?? (file === undefined ? "lines" : "auto");
  const verdict = await checkWithProgress(out, decodeTextFile(history), model, {
    ...options,
    order,
  });
  const { counts, problems, inconclusive, note, warnings = [], writeCounts } = verdict;
  const found =
    problems.length === 0 ? "no contradiction" : plural(problems.length, "contradiction");
  const warned = warnings.length === 0 ? "" : `, ${plural(warnings.length, "warning")}`;
  const lines = [
    ...problems,
    ...warnings.map(warningText),
    ...(writeCounts ? [writeCountsText(writeCounts)] : []),
    `${countsText(counts)}, ${found}${warned}`,
  ];
  if (out.json) await out.printJson(verdict);
  else await out.printWrapped(lines.join("\n"));
  if (note !== undefined) out.noteUnlessJson(note);
  if (strict && warnings.length > 0) return exitCodes.error;
  if (inconclusive === null) return problems.length === 0 ? exitCodes.ok : exitCodes.error;
  if (!allowInconclusive) {
    throw new CoterieError("INCONCLUSIVE", `inconclusive: ${inconclusive}`, {
      hint: "check what the clients record, or accept this with --allow-inconclusive",
    });
  }
  out.noteUnlessJson(`inconclusive: ${inconclusive}`);
  return exitCodes.ok;
}
