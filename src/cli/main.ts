/** The command line: finds the command, runs it, and turns an error into one line and an exit code. */
import { type Command as Commander, CommanderError } from "commander";
import { CoterieError, exitCodes } from "../core/errors.ts";
import { addOwnDataDir } from "../host/data-dir/own-files.ts";
import { resolveDataDir } from "../host/data-dir/data-dir.ts";
import { handleClosedOutput } from "./closed-output.ts";
import { Command } from "./command.ts";
import { completionCommands } from "./completion.ts";
import { CommandContext } from "./context.ts";
import { explainOlderDaemon } from "./older-daemon.ts";
import { parseDurationOption } from "./options.ts";
import { type Io, printError, processIo } from "./output.ts";
import { checkSecretOutput } from "./secret-output.ts";
import { addVerbAliases } from "./verbs.ts";
import { writeViolationsToFile } from "./violations-file.ts";
import { avoidExitDeadlock } from "../host/platform/garbage-collector.ts";

export type CommandGroup = {
  readonly title: string;
  readonly commands: readonly {
    readonly name: string;
    readonly summary: string;
    /** Loads the module that declares the command's arguments, options and subcommands. */
    readonly load: () => Promise<(command: Command) => void>;
  }[];
};

/** All that a program has at its first word. */
export type CommandList = {
  readonly groups: readonly CommandGroup[];
  /** @internal The commands that `help` lists without `--all`, by the titles of their uses. */
  readonly mainUses?: Readonly<Record<string, readonly string[]>>;
  /** First words that people try, with the command they mean. */
  readonly synonyms: Readonly<Record<string, string>>;
  /** Loads the commands of plugins for `help`, and when the first word is none of the others. */
  readonly plugins?: (dataDir: string) => Promise<CommandGroup>;
  /** @internal Says why no daemon is running. */
  readonly explainNotRunning?: (call: CommandContext, error: CoterieError) => Promise<CoterieError>;
};

/** Resolves with the exit code, when all output is handed to the system. */
export async function main(
  words: readonly string[],
  commands: CommandList,
  io: Io = processIo(),
): Promise<number> {
  avoidExitDeadlock();
  writeViolationsToFile();
  const root = createProgram(commands, io);
  handleClosedOutput(io, root);
  const run = async (): Promise<number> => {
    await addPluginCommands(root, commands, words, io);
    return runProgram(root, words, io, commands.explainNotRunning);
  };
  const code = await run().catch((error: unknown) =>
    printError(io, error, {
      json: hasFlag(words, "--json"),
      debug: hasFlag(words, "--debug"),
      dataDir: root.opts()["dataDir"],
    }),
  );
  await waitForDrain(io.stdout);
  await waitForDrain(io.stderr);
  return code;
}

export function createProgram(commands: CommandList, io: Io): Command {
  const { groups, mainUses = {}, synonyms } = commands;
  const root = createRoot()
    .summary("a peer-to-peer network of your own machines, with shared state and no server")
    .description(
      "Exit codes: 0 ok, 1 error, 2 usage, 3 daemon not running, 4 timed out, 5 partly done, 6 refused, 7 no majority, 130 after Ctrl-C.",
    )
    .examples(
      "coterie up --detach             # start this machine's node",
      "coterie invite                  # print a ticket for another machine",
      "coterie up --detach --join      # on that machine: join with the ticket",
      "coterie kv put hello world      # write a key; kv get reads it anywhere",
      "coterie folder add ~/notes      # keep a directory in sync",
      "coterie status                  # see who is connected and in sync",
      "coterie testnet                 # try five nodes on this machine",
      "coterie testnet partition-test  # watch a network split and heal",
    )
    .synonyms(synonyms)
    .configureOutput({ writeOut: (text) => io.stdout.write(text) })
    .hook("preSubcommand", (_root, command) => (command as Command).load());
  for (const [title, names] of Object.entries(mainUses)) root.mainUses.set(title, names);
  for (const group of groups) addCommands(root, group);
  completionCommands(root);
  return root;
}

function addCommands(root: Command, { title, commands }: CommandGroup): void {
  for (const { name, summary, load } of commands) {
    root.command(name).helpGroup(`${title}:`).summary(summary).lazy(load);
  }
}

async function addPluginCommands(
  root: Command,
  { plugins }: CommandList,
  words: readonly string[],
  io: Io,
): Promise<void> {
  const { operands } = root.parseOptions([...words]);
  const name = operands[0] === "help" ? operands[1] : operands[0];
  const isKnown = root.commands.some((command) => command.name() === name);
  if (operands.length === 0 || isKnown || plugins === undefined) return;
  try {
    const group = await plugins(resolveDataDir(root.opts()["dataDir"], io.env));
    addCommands(root, group);
    if (group.commands.length > 0)
      root.mainUses.set(
        group.title,
        group.commands.map((command) => command.name),
      );
    addVerbAliases(root);
  } catch (error) {
    if (name !== undefined) throw error;
    io.stderr.write("warning: the commands of plugins are not listed; run: coterie doctor\n");
  }
}

/** A tree without subcommands, with the options that every command has. */
export function createRoot(): Command {
  return new Command("coterie")
    .option(
      "--data-dir <dir>",
      "data directory (COTERIE_DATA_DIR, or $XDG_DATA_HOME/coterie; on Windows %LOCALAPPDATA%\\coterie)",
    )
    .option("--json", "print one JSON document, or JSON lines for streams")
    .option("--timeout <time>", "how long to wait, such as 500ms or 2m (30s)", parseDurationOption)
    .option("--debug", "print stack traces for errors")
    .exitOverride()
    .configureHelp({
      showGlobalOptions: true,
      helpWidth: 80,
      minWidthToWrap: 24,
      commandDescription,
    });
}

/** The summary as a sentence, then the details. */
function commandDescription(command: Commander): string {
  const summary = command.summary();
  const details = command.description();
  const sentence = `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
  return details === "" ? sentence : `${sentence}\n\n${details}`;
}

/** As `main`, but throws errors instead of printing them. */
export async function runCommand(
  words: readonly string[],
  commands: CommandList,
  io: Io,
): Promise<number> {
  return runProgram(createProgram(commands, io), words, io);
}

async function runProgram(
  root: Command,
  words: readonly string[],
  io: Io,
  explainNotRunning?: CommandList["explainNotRunning"],
): Promise<number> {
  const expanded = expandHelp(root, words);
  if (commandIndex(root, expanded) < 0 && hasFlag(words, "--json")) {
    // help for programs describes all verbs
    for (const command of root.commands) await (command as Command).load();
  }
  try {
    await root.parseAsync(expanded, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode; // help was printed
    throw error;
  }
  const call = new CommandContext(io, root.opts());
  const disown = addOwnDataDir(() => call.dataDir);
  try {
    if (root.invocation) await checkSecretOutput(root.invocation.command, call);
    return (await root.invocation?.run(call)) ?? exitCodes.ok;
  } catch (thrown) {
    const error = call.errorToReport(thrown);
    const isAbsent = error instanceof CoterieError && error.code === "NOT_RUNNING";
    if (isAbsent && call.usedClient && explainNotRunning)
      throw await explainNotRunning(call, error);
    throw await explainOlderDaemon(error, call.usedClient);
  } finally {
    disown();
  }
}

/** `help kv put` is `kv put --help`, and `--version` is `version`. */
function expandHelp(root: Command, words: readonly string[]): string[] {
  const first = commandIndex(root, words);
  if (words[first] === "help") {
    const rest = words.toSpliced(first, 1);
    const topic = commandIndex(root, rest);
    return [...(topic < 0 ? rest : rest.with(topic, root.topicOf(rest[topic]!))), "--help"];
  }
  const flag = words.findIndex((word) => word === "--version" || word === "-V");
  return first < 0 && flag >= 0 ? ["version", ...words.toSpliced(flag, 1)] : [...words];
}

/** The index of the first word after global options and their values; -1 if there is none. */
function commandIndex(root: Command, words: readonly string[]): number {
  let isValue = false;
  return words.findIndex((word) => {
    if (!isValue && !word.startsWith("-")) return true;
    isValue = !isValue && root.options.some(({ long, required }) => required && long === word);
    return false;
  });
}

/** Whether a flag is given that matters even when the rest cannot be parsed. */
function hasFlag(words: readonly string[], flag: string): boolean {
  const end = words.indexOf("--");
  return (end < 0 ? words : words.slice(0, end)).includes(flag);
}

function waitForDrain(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => stream.write("", () => resolve()));
}
