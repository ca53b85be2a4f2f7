/**
 * Loads and edits the configuration. Flags override `COTERIE_*` variables, these override the file, and the file overrides the
 * defaults. Unknown keys are errors, and every value is checked, even one that another overrides.
 */
import { hidePassword } from "../core/proxy-url.ts";
import { checkVariableNames } from "../core/misspelt-variables.ts";
import { suggest } from "../core/suggest.ts";
import {
  badConfig,
  badConfigFile,
  isTable,
  parseToml,
  type TomlPath,
  pathText,
  setTomlValue,
  type TomlFile,
  type TomlValue,
  unsetTomlValue,
} from "./file.ts";
import { removedSettings } from "./removed.ts";
import {
  type Config,
  type ConfigKey,
  configKeys,
  defaultOf,
  parseValue,
  valueProblem,
  variableOf,
} from "./schema.ts";
import { canonicalValue } from "./spellings.ts";

export { defaultConfigText, type Config } from "./schema.ts";

const byName = new Map(configKeys.map((key) => [key.key, key]));
const byVariable = new Map(configKeys.map((key) => [variableOf(key.key), key]));

export type ConfigItem = {
  readonly key: string;
  readonly value: unknown;
  readonly origin: string;
};

/**
 * `items` lists every key with the origin of its value, for display: only `config` has the proxy's
 * password. `warnings` are messages for the user.
 */
export type LoadedConfig = {
  readonly config: Config;
  readonly items: readonly ConfigItem[];
  readonly warnings: readonly string[];
};

type LayerValue = { readonly value: TomlValue; readonly origin: string };
type Layer = ReadonlyMap<string, LayerValue>;

/** Flags by key; values are text or have the type of their key. */
export type ConfigFlags = Readonly<Record<string, string | number | boolean | readonly string[]>>;

type ConfigSources = {
  readonly file?: TomlFile | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly flags?: ConfigFlags;
};

/** Throws `BAD_CONFIG` for the first problem, with its file and line, its variable, or `flag`. */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const layers = [
    flagLayer(sources.flags ?? {}),
    envLayer(sources.env),
    sources.file === undefined ? new Map<string, LayerValue>() : fileLayer(sources.file),
  ];
  const items = configKeys.map((key): ConfigItem => {
    const given = layers.find((layer) => layer.has(key.key))?.get(key.key);
    return { key: key.key, ...(given ?? { value: defaultOf(key), origin: "default" }) };
  });
  const config = buildConfig(items);
  if (config.network.connectionsWanted > config.network.connectionsMax) {
    const { origin } = items.find(({ key }) => key === "network.connectionsWanted") ?? {};
    throw badConfig(
      origin ?? "",
      "network.connectionsWanted must not exceed network.connectionsMax",
    );
  }
  return {
    config,
    items: items.map(withoutPassword),
    warnings: checkVariableNames(sources.env, [...byVariable.keys(), ...otherVariables]),
  };
}

function withoutPassword(item: ConfigItem): ConfigItem {
  return item.key === "network.proxy" ? { ...item, value: hidePassword(String(item.value)) } : item;
}

function buildConfig(items: readonly ConfigItem[]): Config {
  const config: Record<string, unknown> = {};
  for (const { key, value } of items) {
    const [section = "", leaf] = key.split(".");
    if (leaf === undefined) config[section] = value;
    else config[section] = { ...(config[section] as object | undefined), [leaf]: value };
  }
  return config as Config;
}

function flagLayer(flags: ConfigFlags): Layer {
  const layer = new Map<string, LayerValue>();
  for (const [name, given] of Object.entries(flags)) {
    const key = byName.get(name);
    if (key === undefined) throw badConfig("flag", unknownKey(name));
    const value = typeof given === "string" ? parseValue(key, given) : given;
    layer.set(name, { value: checkValue(key, value, "flag"), origin: "flag" });
  }
  return layer;
}

function envLayer(env: ConfigSources["env"]): Layer {
  for (const key of removedSettings.keys())
    if (env[variableOf(key)]) throw badConfig(variableOf(key), unknownKey(key));
  const layer = new Map<string, LayerValue>();
  for (const [variable, key] of byVariable) {
    const text = env[variable];
    if (text === undefined || text === "") continue;
    const value = checkValue(key, parseValue(key, text), variable);
    layer.set(key.key, { value, origin: variable });
  }
  return layer;
}

/** Variables that are no settings. Schedules and testnets set the last two, which resemble other names. */
const otherVariables = [
  "DATA_DIR",
  "TICKET",
  "TICKET_FILE",
  "PASSPHRASE",
  "PASSPHRASE_FILE",
  "TICK",
  "FOLDER",
].map((word) => `COTERIE_${word}`);

function fileLayer(file: TomlFile): Layer {
  const layer = new Map<string, LayerValue>();
  readTable(file, parseToml(file), [], layer);
  return layer;
}

function readTable(
  file: TomlFile,
  table: object,
  path: TomlPath,
  layer: Map<string, LayerValue>,
): void {
  for (const [name, given] of Object.entries(table)) {
    const inner = [...path, name];
    const key = configKeys.find((one) => inner.every((part, depth) => part === one.path[depth]));
    if (key === undefined) {
      throw badConfigFile(file, inner, unknownKey(pathText(inner)));
    } else if (key.path.length === inner.length) {
      const value = canonicalValue(key, given);
      const problem = valueProblem(key, value);
      if (problem !== undefined) throw badConfigFile(file, inner, problem);
      layer.set(key.key, { value: value as TomlValue, origin: file.path });
    } else if (isTable(given)) {
      readTable(file, given, inner, layer);
    } else {
      throw badConfigFile(file, inner, `${name} is a table of keys, written [${name}]`);
    }
  }
}

function unknownKey(key: string): string {
  const advice = removedSettings.get(key) ?? removedSettings.get(key.split(".")[0]!);
  if (advice !== undefined) return `${key} no longer exists; ${advice}`;
  const names = configKeys.map((each) => each.key);
  const near = suggest(key, names);
  const known = names.join(", ");
  const rest = near === undefined ? `the keys are ${known}` : `did you mean ${near}?`;
  return `unknown key ${hidePassword(key)}; ${rest}`;
}

function checkValue(key: ConfigKey, given: unknown, place: string): TomlValue {
  const value = canonicalValue(key, given);
  const problem = valueProblem(key, value);
  if (problem !== undefined) throw badConfig(place, problem);
  return value as TomlValue;
}

type ConfigDiff = {
  readonly changed: { key: string; from: unknown; to: unknown }[];
  /** Changed keys that take effect only after a restart. */
  readonly needRestart: string[];
};

export function diffConfig(from: LoadedConfig, to: LoadedConfig): ConfigDiff {
  const changed = to.items.flatMap(({ key, value }) => {
    const before = from.items.find((item) => item.key === key)?.value;
    const same =
      key === "network.proxy"
        ? from.config.network.proxy === to.config.network.proxy
        : JSON.stringify(before) === JSON.stringify(value);
    return same ? [] : [{ key, from: before, to: value }];
  });
  const names = changed.map(({ key }) => key);
  return { changed, needRestart: names.filter((key) => byName.get(key)?.schema.reload !== "live") };
}

/** The settings in force after a reload. Those that need a restart keep their values, so that no part of the daemon applies one early. */
export function reloadedConfig(running: LoadedConfig, next: LoadedConfig): LoadedConfig {
  const sourceOf = (key: string): LoadedConfig =>
    byName.get(key)?.schema.reload === "live" ? next : running;
  const items = next.items.map(({ key }) => sourceOf(key).items.find((item) => item.key === key)!);
  const config = buildConfig(items);
  // The items lack the proxy's password.
  config.network.proxy = next.config.network.proxy;
  return { config, items, warnings: next.warnings };
}

/** Finds a key by name, or an entry of a key that is a table, such as `labels.os`. */
function settingOf(name: string): { readonly key: ConfigKey; readonly entry?: string } {
  const key = byName.get(name);
  if (key?.schema.type === "object") {
    throw badConfig("config", `${name} is a table: name one of its entries, as in ${name}.NAME`);
  }
  if (key !== undefined) return { key };
  const dot = name.indexOf(".");
  const table = byName.get(name.slice(0, Math.max(0, dot)));
  if (table?.schema.type !== "object") throw badConfig("config", unknownKey(name));
  return { key: table, entry: name.slice(dot + 1) };
}

/** True if the setting takes effect on a reload, false if the daemon has to restart. Throws `BAD_CONFIG`. */
export function isLiveSetting(name: string): boolean {
  return settingOf(name).key.schema.reload === "live";
}

/** Returns the file's text with one value changed. Throws `BAD_CONFIG` for a wrong key, value or file. */
export function setConfigValue(file: TomlFile, name: string, text: string): string {
  const { key, entry } = settingOf(name);
  if (entry !== undefined) checkValue(key, { [entry]: text }, "config");
  const value = entry === undefined ? checkValue(key, parseValue(key, text), "config") : text;
  return checkFile(file, setTomlValue(file, pathOf(key, entry), value));
}

/** Returns the file's text without this key, which then has its default value. Throws `BAD_CONFIG`. */
export function unsetConfigValue(file: TomlFile, name: string): string {
  const { key, entry } = settingOf(name);
  return checkFile(file, unsetTomlValue(file, pathOf(key, entry)));
}

function pathOf({ path }: ConfigKey, entry: string | undefined): TomlPath {
  return entry === undefined ? path : [...path, entry];
}

function checkFile({ path }: TomlFile, text: string): string {
  loadConfig({ file: { path, text }, env: {} });
  return text;
}
