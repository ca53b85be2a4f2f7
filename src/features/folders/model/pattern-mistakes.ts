/** Finds ignore patterns that cannot match what their author meant. They still apply as written. */
import { folderLimits } from "../limits.ts";
import { parseRule, tokensOf } from "./glob.ts";
import { isIgnoreFile, patternsIn } from "./ignore-rules.ts";
import { childOf, parentOf } from "./paths.ts";
import { flagsOf, readStignore, type StignoreLine } from "./stignore.ts";

export type Mistake = { readonly file: string; readonly pattern: string; readonly fix: string };

type Context = {
  /** The folder's directory on this machine. */
  readonly root: string;
  readonly isWindows: boolean;
  readonly ignoresDirectory: (path: string) => boolean;
};

type Check = readonly [sign: RegExp, fix: string];

const relativePath = "write the path from the directory of the ignore file, as in /docs/private";
const commonChecks: readonly Check[] = [
  [/\s(?:#(?!\d)|\/\/)/, "put the comment on a line of its own, or write [#] for a # in a name"],
  [/^\.[/\\]/, "begin it with / instead of ./"],
  [/^(?:~|\$HOME|[A-Za-z]:)[/\\]|(?:^|\/)\.\.?(?:\/|$)/, relativePath],
  [/[^/]\/\//, "remove the second slash"],
  [/^["'“‘].*["'”’],?$/, "remove the quotes"],
  [/^(?:[^\\]|\\.)*?\\[\p{L}\p{N}]|\w\\\*/u, "separate directories with /"],
  [/^\s|[^\S ] *$|[\u200b\ufeff]/, "remove the indentation or invisible characters"],
  [/^\*\.\w+[,; ]+\*\.|^[^{]*\w[,;]$/, "write one pattern on each line, without separators"],
  [/^\^|\\\.\w+\$$/, "use wildcards such as *.log instead of a regular expression"],
];
const gitChecks: readonly Check[] = [
  [/(?<!\\)\{[^{},]*,[^{}]*\}/, "write each alternative on a line of its own"],
  [/^\(\?[id]\)/, "remove the prefix, which only .stignore knows"],
];
const syncthingChecks: readonly Check[] = [
  [/^\(\?(?:di|id)\)/, "write (?d)(?i)"],
  [/(?<!\\)\{[^}]*$/, "close the {, or escape it"],
];

/** `texts` has all files with rules, by path. */
export function* mistakesIn(
  texts: ReadonlyMap<string, string>,
  context: Context,
): Generator<Mistake> {
  for (const [file, text] of texts) {
    if (!isIgnoreFile(file)) continue;
    for (const pattern of patternsIn(text)) {
      const fix = gitFix(file, pattern, context);
      if (fix !== undefined) yield { file, pattern, fix };
    }
  }
  const { lines } = readStignore((path) => texts.get(path) ?? "", context.isWindows);
  for (const line of lines) {
    const fix = syncthingFix(line, context);
    if (fix !== undefined) yield { file: line.file, pattern: line.written, fix };
  }
}

function gitFix(file: string, pattern: string, context: Context): string | undefined {
  if (isRemark(pattern) || pattern.length > folderLimits.stignoreLineCharsMax) return undefined;
  const { isNegated, glob } = parseRule(pattern);
  const fix = syntaxFix(pattern.slice(isNegated ? 1 : 0), gitChecks, context);
  const parent = parentOf(glob);
  if (fix !== undefined || !isNegated || !/^[^*?[\\]+$/.test(parent)) return fix;
  return context.ignoresDirectory(childOf(parentOf(file), parent))
    ? "no exception applies inside an ignored directory; ignore DIRECTORY/* instead"
    : undefined;
}

/** Only a pattern for every name matches this one. */
const anyName = "\u0001\u0002\u0003";

function syncthingFix({ written, meant }: StignoreLine, context: Context): string | undefined {
  if (isRemark(written)) return undefined;
  const flags = flagsOf(meant);
  const glob = meant.slice(flags.length);
  const fix = syntaxFix(glob, syncthingChecks, context);
  if (fix !== undefined || !flags.includes("!")) return fix;
  if (written !== meant)
    return "in an exception, separate directories with /, and escape with brackets, as in [[]";
  if (glob.startsWith("/")) return undefined;
  const parent = parentOf(glob);
  const isHidden =
    context.ignoresDirectory(anyName) || (parent !== "" && context.ignoresDirectory(parent));
  return isHidden
    ? "an exception reaches into ignored directories only with its full path, as in !/docs/keep"
    : undefined;
}

/** A comment in the style of the other format matches nothing, which is what was meant. */
const isRemark = (line: string): boolean => /^(?:#|\/\/|$)/.test(line.trim());

function syntaxFix(glob: string, checks: readonly Check[], { root }: Context): string | undefined {
  if (glob.startsWith(`${root}/`)) return relativePath;
  for (const [sign, fix] of [...checks, ...commonChecks]) if (sign.test(glob)) return fix;
  const isMalformed = tokensOf(parseRule(glob)) === undefined;
  return isMalformed ? "close or escape the [, and do not end with a backslash" : undefined;
}
