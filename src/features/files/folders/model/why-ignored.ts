/** Finds the line that ignores a path. It tries the lines one by one, so it is for a user's question and not for a scan. */
import { ignoringLayer, type Layer, pathBelow } from "./git-layers.ts";
import { Gitignore } from "./gitignore.ts";
import { defaultPatterns, type IgnoreRules, isIgnoreFile, RuleSet } from "./ignore-rules.ts";
import { childOf, gitignoreFile, ignoreFile, isReserved } from "./paths.ts";
import { PatternFiles } from "./pattern-files.ts";
import { correctedText, ruleTextOf } from "./rule-text.ts";
import { readStignore, stignoreFile } from "./stignore.ts";

type Context = {
  /** Without the restriction of `--only`. */
  readonly rules: IgnoreRules;
  /** Of all ignore files in the folder, by path. */
  readonly texts: ReadonlyMap<string, string>;
  readonly root: string;
  readonly isWindows: boolean;
  readonly foldsCase: boolean;
};

const linesOf = (text = ""): string[] => text.split(/\r\n|[\r\n]/);

function byLine(file: string, text: string | undefined, line: string): string {
  const number = linesOf(text).findLastIndex((each) => each.trim() === line.trim()) + 1;
  return `by \`${line}\` in ${file}${number > 0 ? `, line ${number}` : ""}`;
}

/** Completes "it is ignored", for a path that this node ignores. */
export function whyIgnored(context: Context, path: string, isDirectory: boolean): string {
  const { rules } = context;
  if (isReserved(path)) return "like every .git and .coterie";
  if (!rules.ignores(path, isDirectory)) return "since this node joined with --only";
  const names = path.split("/");
  const top = names
    .map((_, at) => names.slice(0, at + 1).join("/"))
    .find((each) => each === path || rules.ignores(each, true))!;
  const isTopDirectory = top !== path || isDirectory;
  const layers = rules.layersIn(names.slice(0, top.split("/").length - 1).join("/"));
  const line = rules.ownVerdictOf(top, isTopDirectory)
    ? ownLine(context, top, isTopDirectory)
    : gitLine(context, ignoringLayer(layers, top, isTopDirectory)!, top, isTopDirectory);
  return top === path ? line : `with ${top}/ ${line}`;
}

function gitLine({ texts, foldsCase }: Context, layer: Layer, path: string, isDirectory: boolean) {
  const [patterns] = layer.versions;
  const own = childOf(layer.directory, gitignoreFile);
  const files =
    patterns instanceof PatternFiles
      ? patterns.files
      : [{ file: own, prefix: "", text: (patterns as Gitignore).text }];
  const [first] = files.values().flatMap(({ file, prefix, text }) => {
    const below = childOf(prefix, pathBelow(layer, path));
    const line = linesOf(text).findLast((each) =>
      new Gitignore(each, foldsCase).verdictOf(below, isDirectory),
    );
    return line === undefined ? [] : [byLine(file, texts.get(file) ?? text, line)];
  });
  return first ?? "by a pattern of git";
}

function ownLine(context: Context, path: string, isDirectory: boolean): string {
  const { texts, root, isWindows, foldsCase } = context;
  const fits = (text: string): boolean =>
    new RuleSet(text, { foldsCase }).verdictOf(path, isDirectory) === true;
  const spelledOut = (file: string, line: string): string => {
    if (file === ignoreFile) return correctedText(line, root);
    const text = ruleTextOf(new Map([[file, line]]), isWindows, root);
    return typeof text === "string" ? "" : text.before + text.after;
  };
  const nearestFirst = [...texts.keys()]
    .filter(isIgnoreFile)
    .toSorted((a, b) => b.length - a.length);
  for (const file of nearestFirst) {
    const line = linesOf(texts.get(file)).findLast((each) => fits(spelledOut(file, each)));
    if (line !== undefined) return byLine(file, texts.get(file), line);
  }
  const builtIn = defaultPatterns.find(fits);
  if (builtIn !== undefined) return `by the default pattern \`${builtIn}\``;
  const { lines } = readStignore((file) => texts.get(file) ?? "", isWindows);
  const line = lines.find(({ written }) => fits(spelledOut(stignoreFile, written)));
  return line ? byLine(line.file, texts.get(line.file), line.written) : `by ${stignoreFile}`;
}
