/**
 * Commander's `Command` with what it lacks: a branch of the tree that is loaded when it is used, examples, help as
 * JSON, and errors of one line with a hint.
 *
 * Parsing only records which handler is to run, so that a scenario file can be checked before anything starts.
 */
import { Command as Commander, type Help, type HelpContext, type Option } from "commander";
import { CoterieError } from "../core/errors.ts";
import { suggest } from "../core/suggest.ts";
import { expandHome } from "../host/data-dir/data-dir.ts";
import type { CommandContext } from "./context.ts";
import { ignoredWordProblem } from "./ignored-flags.ts";
import { addVerbAliases, findSubcommand, spellingsOf } from "./verbs.ts";

/** Gets the arguments and then the options, as `Command` declares them. Resolves with the exit code if it is not 0. */
type Handler<Given extends readonly unknown[]> = (
  call: CommandContext,
  ...given: Given
) => Promise<number | void>;

export type Invocation = {
  readonly command: Command;
  run(call: CommandContext): Promise<number | void>;
};

const messageCharactersMax = 200;

/** Verbs that are close enough to suggest for each other, but not to run. */
const relatedVerbs: readonly (readonly string[])[] = [
  [...spellingsOf("ls"), "status", "show"],
  [...spellingsOf("rm"), "revoke"],
];

const takesPath = /<(?:file|dir|folder|path)\b/;

const invalidChoice = /^command-argument value '(.*)' is invalid for .*Allowed choices are (.*)$/s;

export class Command extends Commander {
  /** A reader that goes away (`| head`) does not end it or its subcommands. */
  ignoresClosedOutput = false;
  /** @internal What to tell users who give an option of another command or tool. */
  readonly unknownOptionHints: Map<string, string> = new Map();
  /** @internal Set on the root: the commands that its help lists without `--all`, by the titles of their uses. */
  readonly mainUses: Map<string, readonly string[]> = new Map();
  /** @internal The values that the command line has for each option. */
  readonly optionTexts: Map<Option, string[]> = new Map();
  /** What the last parse found; set on the root. */
  invocation: Invocation | undefined;
  #declare: (() => Promise<(command: Command) => void>) | undefined;
  #examples: readonly string[] = [];
  #synonyms: ReadonlyMap<string, string> = new Map();

  constructor(name?: string) {
    super(name);
    this.helpCommand(false);
    this.on("command:*", ([word]: string[]) => this.#refuseCommand(word ?? ""));
  }

  override createCommand(name?: string): Command {
    return new Command(name);
  }

  /** Shells do not expand the `~` of `--out=~/x`, so options that take a path do. */
  override addOption(option: Option): this {
    if (takesPath.test(option.flags)) {
      const parse = option.parseArg?.bind(option) ?? ((path: string): unknown => path);
      option.argParser((path, previous: unknown) => parse(expandHome(path), previous));
    }
    if (option.required) {
      this.on(`option:${option.name()}`, (text: string) =>
        this.optionTexts.set(option, [...(this.optionTexts.get(option) ?? []), text]),
      );
    }
    // Commander sets this default before it parses, when a lazy command has no options yet.
    if (option.negate) this.setOptionValueWithSource(option.attributeName(), true, "default");
    return super.addOption(option);
  }

  /** Aliases appear in lists of subcommands, but not in usage lines. */
  override createHelp(): Help {
    const help = super.createHelp();
    const usage = help.commandUsage.bind(help);
    help.commandUsage = (command) => usage(command).replace(`|${command.alias()}`, "");
    return help;
  }

  /** What declares the rest of this command, once it is used. */
  lazy(declare: () => Promise<(command: Command) => void>): this {
    this.#declare = declare;
    return this;
  }

  async load(): Promise<void> {
    const declare = this.#declare;
    this.#declare = undefined;
    if (declare === undefined) return;
    (await declare())(this);
    addVerbAliases(this);
  }

  /** @internal Adds the subcommand that runs if none is named. A mistyped subcommand is still refused. */
  defaultCommand(name: string): Command {
    this.hook("preSubcommand", () => {
      const [word = name] = this.args;
      if (!word.startsWith("-") && !findSubcommand(this, word)) this.#refuseCommand(word);
    });
    return this.command(name, { isDefault: true });
  }

  examples(...examples: readonly string[]): this {
    this.#examples = examples;
    return this;
  }

  /** Further words that people try, with the subcommand they mean. */
  synonyms(synonyms: Readonly<Record<string, string>>): this {
    this.#synonyms = new Map(Object.entries(synonyms));
    return this;
  }

  /** The subcommand that a word names or stands for. */
  topicOf(word: string): string {
    if (findSubcommand(this, word)) return word;
    return this.#synonymOf(word)?.split(" ")[0] ?? word;
  }

  #synonymOf(word: string): string | undefined {
    return spellingsOf(word).flatMap((each) => this.#synonyms.get(each) ?? [])[0];
  }

  run<Given extends readonly unknown[]>(handler: Handler<Given>): this {
    return this.action((...given: unknown[]) => {
      const problem = ignoredWordProblem(this);
      if (problem !== undefined) this.#refuse(problem, `leave it out; ${this.#seeHelp}`);
      const all = [...given.slice(0, -2), this.optsWithGlobals()] as unknown as Given;
      const root = this.#ancestors().at(-1) ?? this;
      root.invocation = { command: this, run: (call) => handler(call, ...all) };
    });
  }

  /** As `run`, for a command whose `--prefix` may also be given as its only argument. */
  runWithPrefix<Options extends object>(handler: Handler<[Options]>): this {
    return this.argument("[prefix]", "the same as --prefix").run(
      (call, prefix: string | undefined, options: Options) => {
        if (prefix === undefined) return handler(call, options);
        if ("prefix" in options) this.#refuse("the prefix is given twice");
        return handler(call, { ...options, prefix });
      },
    );
  }

  /** `kv put`; empty for the root. */
  get path(): string {
    return this.#ancestors()
      .slice(0, -1)
      .map((command) => command.name())
      .toReversed()
      .join(" ");
  }

  /** This command and those above it. */
  #ancestors(): Command[] {
    const parent = this.parent as Command | null;
    return parent === null ? [this] : [this, ...parent.#ancestors()];
  }

  get outlivesReader(): boolean {
    return this.#ancestors().some((command) => command.ignoresClosedOutput);
  }

  get #visibleNames(): string[] {
    return this.createHelp()
      .visibleCommands(this)
      .map((command) => command.name());
  }

  #refuseCommand(word: string, names = this.#visibleNames): never {
    const related = relatedVerbs.find((words) => words.includes(word));
    const known = related?.find((one) => names.includes(one));
    const meant = this.#synonymOf(word) ?? known ?? suggest(word, names);
    const hint = meant && `did you mean "${[this.path, meant].join(" ").trimStart()}"?`;
    return this.#refuse(`unknown command "${[this.path, word].join(" ").trimStart()}"`, hint);
  }

  get #seeHelp(): string {
    return `see: coterie help ${this.path}`.trimEnd();
  }

  #refuse(message: string, hint = this.#seeHelp): never {
    const isLong = message.length > messageCharactersMax;
    const text = isLong ? `${message.slice(0, messageCharactersMax)}…` : message;
    throw new CoterieError("USAGE", text, { hint });
  }

  /** Every error of the parser comes through here, as `error: MESSAGE` with a suggestion on a second line. */
  override error(message: string): never {
    const [, full = message, meant] =
      /^error: (.*?)\.?(?:\n\(Did you mean (.*)\?\))?$/s.exec(message) ?? [];
    // A surplus argument or the value of a mistyped option may be a secret, such as a ticket or a proxy's password.
    const text = full
      .replace(/^(unknown option '[^=:]+[=:]).+/s, "$1…'")
      .replace(/^(too many arguments.*? but got \d+):.*/s, "$1");
    const hint = this.unknownOptionHints.get(/^unknown option '([^=']+)/.exec(text)?.[1] ?? "");
    if (hint !== undefined) return this.#refuse(text, hint);
    if (meant !== undefined) return this.#refuse(text, `did you mean "${meant}"?`);
    const [, word, choices] = invalidChoice.exec(text) ?? [];
    if (word !== undefined) return this.#refuseCommand(word, choices?.split(", "));
    const mayBeValue = text.startsWith("unknown option") && this.registeredArguments.length > 0;
    const escape = mayBeValue ? "put -- before a value that begins with a hyphen; " : "";
    return this.#refuse(text, `${escape}${this.#seeHelp}`);
  }

  /** Commander prints all help where a subcommand is missing. */
  override help(context?: HelpContext | ((text: string) => string)): never {
    const isMissing = typeof context === "object" && context.error;
    if (!isMissing || this.parent === null) return super.help();
    const message = `"${this.path}" needs a command: ${this.#visibleNames.join(", ")}`;
    throw new CoterieError("USAGE", message, { hint: this.#seeHelp });
  }

  override helpInformation(context?: HelpContext): string {
    if (this.optsWithGlobals()["json"] === true) return `${JSON.stringify(this.#describe())}\n`;
    const examples = this.#examples.map((example) => `  ${example}\n`);
    const text = super.helpInformation(context);
    if (this.parent === null && examples.length > 0) {
      // the list of all commands is long, so a newcomer's come before it, and the details after
      const [usage, summary, details, ...lists] = text.trimEnd().split("\n\n");
      const start = `Start here:\n${examples.join("").trimEnd()}`;
      const isBrief = this.mainUses.size > 0 && !this.args.includes("--all");
      const rest = isBrief ? this.#briefHelp(start) : [start, ...lists, details];
      return `${[usage, summary, ...rest].join("\n\n")}\n`;
    }
    return examples.length === 0 ? text : `${text}\nExamples:\n${examples.join("")}`;
  }

  /** Returns the paragraphs of the short help. `start` comes late, so that it stays on a small screen. */
  #briefHelp(start: string): string[] {
    const listed = [...this.mainUses.values()].flat();
    const width = Math.max(...listed.map((name) => name.length));
    const lineOf = (name: string): string =>
      `  ${name.padEnd(width)}  ${findSubcommand(this, name)?.summary() ?? ""}`;
    const more = this.#visibleNames.length - listed.length;
    return [
      ...this.mainUses
        .entries()
        .map(([title, names]) => [`${title}:`, ...names.map(lineOf)].join("\n")),
      start,
      `Run "coterie help COMMAND" for details, or "coterie help --all" for ${more} more.`,
    ];
  }

  #describe(): object {
    return {
      command: this.path,
      usage: this.createHelp().commandUsage(this),
      summary: this.summary(),
      description: this.description(),
      arguments: this.registeredArguments.map((argument) => ({
        name: argument.name(),
        description: argument.description,
        required: argument.required,
        variadic: argument.variadic,
        choices: argument.argChoices,
      })),
      options: this.options.map(({ flags, description, argChoices }) => ({
        flags,
        description,
        choices: argChoices,
      })),
      examples: this.#examples,
      commands: this.commands.map((command) => (command as Command).#describe()),
    };
  }
}
