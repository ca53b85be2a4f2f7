/** The help of all commands, from which the reference and the manual pages are generated. */
import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";

export type Parameter = { readonly description: string; readonly choices?: readonly string[] };

/** What `coterie help --json COMMAND` prints. Commands for programs have no summary. */
export type Help = {
  readonly command: string;
  readonly usage: string;
  readonly summary: string;
  readonly description: string;
  readonly arguments: readonly (Parameter & { readonly name: string })[];
  readonly options: readonly (Parameter & { readonly flags: string })[];
  readonly examples: readonly string[];
  readonly commands: readonly Help[];
};

async function loadAll(command: Command): Promise<void> {
  await command.load();
  for (const inner of command.commands) await loadAll(inner as Command);
}

/** Returns the program's help, and its commands by the titles of their groups. */
export async function commandHelp(): Promise<{ help: Help; groups: Map<string, Help[]> }> {
  const root = createProgram(commands, processIo());
  await loadAll(root);
  root.setOptionValue("json", true);
  const help = JSON.parse(root.helpInformation()) as Help;
  return { help, groups: Map.groupBy(visible(help), groupTitleOf) };
}

/** Commands that the CLI adds itself, such as `completion`, go in the last group. */
function groupTitleOf({ command }: Help): string {
  const word = command.split(" ").at(-1);
  const group = commands.groups.find((each) => each.commands.some(({ name }) => name === word));
  return (group ?? commands.groups.at(-1)!).title;
}

export function visible({ commands: all }: Help): Help[] {
  return all.filter(({ summary }) => summary !== "");
}
