/** Generates coterie(1), and a manual page for each top-level command, in the macros of man(7). */
import { commandHelp, type Help, type Parameter, visible } from "../reference/command-help.ts";
import { sentence } from "../reference/markdown.ts";
import { escapeRoff, item, literal, paragraphs, section } from "./roff.ts";

/** Returns the pages by their file names. They have no date, so that builds are reproducible. */
export async function manualPages(version: string): Promise<Map<string, string>> {
  const { help, groups } = await commandHelp();
  const pages = new Map<string, string>();
  const add = (name: string, summary: string, body: readonly string[]): void => {
    const lines = [
      `.TH ${escapeRoff(name.toUpperCase())} 1 "" "Coterie ${version}" "Coterie Manual"`,
      // Hyphenation would split flags and paths. Since groff 1.23, each paragraph restores HY and AD.
      ".nr HY 0\n.nh\n.ds AD l\n.ad l",
      ...section("NAME", [escapeRoff(`${name} - ${summary}`)]),
      ...body,
    ];
    pages.set(`${name}.1`, `${lines.join("\n")}\n`);
  };
  add("coterie", "peer-to-peer daemon for small groups of machines", mainPage(help, groups));
  for (const command of visible(help))
    add(pageName(command), command.summary, commandPage(command));
  return pages;
}

const pageName = ({ command }: Help): string => `coterie-${command}`;

function mainPage(help: Help, groups: ReadonlyMap<string, readonly Help[]>): string[] {
  const commands = [...groups].flatMap(([title, group]) => [
    `.SS ${escapeRoff(title)}`,
    ...group.map((command) => item(`${pageName(command)}(1)`, command.summary)),
  ]);
  return sectionsOf({ ...help, arguments: [] }, commands);
}

function commandPage(help: Help): string[] {
  return [
    ...sectionsOf(help, visible(help).flatMap(subsectionsOf)),
    ...section("SEE ALSO", [".BR coterie (1)", "lists the global options and the exit codes."]),
  ];
}

function sectionsOf(help: Help, commands: readonly string[]): string[] {
  return [
    ...section("SYNOPSIS", [`.B ${escapeRoff(help.usage)}`]),
    ...section("DESCRIPTION", descriptionOf(help)),
    ...section("OPTIONS", parametersOf(help)),
    ...section("COMMANDS", commands),
    ...section("EXAMPLES", literal(help.examples)),
  ];
}

function subsectionsOf(help: Help): string[] {
  const examples = help.examples.map((example) => `  ${example}`);
  return [
    `.SS ${escapeRoff(help.usage)}`,
    ...descriptionOf(help),
    ...parametersOf(help),
    ...(examples.length === 0 ? [] : [".PP", "Examples:", ...literal(examples)]),
    ...visible(help).flatMap(subsectionsOf),
  ];
}

function descriptionOf({ summary, description }: Help): string[] {
  return paragraphs(`${sentence(summary)}\n\n${description}`);
}

function parametersOf(help: Help): string[] {
  return [
    ...help.arguments.map((argument) => item(argument.name, meaningOf(argument))),
    ...help.options.map((option) => item(option.flags, meaningOf(option))),
  ];
}

function meaningOf({ description, choices }: Parameter): string {
  return choices === undefined ? description : `${description} (choices: ${choices.join(", ")})`;
}
