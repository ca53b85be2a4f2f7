/** Rewrites the patterns of `.stignore` and of ignore files in subdirectories as patterns for the top of the folder. */
import { folderLimits } from "../limits.ts";
import { escapeGlob, parseRule } from "./glob.ts";
import { defaultPatterns, isIgnoreFile, patternsIn, rulesProblem } from "./ignore-rules.ts";
import { parentOf } from "./paths.ts";
import { correctionsOf, syncthingCorrectionsOf } from "./pattern-mistakes.ts";
import { readingsOf, readStignore, translateStignore } from "./stignore.ts";

/** What goes before and after the top ignore file, since later patterns overrule earlier ones. */
export type RuleText = { readonly before: string; readonly after: string };

export const noRuleText: RuleText = { before: "", after: "" };

/** `texts` are by path, and `root` is the folder's directory. Returns why they are refused, if they are. */
export function ruleTextOf(
  texts: ReadonlyMap<string, string>,
  isWindows: boolean,
  root = "",
): RuleText | string {
  const { includesMax, stignoreLineCharsMax } = folderLimits;
  const { files, lines } = readStignore((path) => texts.get(path) ?? "", isWindows);
  if (files.size > includesMax + 1) return `includes over ${includesMax} files; combine them`;
  if (lines.flatMap(readingsOf).some(({ length }) => length > stignoreLineCharsMax))
    return `has a pattern of over ${stignoreLineCharsMax} characters; split it`;
  const patterns = lines.flatMap((line) => [
    ...readingsOf(line),
    ...syncthingCorrectionsOf(line, root),
  ]);
  const nested = [...texts.keys()].filter(isIgnoreFile).toSorted((a, b) => a.length - b.length);
  const translated = joinLines(translateStignore(patterns));
  const after = joinLines(
    nested.values().flatMap((path) => correctedBelow(parentOf(path), texts.get(path)!, root)),
  );
  if (translated === undefined || after === undefined)
    return "has over 1 MiB of patterns when they are spelled out; remove some";
  // an exception in `.stignore` does not lift the defaults
  const before = translated && `${translated}\n${defaultPatterns.join("\n")}\n`;
  return rulesProblem(before + after) ?? { before, after };
}

/** The top ignore file, with each mistaken pattern followed by its corrections. A text without mistakes stays as it is. */
export function correctedText(text: string, root: string): string {
  if (rulesProblem(text) !== undefined) return text;
  const lines = Array.from(patternsIn(text), (line) => [
    line,
    ...correctionsOf(line, { root, directory: "" }).map(({ glob }) => glob),
  ]);
  return lines.some(({ length }) => length > 1) ? lines.flat().join("\n") : text;
}

function* correctedBelow(directory: string, text: string, root: string): Generator<string> {
  for (const line of patternsIn(text)) {
    yield* patternsBelow(directory, line);
    for (const { glob, isFromTop } of correctionsOf(line, { root, directory }))
      yield* isFromTop ? [glob] : patternsBelow(directory, glob);
  }
}

export function patternsBelow(directory: string, text: string): IteratorObject<string> {
  const escaped = escapeGlob(directory);
  return patternsIn(text)
    .map(parseRule)
    .filter(({ glob }) => glob !== "")
    .map(({ isNegated, isAnchored, glob, needsDirectory }) =>
      [
        isNegated ? "!" : "",
        escaped && `/${escaped}`,
        isAnchored ? "/" : "/**/",
        glob,
        needsDirectory ? "/" : "",
      ].join(""),
    );
}

/** Undefined if it gets too long. It stops at one pattern more than `rulesProblem` allows. */
function joinLines(lines: IteratorObject<string>): string | undefined {
  let text = "";
  for (const line of lines.take(folderLimits.patternsMax + 1)) {
    text += `\n${line}`;
    if (text.length > folderLimits.ruleTextCharsMax) return undefined;
  }
  return text;
}
