/**
 * Brings a `config.toml` of any release up to date. Outdated lines stay as comments, and their successors are added. Such a file has no
 * version number, so this goes by its keys.
 */
import { isDeepStrictEqual } from "node:util";
import {
  commentOut,
  isTable,
  parseToml,
  setTomlValue,
  type TomlFile,
  type TomlPath,
  type TomlValue,
} from "../config/file.ts";

type Setting = readonly [path: TomlPath, value: TomlValue];

const mark = "# Before 0.9.0: ";
const serverSettings: readonly Setting[] = [
  [["network", "connectionsWanted"], 50],
  [["network", "connectionsMax"], 500],
];

/** Returns the settings that take the place of an outdated one, or undefined for a current one. */
function successorsOf([path, value]: Setting): readonly Setting[] | undefined {
  const key = path.join(".");
  if (path[0] === "tags" && path.length === 2) return [[path.with(0, "labels"), value]];
  if (key === "network.meetingPort") return [[["network", "rendezvousPort"], value]];
  if (key === "profile") return value === "server" ? serverSettings : [];
  if (key === "gossip.coalesceMs") return [];
  const isPlainSize = typeof value === "string" && /^(?!0$)[\d.]+$/.test(value);
  return isPlainSize && /^files\.(?:quota|\w+Rate)$/.test(key) ? [[path, `${value}B`]] : undefined;
}

function settingsIn(table: object, path: TomlPath = []): Setting[] {
  return Object.entries(table).flatMap(([name, value]): Setting[] =>
    isTable(value) ? settingsIn(value, [...path, name]) : [[[...path, name], value as TomlValue]],
  );
}

/** Returns the file's text, unchanged if it is up to date. Throws `BAD_CONFIG` if it is not TOML. */
export function migrateSettings(file: TomlFile): string {
  const table = parseToml(file);
  const all = settingsIn(table);
  const outdated = all.filter((setting) => successorsOf(setting) !== undefined);
  const current = all.filter((setting) => !outdated.includes(setting));
  const successors = outdated.flatMap((setting) => successorsOf(setting)!);
  const goneTables = ["tags", "gossip"].filter(
    (name) => isTable(table[name]) && !current.some(([path]) => path[0] === name),
  );
  if (outdated.length === 0 && goneTables.length === 0) return file.text;

  const isIn = (settings: readonly Setting[], path: TomlPath): boolean =>
    settings.some(([each]) => isDeepStrictEqual(each, path));
  const touchedTables = new Set([...outdated, ...successors].map(([path]) => path[0]));
  // An inline table cannot be changed in part, so its other keys are written anew as well.
  let text = commentOut(file, mark, (path, isHeader) => {
    if (goneTables.includes(path[0]!)) return true;
    if (isHeader) return false;
    return isIn(outdated, path) || (path.length === 1 && touchedTables.has(path[0]));
  });
  // A current name has always won over an outdated one.
  for (const [path, value] of [...current, ...successors]) {
    if (!isIn(settingsIn(parseToml({ ...file, text })), path))
      text = setTomlValue({ ...file, text }, path, value);
  }
  return text;
}
