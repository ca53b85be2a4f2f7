/** The options of a check that `testnet check` and `testnet test` share. */
import { InvalidArgumentError, Option } from "commander";
import { CoterieError } from "../../../src/core/errors.ts";
import { type CheckOptions, type ModelName, transactionWriteOf } from "./check.ts";
import {
  consistencyModelNames,
  parseConsistencyModels,
} from "./transactions/consistency-models.ts";

export function modelOptions(): Option[] {
  return [
    new Option(
      "--consistency-models <models>",
      `what transactions must satisfy, separated by commas: ${consistencyModelNames.join(", ")} (the default)`,
    ).argParser(parseConsistencyModels),
    new Option(
      "--last-reads",
      "for eventually consistent programs: the last reads of the clients must be right, and agree",
    ),
    new Option("--independent", "each value is [key, value], as jepsen.independent writes it"),
  ];
}

export function availabilityOption(): Option {
  return new Option(
    "--availability <share>",
    "fraction of requests that must succeed: total, or 0 to 1",
  ).argParser((text) => {
    if (text === "total") return 1;
    if (/^\d*\.?\d+$/.test(text) && Number(text) <= 1) return Number(text);
    throw new InvalidArgumentError("It must be total, or a number from 0 to 1.");
  });
}

/** Throws `USAGE` for an option that would have no effect on the model. */
export function checkOptionsApply(model: ModelName, options: CheckOptions): void {
  const hasTransactions = transactionWriteOf(model) !== undefined;
  if (hasTransactions && options.lastReads === true) {
    throw new CoterieError("USAGE", "--last-reads does not apply to transactions", {
      hint: "choose a weaker model with --consistency-models",
    });
  }
  if (!hasTransactions && options.consistencyModels !== undefined) {
    throw new CoterieError("USAGE", `--consistency-models does not apply to the model ${model}`, {
      hint: "leave it out, or check txn-rw-register or txn-list-append",
    });
  }
}
