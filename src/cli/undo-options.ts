/** The options that `undo` has for every data type. */
import { InvalidArgumentError } from "commander";
import { CoterieError } from "../core/errors.ts";
import type { Command } from "./command.ts";
import { namespaceOption, type NamespaceOptions, parsePastTime, prefixOption } from "./options.ts";

export type UndoOptions = NamespaceOptions & {
  readonly prefix?: string;
  readonly since?: number;
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly replace?: boolean;
};

export function withUndoOptions(command: Command): Command {
  return command
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .option(
      "--since <when>",
      "undo everything since a duration ago, such as 10m, or an ISO time",
      parsePastTime,
    )
    .option("--to <stamp>", "restore this version, as listed by history", parseStamp)
    .option("--replace", "also replace what was written after the erasure")
    .option("--dry-run", "show what would change, and write nothing");
}

export const undoneText = (key: string): string =>
  `nothing to undo for ${key}: its last change was an undo; choose another version with --to`;

function parseStamp(text: string): string {
  if (/^[0-9a-f]{16}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("It must be a stamp that the history command shows.");
}

/** Throws `USAGE`. */
export function checkUndoChoice(
  command: string,
  key: string | undefined,
  { prefix, since, to }: UndoOptions,
): void {
  if (to !== undefined && (since !== undefined || key === undefined)) {
    throw new CoterieError("USAGE", "--to needs a key, and cannot be combined with --since");
  }
  if (key === undefined ? prefix === undefined || since === undefined : prefix !== undefined) {
    throw new CoterieError("USAGE", "give either a key, or both --prefix and --since", {
      hint: `for example: coterie ${command} --prefix config/ --since 10m --dry-run`,
    });
  }
}
