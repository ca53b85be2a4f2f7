/** Shell completion: a small script asks `coterie complete -- WORDS`, which looks the words up in commander's tree. */
import { Argument, type Option } from "commander";
import type { Command } from "./command.ts";
import type { CommandContext } from "./context.ts";
import { findSubcommand } from "./verbs.ts";

/** Declares `completion`, for people, and `complete`, for the scripts. */
export function completionCommands(root: Command): void {
  root
    .command("completion")
    .helpGroup("More:")
    .summary("print a completion script for your shell")
    .addArgument(new Argument("<shell>", "your shell").choices(Object.keys(scripts)))
    .examples(
      "coterie completion bash > ~/.local/share/bash-completion/completions/coterie",
      "coterie completion zsh > ~/.zfunc/_coterie",
      "coterie completion fish > ~/.config/fish/completions/coterie.fish",
    )
    .run(async ({ out }: CommandContext, shell: keyof typeof scripts) => {
      const script = scripts[shell];
      await (out.json ? out.printJson({ shell, script }) : out.write(script));
    });
  root
    .command("complete", { hidden: true })
    .argument("[words...]")
    .run(async ({ out }: CommandContext, words: string[]) => {
      for (const word of await complete(root, words)) await out.printLine(word);
    });
}

const scripts = {
  bash: `_coterie() { COMPREPLY=($(coterie complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)); }
complete -o default -F _coterie coterie
`,
  zsh: `#compdef coterie
_coterie() {
  local -a found=("\${(@f)$(coterie complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n $found ]]; then compadd -a found; else _files; fi
}
if [[ \${funcstack[1]} == _coterie ]]; then _coterie; else compdef _coterie coterie; fi
`,
  fish: `function __coterie
  coterie complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null | string match -r '.+'
  or __fish_complete_path (commandline -ct)
end
complete -c coterie -f -a '(__coterie)'
`,
};

/** What may stand in the place of the last word. Empty where a file or free text belongs. */
export async function complete(root: Command, words: readonly string[]): Promise<string[]> {
  const given = words[0] === "help" ? words.slice(1) : words;
  const last = given.at(-1) ?? "";
  let command = root;
  let options = [...root.options];
  let awaited: Option | undefined;
  let count = 0;
  for (const word of given.slice(0, -1)) {
    if (awaited !== undefined) awaited = undefined;
    else if (word.startsWith("-")) {
      awaited = options.find(
        (option) => [option.long, option.short].includes(word) && option.required,
      );
    } else {
      const next = findSubcommand(command, word) as Command | undefined;
      if (next === undefined) count++;
      else {
        await next.load();
        command = next;
        options = [...options, ...next.options];
      }
    }
  }
  const argument = command.registeredArguments[count];
  const candidates =
    awaited !== undefined
      ? awaited.argChoices
      : last.startsWith("-")
        ? options.flatMap(({ long, short }) => [long ?? "", short ?? ""])
        : (argument?.argChoices ?? subcommandWords(command, last));
  return (candidates ?? []).filter((word) => word !== "" && word.startsWith(last));
}

/** Returns at most one word for each subcommand, so that its aliases do not crowd the list. */
function subcommandWords(group: Command, start: string): string[] {
  return group
    .createHelp()
    .visibleCommands(group)
    .flatMap(
      (each) => [each.name(), ...each.aliases()].find((word) => word.startsWith(start)) ?? [],
    );
}
