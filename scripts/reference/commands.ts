import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/features/commands.ts";
import { code, sentence, table } from "./markdown.ts";

/** What `coterie help --json COMMAND` prints. Commands for programs have no summary. */
type Help = {
  readonly command: string;
  readonly usage: string;
  readonly summary: string;
  readonly description: string;
  readonly arguments: readonly { readonly name: string; readonly description: string }[];
  readonly options: readonly { readonly flags: string; readonly description: string }[];
  readonly examples: readonly string[];
  readonly commands: readonly Help[];
};

async function loadAll(command: Command): Promise<void> {
  await command.load();
  for (const inner of command.commands) await loadAll(inner as Command);
}

export async function commandsPage(): Promise<string> {
  const root = createProgram(commands, processIo());
  await loadAll(root);
  root.setOptionValue("json", true);
  const help = JSON.parse(root.helpInformation()) as Help;
  return [
    "# Commands",
    "`coterie help COMMAND` prints the same. Every command also has these options:",
    parametersOf({ ...help, arguments: [] }),
    help.description,
    ...visible(help).flatMap((command) => [`## ${command.command}`, ...sectionsOf(command)]),
  ].join("\n\n");
}

function visible({ commands: all }: Help): Help[] {
  return all.filter(({ summary }) => summary !== "");
}

function sectionsOf(help: Help): string[] {
  const { usage, summary, description, examples } = help;
  const inner = visible(help);
  if (inner.length > 0) {
    const sections = inner.flatMap((command) => [`### ${command.command}`, ...sectionsOf(command)]);
    return [sentence(summary), description, ...sections].filter((part) => part !== "");
  }
  return [
    sentence(summary),
    fence(usage),
    description,
    parametersOf(help),
    examples.length === 0 ? "" : `Examples:\n\n${fence(examples.join("\n"))}`,
  ].filter((part) => part !== "");
}

function parametersOf(help: Help): string {
  const rows = [
    ...help.arguments.map(({ name, description }) => [code(name), description]),
    ...help.options.map(({ flags, description }) => [code(flags), description]),
  ];
  return rows.length === 0 ? "" : table(["Parameter", "Meaning"], rows);
}

function fence(text: string): string {
  return `\`\`\`text\n${text}\n\`\`\``;
}
