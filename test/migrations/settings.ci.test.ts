import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { loadConfig, setConfigValue } from "../../src/config/config.ts";
import { readConfig, saveMigratedSettings } from "../../src/daemon/setup.ts";
import { migrateSettings } from "../../src/migrations/settings.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const fileOf = (text: string) => ({ path: "config.toml", text });
const migrated = (text: string): string => migrateSettings(fileOf(text));
const load = (text: string) => loadConfig({ file: fileOf(migrated(text)), env: {} }).config;

type Line = readonly [table: string, key: string, value: string];
type Layout = "header" | "dotted" | "inline";

/** Outdated settings, and current ones that they meet. */
const lines: readonly Line[] = [
  ["", "profile", '"server"'],
  ["tags", "role", '"旧"'],
  ["tags", "os", '"mac"'],
  ["labels", "role", '"new"'],
  ["network", "meetingPort", "false"],
  ["network", "rendezvousPort", "true"],
  ["network", "connectionsMax", "60"],
  ["gossip", "coalesceMs", "1"],
  ["files", "quota", '"5000000000"'],
  ["files", "concurrent", "2"],
];

function textOf(chosen: readonly Line[], layouts: readonly Layout[], eol: string): string {
  const [top, tables] = [["# mine 我的"], [] as string[]];
  for (const [at, [table, own]] of [...Map.groupBy(chosen, ([name]) => name)].entries()) {
    const pairs = own.map(([, key, value]) => `${key} = ${value}`);
    const noted = pairs.map((pair, index) => `${pair} # note ${at} ${index}`);
    if (table === "") top.push(...noted);
    else if (layouts[at] === "dotted") top.push(...noted.map((pair) => `${table}.${pair}`));
    else if (layouts[at] === "inline") top.push(`${table} = { ${pairs.join(", ")} } # note ${at}`);
    else tables.push(`[${table}] # note ${at}`, ...noted);
  }
  return [...top, ...tables].join(eol);
}

test("a file in any layout means what it meant, keeps all its lines, and is migrated once", async () => {
  const layouts = fc.array(fc.constantFrom<Layout>("header", "dotted", "inline"), { minLength: 6 });
  const files = fc.tuple(fc.shuffledSubarray([...lines]), layouts, fc.constantFrom("\n", "\r\n"));
  const property = fc.property(files, ([chosen, layout, eol]) => {
    const has = (name: string) => chosen.some(([table, key]) => `${table}.${key}` === name);
    const text = textOf(chosen, layout, eol);
    const { files: given, labels, network } = load(text);
    const defaults = load("");
    expect(labels).toEqual({
      ...(has("tags.os") && { os: "mac" }),
      ...(has("tags.role") && { role: "旧" }),
      ...(has("labels.role") && { role: "new" }),
    });
    expect(network).toEqual({
      ...defaults.network,
      ...(has(".profile") && { connectionsWanted: 50, connectionsMax: 500 }),
      ...(has("network.connectionsMax") && { connectionsMax: 60 }),
      rendezvousPort: has("network.rendezvousPort") || !has("network.meetingPort"),
    });
    expect(given).toEqual({
      ...defaults.files,
      ...(has("files.quota") && { quota: "5000000000B" }),
      ...(has("files.concurrent") && { concurrent: 2 }),
    });
    for (const line of text.split(eol)) expect(migrated(text)).toContain(line);
    expect(migrated(migrated(text))).toBe(migrated(text));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test("empty outdated tables go, and a current file stays as it is", () => {
  expect(load("[gossip]\n[tags]\n[sync]\nintervalMs = 500").sync.intervalMs).toBe(500);
  const current = 'files = { quota = "0" }\n[labels]\nprofile = "500"\n';
  expect(migrated(current)).toBe(current);
  expect(load('profile = "laptop"')).toEqual(load(""));
});

test("a mistake beside an outdated setting is still reported", () => {
  expect(() => load("[gossip]\ncoalesceMs = 1\nfanout = 3")).toThrow("unknown key gossip");
});

test("reading leaves the file alone, and a start saves it once", async () => {
  const dataDir = temporaryFolder();
  const path = join(dataDir, "config.toml");
  writeFileSync(path, '\ufefftags.a = "1"\n');
  expect((await readConfig(dataDir)).config.labels).toEqual({ a: "1" });
  expect(readFileSync(path, "utf8")).toBe('\ufefftags.a = "1"\n');
  expect(await saveMigratedSettings(dataDir)).toMatch(/^migrated /);
  expect(readFileSync(path, "utf8")).toBe('# Before 0.9.0: tags.a = "1"\n\n[labels]\na = "1"\n');
  expect(await saveMigratedSettings(dataDir)).toBeUndefined();
});

test.each([
  ["COTERIE_TAGS", "use labels"],
  ["COTERIE_PROFILE", "network.connectionsWanted = 50"],
  ["COTERIE_NETWORK_MEETING_PORT", "use network.rendezvousPort"],
  ["COTERIE_GOSSIP_COALESCE_MS", "no effect"],
])("%s is refused by name", (name, advice) => {
  const message = new RegExp(`^${name}: .* no longer exists; .*${advice}`);
  expect(() => loadConfig({ env: { [name]: "1" } })).toThrow(message);
});

test("config set names the successor of a removed setting", () => {
  expect(() => setConfigValue(fileOf(""), "tags.role", "app")).toThrow("use labels");
});
