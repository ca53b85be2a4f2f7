import { describe, expect, test } from "vitest";
import type { Command } from "../../src/cli/command.ts";
import { complete } from "../../src/cli/completion.ts";
import { type CommandList, createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { runPiped } from "../../harness/cli-terminal.ts";

const families = [
  ["ls", "list"],
  ["rm", "del", "delete", "remove"],
];
const otherWords = (verb: string): string[] =>
  families.find((words) => words.includes(verb))?.filter((word) => word !== verb) ?? [];

/** Returns the command that a line selects, with the arguments that its handler gets. */
async function meaning(line: string, list: CommandList = commands): Promise<string> {
  const root = createProgram(list, processIo());
  await root.parseAsync(line.split(" "), { from: "user" });
  const { path, processedArgs } = root.invocation!.command;
  return [path, ...processedArgs].join(" ").trim();
}

const offered = (line: string) => complete(createProgram(commands, processIo()), line.split(" "));
const help = (line: string) => runPiped(["help", ...line.split(" ")], "/d");

type Case = [typed: string, declared: string, args: string];

async function casesOf(group: Command): Promise<Case[]> {
  await group.load();
  const respell = (verb: string, args: string): Case[] =>
    otherWords(verb).map((word) => [`${group.path} ${word}`, `${group.path} ${verb}`, args]);
  const cases =
    group.registeredArguments[0]?.argChoices?.flatMap((verb) => respell(verb, "")) ?? [];
  for (const command of group.commands) {
    cases.push(...respell(command.name(), " del".repeat(command.registeredArguments.length)));
    cases.push(...(await casesOf(command as Command)));
  }
  return cases;
}
const cases = await casesOf(createProgram(commands, processIo()));

test("the cases include subcommands, and verbs that are arguments", () => {
  expect(cases.map(([typed]) => typed)).toEqual(
    expect.arrayContaining(["kv rm", "record del", "members rm", "invite list"]),
  );
});

test.each(cases)("%s is %s, also in help and completion", async (typed, declared, args) => {
  expect(await meaning(typed + args)).toBe(declared + args);
  expect(await help(typed)).toEqual(await help(declared));
  expect(await offered(`${typed} -`)).toEqual(await offered(`${declared} -`));
});

test("completion offers one spelling of each command", async () => {
  expect(await offered("kv l")).toEqual(["ls"]);
  expect(await offered("kv li")).toEqual(["list"]);
  expect(await offered("kv r")).toEqual(["rm"]);
});

const nothing = async (): Promise<void> => undefined;

function declarePlugin(todo: Command): void {
  const group = (name: string, ...verbs: string[]): Command => {
    const made = todo.command(name);
    for (const verb of verbs) made.command(verb).run(nothing);
    return made;
  };
  group("plain", "list", "delete", "put");
  group("both", "rm", "del", "ls", "list");
  group("own", "rm").command("drop").alias("del").run(nothing);
  group("text", "rm", "ls").argument("[text]").run(nothing);
  group("default", "rm").command("add [text]", { isDefault: true }).run(nothing);
}

describe("in a plugin's commands", () => {
  const todo = { name: "todo", summary: "keep lists", load: async () => declarePlugin };
  const list: CommandList = { groups: [{ title: "Plugins", commands: [todo] }], synonyms: {} };

  test.each([
    ["plain ls", "plain list"],
    ["plain rm", "plain delete"],
    ["plain set", "plain put"],
    ["both rm", "both rm"],
    ["both del", "both del"],
    ["both list", "both list"],
    ["both delete", "both del"],
    ["own del", "own drop"],
    ["text del", "text del"],
    ["text list", "text ls"],
    ["default del", "default add del"],
  ])("%s means %s", async (typed, meant) => {
    expect(await meaning(`todo ${typed}`, list)).toBe(`todo ${meant}`);
  });

  test("a word that could mean two commands is refused", async () => {
    await expect(meaning("todo both remove", list)).rejects.toThrow("unknown command");
  });
});
