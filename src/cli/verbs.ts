/** Tools disagree on what to call listing and removing, so every group of commands accepts all the usual words. */
import type { Argument, Command } from "commander";

const interchangeable: readonly (readonly string[])[] = [
  ["ls", "list"],
  ["rm", "del", "delete", "remove"],
];

/** Releases gave these to every command of that name, so they apply even where other aliases would be ambiguous. */
const releasedAliases: ReadonlyMap<string, string> = new Map([
  ["ls", "list"],
  ["put", "set"],
  ["del", "delete"],
]);

/** Returns the word, followed by those that mean the same. */
export function spellingsOf(word: string): string[] {
  const same = interchangeable.find((words) => words.includes(word)) ?? [];
  return [...new Set([word, ...same])];
}

export function findSubcommand(group: Command, word: string): Command | undefined {
  return group.commands.find((each) => each.name() === word || each.aliases().includes(word));
}

/** Adds the other spellings of the verbs in a fully declared tree. A word that has a meaning already keeps it. */
export function addVerbAliases(group: Command): void {
  const [first] = group.registeredArguments;
  if (first !== undefined) addChoiceAliases(first);
  if (takesOnlyVerbs(group)) {
    for (const words of interchangeable) {
      const [only, another] = new Set(words.flatMap((word) => findSubcommand(group, word) ?? []));
      if (only !== undefined && another === undefined)
        only.aliases(words.filter((word) => !findSubcommand(group, word)));
    }
  }
  for (const command of group.commands) {
    const alias = releasedAliases.get(command.name());
    if (alias !== undefined && !findSubcommand(group, alias)) command.alias(alias);
    addVerbAliases(command);
  }
}

/** False if the next word may be an argument, and for the root, where a verb does not say what it acts on. */
function takesOnlyVerbs(group: Command): boolean {
  const hasDefault = Boolean(Reflect.get(group, "_defaultCommandName")); // Commander has no getter.
  return group.parent !== null && group.registeredArguments.length === 0 && !hasDefault;
}

/** Some commands, such as `members`, take their verb as an argument with choices. */
function addChoiceAliases(argument: Argument): void {
  const choices = argument.argChoices;
  const parse = argument.parseArg?.bind(argument);
  if (choices === undefined || parse === undefined) return;
  argument.argParser((word, previous: unknown) => {
    const meant = spellingsOf(word).filter((each) => choices.includes(each));
    return parse(meant.length === 1 ? meant[0]! : word, previous);
  });
}
