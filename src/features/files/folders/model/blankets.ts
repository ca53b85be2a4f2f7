/**
 * A blanket is a pattern that ignores whatever a directory has, as `/storage/*`, `data/**` and `*` do. When the user asks for that
 * directory, its blankets are lifted. Patterns that choose by name, such as `.env` or `*.key`, still apply, since they guard secrets.
 */
import { isPlain } from "./glob-matcher.ts";
import { anyName, parseRule } from "./glob.ts";
import { RuleSet } from "./ignore-rules.ts";
import { childOf, nameOf } from "./paths.ts";

const lines = /[^\r\n]+/g;

function isBlanket(line: string, directory: string, foldsCase: boolean): boolean {
  const rule = parseRule(line);
  if (rule.isNegated || line.startsWith("#") || !/^[*?.]+$/.test(nameOf(rule.glob))) return false;
  const rules = new RuleSet(line, { foldsCase, matchesBytes: true });
  return rules.verdictOf(childOf(directory, `${anyName}.${anyName}`), true) === true;
}

/** `directory` is relative to the file that has the text. The other lines keep their numbers. */
export function withoutBlankets(text: string, directory: string, foldsCase: boolean): string {
  return text.replaceAll(lines, (line) => (isBlanket(line, directory, foldsCase) ? "" : line));
}

/** True if the text ignores every name everywhere, only to list the wanted files of the directory with exceptions such as `!*.c`. */
export function listsWantedFiles(text: string, directory: string): boolean {
  const all = text.match(lines) ?? [];
  const isWanted = (line: string): boolean => {
    const rule = parseRule(line);
    const glob = rule.glob.replace(/^\*\*\//, "");
    if (!rule.isNegated || rule.needsDirectory) return false;
    if (rule.isAnchored && glob === rule.glob) return glob.startsWith(`${directory}/`);
    return !isPlain({ ...rule, glob });
  };
  return all.some((line) => isBlanket(line, anyName, false)) && all.some(isWanted);
}
