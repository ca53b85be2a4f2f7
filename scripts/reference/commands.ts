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

/** One page for each group of `coterie help`, and an index, by their paths in docs/reference. */
export async function commandPages(): Promise<Record<string, string>> {
  const root = createProgram(commands, processIo());
  await loadAll(root);
  root.setOptionValue("json", true);
  const help = JSON.parse(root.helpInformation()) as Help;
  const groups = Map.groupBy(visible(help), groupTitleOf);
  const pages: Record<string, string> = { "commands/README.md": indexPage(help, groups) };
  for (const [title, group] of groups) pages[`commands/${fileOf(title)}`] = groupPage(title, group);
  return pages;
}

/** Commands that the CLI adds itself, such as `completion`, go in the last group. */
function groupTitleOf({ command }: Help): string {
  const word = command.split(" ").at(-1);
  const group = commands.groups.find((each) => each.commands.some(({ name }) => name === word));
  return (group ?? commands.groups.at(-1)!).title;
}

function fileOf(title: string): string {
  return `${slug(title.replace(/^The /, ""))}.md`;
}

function slug(text: string): string {
  return text.toLowerCase().replaceAll(/\W+/g, "-");
}

function indexPage(root: Help, groups: ReadonlyMap<string, readonly Help[]>): string {
  const sections = [...groups].flatMap(([title, group]) => {
    const rows = group.map(({ command, summary }) => [
      `[${code(command)}](${fileOf(title)}#${slug(command)})`,
      summary,
    ]);
    return [`## ${title}`, table(["Command", "Purpose"], rows)];
  });
  return [
    "# Commands",
    "`coterie help COMMAND` prints the same text. Defaults are in parentheses. Every command accepts these options:",
    parametersOf({ ...root, arguments: [] }),
    root.description,
    ...sections,
  ].join("\n\n");
}

function groupPage(title: string, group: readonly Help[]): string {
  return [
    `# Commands: ${title.toLowerCase()}`,
    "The [index](README.md) lists all commands, global options and exit codes.",
    ...group.flatMap((command) => [`## ${command.command}`, ...sectionsOf(command)]),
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
