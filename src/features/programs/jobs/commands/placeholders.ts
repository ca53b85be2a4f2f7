/** Puts the name of a file into the command of `run --each`, as data. */
import { basename } from "node:path";
import { CoterieError } from "../../../../core/errors.ts";
import { quoteForSh } from "../../../../host/platform/shell.ts";

const placeholder = /\{\.?\}/g;
const posixShell = /^(?:a|ba|da|k|z)?sh$/;
/** As in `-o pipefail`. */
const shellOptionWithValue = /^(?:[-+][a-z]*o|--rcfile|--init-file)$/i;
/** These pass the word after `-c` to a shell. */
const shellWrapper = /^(?:flock|su|runuser|script|sg)$/;
/** These parse all their arguments again. */
const reparser = /^(?:ssh|watch|parallel)$/;
const interpreter = /^(?:node|perl|php|python|ruby|lua|Rscript)[\d.]*$/;
/** A second parser, which no quoting of ours reaches. */
const secondShell =
  /(?:^|[\s/;&|(])(?:eval|ssh|watch|parallel|(?:flock|su|runuser)\s.*\s-c|(?:a|ba|da|k|z|fi|t?c)?sh\s+(?:[-+\w]+\s+)*-\w*c\w*)\s[^]*\{\.?\}/;
const shellSyntax = /["'`$\\\n;&|<>()]/;
const stringSyntax = /["'`$\\\n{]/;

export function hasPlaceholder(word: string): boolean {
  return word.search(placeholder) >= 0;
}

/** Replaces `{}` with the name, and `{.}` with its stem. Throws `BAD_REQUEST` where the name would be parsed as code. */
export function commandFor(words: readonly string[], name: string): string[] {
  const shellAt = codeIndex(words, posixShell, /^-[a-zA-Z]*c[a-zA-Z]*$/);
  const scriptAt = shellAt >= 0 ? shellAt : wrappedScriptIndex(words);
  const hasReparser = reparser.test(basename(words[0] ?? ""));
  const otherShellAt = codeIndex(words, /^(?:fi|t?c)sh$/, /^-[a-z]*c$/);
  const programAt = codeIndex(words, interpreter, /^(?:-[a-z]*[cepr]|--eval)$/i);
  return words.map((word, at) => {
    if (!hasPlaceholder(word)) return word;
    const isReparsed =
      hasReparser || at === otherShellAt || (at === scriptAt && secondShell.test(word));
    if ((isReparsed && shellSyntax.test(name)) || (at === programAt && stringSyntax.test(name))) {
      throw new CoterieError(
        "BAD_REQUEST",
        `the file name ${JSON.stringify(name)} would run as code`,
        {
          hint: "pass {} as an argument after the script, or rename the file",
        },
      );
    }
    return at === scriptAt ? fillScript(word, name) : fillWord(word, name);
  });
}

/** The index of the code that `program` gets with `flag`, or -1. The program may follow a wrapper such as `env`. */
function codeIndex(words: readonly string[], program: RegExp, flag: RegExp): number {
  const programAt = words.findIndex((word) => program.test(basename(word)));
  if (programAt < 0) return -1;
  let hasFlag = false;
  for (let at = programAt + 1; at < words.length; at++) {
    const word = words[at]!;
    if (!/^[-+]/.test(word)) return hasFlag ? at : -1;
    hasFlag ||= flag.test(word);
    if (program === posixShell && shellOptionWithValue.test(word)) at++;
  }
  return -1;
}

/** The script has several words, unlike the argument in `flock FILE wc -c {}`. */
function wrappedScriptIndex(words: readonly string[]): number {
  if (!shellWrapper.test(basename(words[0] ?? ""))) return -1;
  const flagAt = words.findIndex((word) => word === "-c" || word === "--command");
  return flagAt >= 0 && /\s/.test(words[flagAt + 1] ?? "") ? flagAt + 1 : -1;
}

function valueOf(token: string, name: string, startsWord: boolean): string {
  const value = token === "{}" ? name : name.replace(/(?<=.)\.[^.]*$/, "");
  // a file named -rf is not an option
  return startsWord && value.startsWith("-") ? `./${value}` : value;
}

function fillWord(word: string, name: string): string {
  return word.replaceAll(placeholder, (token, at: number) => valueOf(token, name, at === 0));
}

/** The name goes into variables, which the shell does not parse, so it cannot run even if the quoting is misjudged. */
function fillScript(script: string, name: string): string {
  let assignments = "";
  const filled = script.replaceAll(placeholder, (token, at: number) => {
    const before = script.slice(0, at);
    const value = valueOf(token, name, /(?:^|\s)["']?$/.test(before));
    if (quoteForSh(value) === value) return value;
    const variable = `coterie_name_${at}`;
    assignments += `${variable}=${quoteForSh(value)}; `;
    // ${x+"$x"} is one word both inside and outside double quotes
    return endsInSingleQuotes(before) ? `'"$${variable}"'` : `\${${variable}+"$${variable}"}`;
  });
  return assignments + filled;
}

function endsInSingleQuotes(script: string): boolean {
  const closers: string[] = [];
  for (let at = 0; at < script.length; at++) {
    const char = script[at]!;
    const closer = closers.at(-1);
    if (char === closer) closers.pop();
    else if (closer === "'" || closer === "\n") continue;
    else if (char === "\\") at++;
    else if (char === "(" && (closer !== '"' || script[at - 1] === "$")) closers.push(")");
    else if (char === '"' || char === "`") closers.push(char);
    else if (closer === '"') continue;
    else if (char === "'") closers.push(char);
    else if (char === "#" && /\s/.test(script[at - 1] ?? " ")) closers.push("\n");
  }
  return closers.at(-1) === "'";
}
