import { commandHelp, type Help, visible } from "./command-help.ts";
import { code, sentence, table } from "./markdown.ts";

/** One page for each group of `coterie help`, and an index, by their paths in docs/reference. */
export async function commandPages(): Promise<Record<string, string>> {
  const { help, groups } = await commandHelp();
  const pages: Record<string, string> = { "commands/README.md": indexPage(help, groups) };
  for (const [title, group] of groups) pages[`commands/${fileOf(title)}`] = groupPage(title, group);
  return pages;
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
