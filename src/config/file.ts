/**
 * Reads the configuration file, and changes single values in its text so that comments and layout stay as they are.
 * `smol-toml` parses the values; the syntax tree of `toml-eslint-parser` says where in the text they are.
 */
import { isDeepStrictEqual } from "node:util";
import { parse, stringify, TomlError, type TomlTable } from "smol-toml";
import { type AST, parseTOML } from "toml-eslint-parser";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { tomlErrorReason } from "../core/toml-error.ts";

export type TomlFile = { readonly path: string; readonly text: string };
/** The names of a key and of the tables around it, the outermost first. */
export type TomlPath = readonly string[];
export type TomlValue =
  | string
  | number
  | boolean
  | readonly string[]
  | Readonly<Record<string, string>>;

/**
 * Throws `BAD_CONFIG` with path and line. Tables have no prototype, so `__proto__` is a key like any other.
 * @internal
 */
export function parseToml({ path, text }: TomlFile): TomlTable {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw badConfig(path, toCoterieError(error).message);
    throw badConfig(`${path}:${error.line}:${error.column}`, tomlErrorReason(error, text));
  }
}

/** Returns the text with the key at `path` set to `value`. Throws `BAD_CONFIG`. */
export function setTomlValue(file: TomlFile, path: TomlPath, value: TomlValue): string {
  const { text } = file;
  parseToml(file); // for its error messages
  const program = syntaxTree(text);
  const nodes = locate(program);
  const literal = stringify({ x: value }).trimEnd().slice("x = ".length);
  const existing = nodes.find((node) => isDeepStrictEqual(node.path, path));
  if (existing?.node.type === "TOMLKeyValue")
    return replace(text, existing.node.value.range, literal);

  const table = path.slice(0, -1);
  const parent = nodes.find((node) => isDeepStrictEqual(node.path, table))?.node;
  if (parent?.type === "TOMLKeyValue") throw editByHand(file, path);
  const setting = `${pathText(path.slice(-1))} = ${literal}`;
  const eol = text.includes("\r\n") ? "\r\n" : "\n";
  if (table.length === 0) {
    const example = commentBeforeTables(program, path);
    return example === undefined
      ? setting + eol + text
      : insertBelow(text, example.range[1], setting, eol);
  }
  if (parent !== undefined)
    return insertBelow(text, lastLineOf(program, parent, path), setting, eol);
  const sibling = nodes.findLast((node) => isDeepStrictEqual(node.path.slice(0, -1), table));
  if (sibling !== undefined)
    return insertBelow(text, sibling.node.range[1], `${pathText(table)}.${setting}`, eol);
  const before = text.trim() === "" ? "" : text.trimEnd() + eol;
  return [before, `[${pathText(table)}]`, setting, ""].join(eol);
}

/** Returns the text without the key at `path`, unchanged if it is not set. Throws `BAD_CONFIG`. */
export function unsetTomlValue(file: TomlFile, path: TomlPath): string {
  const { text } = file;
  const isSet = hasValue(parseToml(file), path);
  if (!isSet) return text;
  const node = locate(syntaxTree(text)).find((each) => isDeepStrictEqual(each.path, path))?.node;
  if (node?.type !== "TOMLKeyValue") throw editByHand(file, path);
  const [from, to] = node.range;
  const end = text.indexOf("\n", to);
  return replace(text, [text.lastIndexOf("\n", from) + 1, end < 0 ? text.length : end + 1], "");
}

/** Returns the text with `mark` before each line of the keys and table headers that `isChosen` accepts. */
export function commentOut(
  { text }: TomlFile,
  mark: string,
  isChosen: (path: TomlPath, isHeader: boolean) => boolean,
): string {
  const lines = text.split("\n");
  for (const { path, node } of locate(syntaxTree(text))) {
    const isHeader = node.type === "TOMLTable";
    if (!isChosen(path, isHeader)) continue;
    const { start, end } = isHeader ? node.key.loc : node.loc;
    for (let at = start.line - 1; at < end.line; at++) lines[at] = mark + lines[at]!;
  }
  return lines.join("\n");
}

export function isTable(value: unknown): value is object {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === null;
}

/** A `BAD_CONFIG` error with the line of the key at `path`, or of the table that it is in. */
export function badConfigFile({ path: name, text }: TomlFile, path: TomlPath, reason: string) {
  const around = locate(syntaxTree(text)).filter((node) =>
    node.path.every((part, depth) => part === path[depth]),
  );
  const [closest] = around.toSorted((a, b) => b.path.length - a.path.length);
  const line = closest?.node.loc.start.line;
  return badConfig(line === undefined ? name : `${name}:${line}`, reason);
}

/** `place` is a file with its line, a variable, or "flag". */
export function badConfig(place: string, reason: string): CoterieError {
  return new CoterieError("BAD_CONFIG", `${place}: ${reason}`);
}

/** The path as it is written in a TOML file. */
export function pathText(path: TomlPath): string {
  return path.map((part) => (/^[\w-]+$/.test(part) ? part : JSON.stringify(part))).join(".");
}

function editByHand(file: TomlFile, path: TomlPath): CoterieError {
  return badConfigFile(file, path, `${pathText(path)} has to be changed by hand here`);
}

function syntaxTree(text: string): AST.TOMLProgram {
  return parseTOML(text, { tomlVersion: "1.1.0" });
}

type LocatedNode = { readonly path: TomlPath; readonly node: AST.TOMLKeyValue | AST.TOMLTable };

/** All tables and keys in the order of the file, without the keys of inline tables. */
function locate(program: AST.TOMLProgram): LocatedNode[] {
  return program.body[0].body.flatMap((node): LocatedNode[] => {
    if (node.type === "TOMLKeyValue") return [{ path: keyPath(node), node }];
    const table = node.resolvedKey.filter((part) => typeof part === "string");
    const keys = node.body.map((key) => ({ path: [...table, ...keyPath(key)], node: key }));
    return [{ path: table, node }, ...keys];
  });
}

function keyPath({ key }: AST.TOMLKeyValue): TomlPath {
  return key.keys.map((part) => (part.type === "TOMLBare" ? part.name : part.value));
}

function hasValue(table: TomlTable, path: TomlPath): boolean {
  const [first = "", ...rest] = path;
  const value = table[first];
  if (value === undefined || rest.length === 0) return value !== undefined;
  return hasValue(value as TomlTable, rest);
}

/** The offset after which a new key belongs: its default in a comment, or else the last line of the table. */
function lastLineOf(program: AST.TOMLProgram, table: AST.TOMLTable, path: TomlPath): number {
  const tables = program.body[0].body.filter((node) => node.type === "TOMLTable");
  const next = tables[tables.indexOf(table) + 1]?.range[0] ?? Infinity;
  const inside = program.comments.filter(
    ({ range: [from] }) =>
      from > table.range[0] &&
      from < next &&
      table.body.every((key) => from < key.range[0] || from >= key.range[1]),
  );
  const example = inside.find(({ value }) => value.trim().startsWith(`${path.at(-1)} =`));
  return example?.range[1] ?? Math.max(table.range[1], ...inside.map(({ range }) => range[1]));
}

/** The comment that shows a top-level key with its default. */
function commentBeforeTables(program: AST.TOMLProgram, [name]: TomlPath): AST.Comment | undefined {
  const firstTable = program.body[0].body.find((node) => node.type === "TOMLTable");
  const end = firstTable?.range[0] ?? Infinity;
  return program.comments.find(
    ({ range, value }) => range[0] < end && value.trim().startsWith(`${name} =`),
  );
}

/** Inserts a line below the one that contains `offset`. */
function insertBelow(text: string, offset: number, line: string, eol: string): string {
  const next = text.indexOf("\n", offset) + 1;
  if (next === 0) return `${text}${eol}${line}${eol}`;
  return replace(text, [next, next], line + eol);
}

function replace(text: string, [from, to]: readonly [number, number], by: string): string {
  return text.slice(0, from) + by + text.slice(to);
}
