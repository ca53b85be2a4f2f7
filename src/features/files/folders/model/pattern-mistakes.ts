/**
 * Finds ignore patterns that cannot match what their author meant, and corrects them. Such a pattern applies both as written and as
 * corrected. An exception applies only as written, since a guess must never send a file.
 */
import { posix } from "node:path";
import { folderLimits } from "../limits.ts";
import { anyName, escapeGlob, parseRule, tokensOf } from "./glob.ts";
import { isIgnoreFile, patternsIn } from "./ignore-rules.ts";
import { childOf, parentOf } from "./paths.ts";
import { flagsOf, inAnyCase, readStignore, type StignoreLine } from "./stignore.ts";

export type Mistake = { readonly file: string; readonly pattern: string; readonly fix: string };

type Context = {
  /** The folder's directory on this machine. */
  readonly root: string;
  readonly isWindows: boolean;
  readonly ignoresDirectory: (path: string) => boolean;
};

type Sign = { test(glob: string): boolean };
/** A check without `correct` is about where the path begins, which `fromTop` corrects. */
type Check = readonly [sign: Sign, fix: string, correct?: (glob: string) => string[]];

const without =
  (part: RegExp) =>
  (glob: string): string[] => [glob.replace(part, "")];

const comment = /\s(?:#(?!\d)|\/\/).*/s;
const homeOrDrive = /^(?:~|\$HOME|[A-Za-z]:)[/\\]/;
const dots = /(?:^|\/)\.\.?(?:\/|$)/;
const relativePath = "write the path from the directory of the ignore file, as in /docs/private";
const commonChecks: readonly Check[] = [
  [
    comment,
    "put the comment on a line of its own, or write [#] for a # in a name",
    (glob) => [glob.replace(comment, "").trimEnd()],
  ],
  [/^\.[/\\]/, "begin it with / instead of ./", (glob) => [`/${glob.slice(2)}`]],
  [homeOrDrive, relativePath],
  [dots, relativePath],
  [/[^/]\/\//, "remove the second slash", (glob) => [glob.replaceAll(/\/+/g, "/")]],
  [/^["'“‘].*["'”’],?$/, "remove the quotes", without(/^.|["'”’],?$/g)],
  [/^\^|\\\.\w+\$$/, "use wildcards such as *.log instead of a regular expression", fromRegExp],
  [
    /^(?:[^\\]|\\.)*?\\[\p{L}\p{N}]|\w\\\*/u,
    "separate directories with /",
    (glob) => [glob.replaceAll(/\\(?![ #![\]])/g, "/")],
  ],
  [
    /^\s|[^\S ] *$|[\u200b\ufeff]/,
    "remove the indentation or invisible characters",
    (glob) => [glob.replaceAll(/[\u200b\ufeff]/g, "").trim()],
  ],
  [
    /^\*\.\w+[,; ]+\*\.|^[^{]*\w[,;]$/,
    "write one pattern on each line, without separators",
    (glob) => glob.split(/[,;] *| +(?=\*\.)/),
  ],
  [
    { test: (glob) => tokensOf(parseRule(glob)) === undefined },
    "close or escape the [, and do not end with a backslash",
    (glob) =>
      glob.endsWith("\\")
        ? [`${glob.slice(0, -1)}/`]
        : [glob.replaceAll(/(?<!\\)\[/g, "\\["), ...(glob.includes("]") ? [] : [`${glob}]`])],
  ],
];
const alternatives = /(?<!\\)\{([^{},]*,[^{}]*)\}/;
const gitChecks: readonly Check[] = [
  [
    /^\(\?[id]\)/,
    "remove the prefix, which only .stignore knows",
    (glob) => [
      glob.startsWith("(?i)") ? inAnyCase(glob.slice(4).replace("(?d)", "")) : glob.slice(4),
    ],
  ],
  [
    alternatives,
    "write each alternative on a line of its own",
    (glob) => spellOut(glob, alternatives, /, */),
  ],
  ...commonChecks,
];
const syncthingChecks: readonly Check[] = [
  [/^\(\?(?:di|id)\)/, "write (?d)(?i)", (glob) => [inAnyCase(glob.slice(5))]],
  [
    /(?<!\\)\{[^}]*$/,
    "close the {, or escape it",
    (glob) => [`${glob}}`, glob.replaceAll(/(?<!\\)\{/g, "\\{")],
  ],
  ...commonChecks,
];

function spellOut(glob: string, choice: RegExp, separator: RegExp): string[] {
  const [, list] = choice.exec(glob) ?? [];
  return list?.split(separator).map((each) => glob.replace(choice, () => each)) ?? [glob];
}

function fromRegExp(source: string): string[] {
  const wildcards: Record<string, string> = { ".*": "*", ".+": "?*", "+": "*", "\\d": "[0-9]" };
  const glob = `*${source}*`
    .replace(/^\*\^/, "/")
    .replace(/\$\*$/, "")
    .replaceAll(
      /\.[*+]|\+|\\./g,
      (part) => wildcards[part] ?? part.replace(/\\[sSwW]/, "?").at(-1)!,
    )
    .replaceAll(/\*+/g, "*")
    .replace(/^\/\*/, "*")
    .replace(/\/\*$/, "/");
  return spellOut(glob, /\(([^()]*)\)/, /\|/);
}

/** Where a pattern is written. `directory` is that of its ignore file. */
type Place = { readonly root: string; readonly directory: string };

/** The corrected forms of a line of an ignore file. With `isFromTop`, one is relative to the folder, and not to that file. */
export type Correction = { readonly glob: string; readonly isFromTop: boolean };

export function correctionsOf(line: string, place: Place): Correction[] {
  return isRemark(line) || line.trimStart().startsWith("!") ? [] : correct(line, gitChecks, place);
}

/** The same for `.stignore`, in its syntax. */
export function syncthingCorrectionsOf({ written, meant }: StignoreLine, root: string): string[] {
  const flags = flagsOf(meant);
  if (isRemark(written) || flags.includes("!")) return [];
  const all = correct(meant.slice(flags.length), syncthingChecks, { root, directory: "" });
  return all.map(({ glob }) => flags + glob);
}

/** A pattern can have several mistakes, and some corrections give several patterns. */
function correct(written: string, checks: readonly Check[], place: Place): Correction[] {
  if (written.length > folderLimits.stignoreLineCharsMax) return [];
  const corrections: Correction[] = [];
  const forms = new Set([written]);
  for (const glob of forms.values().take(folderLimits.correctionsMax)) {
    const check = checks.find(([sign, , corrected]) => corrected && sign.test(glob));
    for (const next of check?.[2]?.(glob) ?? []) forms.add(next);
    if (check !== undefined || /^!|^\/?$/.test(glob)) continue;
    const moved = fromTop(glob, place);
    if (moved !== undefined) corrections.push({ glob: moved, isFromTop: true });
    else if (glob !== written) corrections.push({ glob, isFromTop: false });
  }
  return corrections;
}

/** Rewrites a path that begins outside its directory. What it has up to the folder's own name is dropped. */
function fromTop(glob: string, { root, directory }: Place): string | undefined {
  const top = `${root.replaceAll("\\", "/")}/`;
  if (root !== "" && glob.startsWith(top)) return glob.slice(top.length - 1);
  if (!homeOrDrive.test(glob) && !dots.test(glob)) return undefined;
  const path = homeOrDrive.test(glob)
    ? glob.replace(homeOrDrive, "../")
    : posix.join(escapeGlob(directory), glob);
  if (!path.startsWith("../")) return `/${path}`;
  const outside = path.replace(/^(?:\.\.\/)+/, "/");
  const name = `/${posix.basename(top)}/`;
  return outside.includes(name) ? outside.slice(outside.indexOf(name) + name.length - 1) : outside;
}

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
  if (fix !== undefined || !isNegated) return fix;
  const names = glob.split("/").slice(0, -1);
  const firstWild = names.findIndex((name) => /^$|[*?[\\]/.test(name));
  const hiding = names
    .slice(0, firstWild < 0 ? undefined : firstWild)
    .map((_, at) => names.slice(0, at + 1).join("/"))
    .find((directory) => context.ignoresDirectory(childOf(parentOf(file), directory)));
  return hiding === undefined
    ? undefined
    : `no exception applies inside an ignored directory; put the lines !/${hiding}/ and /${hiding}/* before it`;
}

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
  return checks.find(([sign]) => sign.test(glob))?.[1];
}
