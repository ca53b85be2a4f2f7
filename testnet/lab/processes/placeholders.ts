/** Placeholders such as `{port}` in users' commands. `${port}` is none: it belongs to the shell. */
import { CoterieError } from "../../../src/core/errors.ts";
import { suggest } from "../../../src/core/suggest.ts";
import type { Env } from "../netns/namespaces.ts";

const placeholders = ["index", "address", "port", "peers", "addresses", "folder", "history"];
const wordInBraces = /(?<!\$)\{([a-z]+)\}/g;

/** Replaces all in one pass, since a path may itself contain a word in braces. */
export function fillPlaceholders(command: string, values: ReadonlyMap<string, string>): string {
  return command.replaceAll(wordInBraces, (written, word: string) => values.get(word) ?? written);
}

function wordsInBraces(command: string): string[] {
  return Array.from(command.matchAll(wordInBraces), ([, word = ""]) => word);
}

/** Throws `USAGE` for what is nearly a placeholder, such as `{prot}`. Other words in braces are for the shell. */
export function checkPlaceholders(command: string): void {
  for (const word of wordsInBraces(command)) {
    const meant = placeholders.includes(word) ? undefined : suggest(word, placeholders);
    if (meant === undefined) continue;
    throw new CoterieError("USAGE", `unknown placeholder {${word}} in "${command}"`, {
      hint: `did you mean {${meant}}?`,
    });
  }
}

/** Throws `USAGE` for `${port}` if nothing sets that variable: the shell would silently drop it. */
export function checkVariables(command: string, env: Env): void {
  for (const name of placeholders) {
    const written = `\${${name}}`;
    // The name alone may set it, as in `port=1` or `for port in`, unless it only labels its value.
    const bareName = new RegExp(`(?<![\\w{$./-])${name}\\b(?![./-]|[ =:"']*\\$\\{${name}\\})`);
    if (!command.includes(written) || name in env || bareName.test(command)) continue;
    throw new CoterieError("USAGE", `nothing sets the variable ${written} in "${command}"`, {
      hint: `write {${name}} for the placeholder, or $${name} for a variable that is set elsewhere`,
    });
  }
}

/** Throws `USAGE` for a command that tells nodes apart by their addresses: on loopback they have the same. */
export function checkLoopbackCommand(command: string): void {
  const used = new Set(wordsInBraces(command));
  const usesPorts = used.has("port") || used.has("peers");
  if (!used.has("addresses") && (usesPorts || !used.has("address"))) return;
  throw new CoterieError("USAGE", "on loopback all nodes have the same address", {
    hint: "instead of {address} and {addresses}, use {port}, on which the program listens, and {peers}, a list of HOST:PORT of all nodes",
  });
}
