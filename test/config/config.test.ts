import * as fc from "fast-check";
import { parse } from "smol-toml";
import { describe, expect, test } from "vitest";
import {
  defaultConfigText,
  diffConfig,
  loadConfig,
  type LoadedConfig,
  reloadedConfig,
  setConfigValue,
  unsetConfigValue,
} from "../../src/config/config.ts";
import { setTomlValue, unsetTomlValue } from "../../src/config/file.ts";
import { describeKeys } from "../../src/config/schema.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { codedError } from "../support/coded-error.ts";
import { resolveDataDir } from "../../src/host/data-dir/data-dir.ts";

const path = "/node/config.toml";
const load = (text: string): LoadedConfig => loadConfig({ file: { path, text }, env: {} });
const set = (text: string, key: string, value: string): string =>
  setConfigValue({ path, text }, key, value);
const loadFlag = (key: string, value: string): unknown =>
  loadConfig({ env: {}, flags: { [key]: value } }).items.find((item) => item.key === key)?.value;
const origin = ({ items }: LoadedConfig, key: string): string | undefined =>
  items.find((item) => item.key === key)?.origin;
const refusal = async (run: () => unknown): Promise<string> =>
  (await codedError(run, "BAD_CONFIG")).message;

describe("a setting", () => {
  test.each([[[]], [["a,b.js", "C:\\c.js"]]])(
    "takes the list %j as config get prints it",
    (list) => {
      expect(load(set("", "plugins", JSON.stringify(list))).config.plugins).toEqual(list);
    },
  );

  test("is the flag's, else the variable's, else the file's, else the default", () => {
    const key = "network.connectionsMax";
    const flags = { [key]: "5", "network.connectionsWanted": 1 };
    const env = { COTERIE_NETWORK_CONNECTIONS_MAX: "600" };
    const file = { path, text: "[network]\nconnectionsMax = 700\n" };
    const seen = [
      loadConfig({ flags, env, file }),
      loadConfig({ env, file }),
      loadConfig({ env: {}, file }),
      loadConfig({ env: {} }),
    ].map((loaded) => [loaded.config.network.connectionsMax, origin(loaded, key)]);
    expect(seen).toEqual([
      [5, "flag"],
      [600, "COTERIE_NETWORK_CONNECTIONS_MAX"],
      [700, path],
      [100, "default"],
    ]);
  });

  test("from a variable or a flag has the type of its key", () => {
    const env = {
      COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0, /ip6/::1/tcp/4001",
      COTERIE_NETWORK_MDNS: "false",
      COTERIE_NETWORK_BULK_PORT: "500",
      COTERIE_NODE_NAME: "falcon",
      COTERIE_LOG_LEVEL: "",
    };
    const { config } = loadConfig({ env, flags: { "network.rendezvousPort": false } });
    expect(config.network.listen).toEqual(["/ip4/127.0.0.1/tcp/0", "/ip6/::1/tcp/4001"]);
    expect(config.network.mdns).toBe(false);
    expect(config.network.rendezvousPort).toBe(false);
    expect(config.network.bulkPort).toBe(500);
    expect(config.node.name).toBe("falcon");
    expect(config.log.level).toBe("info");
  });

  test("is there for every key, with its origin", () => {
    const { items, config } = loadConfig({ env: {} });
    expect(items.map(({ key }) => key)).toEqual(describeKeys().map(({ key }) => key));
    expect(new Set(items.map((item) => item.origin))).toEqual(new Set(["default"]));
    expect(config.node.name).toMatch(/^[\w-]{1,64}$/);
  });
});

describe("a configuration file is refused with path and line for", () => {
  test.each([
    [
      "a misspelt key",
      "[network]\nmdsn = true\n",
      ":2: unknown key network.mdsn; did you mean network.mdns?",
    ],
    ["a misspelt section", "\n\n[netwrok]\nmdns = true\n", ":3: unknown key netwrok;"],
    ["a key of another section", "[log]\nmdns = true\n", ":2: unknown key log.mdns;"],
    [
      "a key written in one with its section",
      '"network.mdns" = true\n',
      ':1: unknown key "network.mdns"',
    ],
    ["__proto__", "[network]\n__proto__ = 1\n", ":2: unknown key network.__proto__;"],
    ["a table called __proto__", "[__proto__]\nmdns = true\n", ":1: unknown key __proto__;"],
    ["constructor", "constructor = 1\n", ":1: unknown key constructor;"],
    ["a wrong type", '[network]\nmdns = "yes"\n', ":2: network.mdns must be true or false"],
    [
      "a fraction",
      "[network]\nbulkPort = 0.5\n",
      ":2: network.bulkPort must be a whole number from 0",
    ],
    [
      "a number out of range",
      "network.bulkPort = 65536\n",
      ":1: network.bulkPort must be a whole number",
    ],
    [
      "an unknown choice",
      '[log]\n\nlevel = "loud"\n',
      ":3: log.level must be one of error, warn, info",
    ],
    [
      "a list of booleans",
      "[network]\nlisten = [true]\n",
      ":2: network.listen must be a list of strings",
    ],
    [
      "a bad address",
      '[network]\nlisten = ["1.2.3.4"]\n',
      ':2: network.listen: "1.2.3.4" is not an address',
    ],
    [
      "a host name for the metrics",
      '[metrics]\nlisten = "nas:9464"\n',
      ':2: metrics.listen: "nas:9464" is neither off nor an IP address with a port',
    ],
    [
      "an impossible port",
      '[network]\nlisten = ["/ip4/1.2.3.4/tcp/65536"]\n',
      ":2: network.listen: ",
    ],
    [
      "an announced address without a port",
      '[network]\nannounce = ["/ip4/203.0.113.1/tcp/0"]\n',
      ':2: network.announce: "/ip4/203.0.113.1/tcp/0" is not an address that others can connect to',
    ],
    [
      "a name with a line break",
      '[node]\nname = "a\\nb"\n',
      ":2: node.name: a name cannot contain control",
    ],
    [
      "a value for a section",
      "# x\nnetwork = 3\n",
      ":2: network is a table of keys, written [network]",
    ],
    [
      "a list of tables for a section",
      "[[network]]\nmdns = true\n",
      ":1: network is a table of keys",
    ],
    ["a date", "[node]\nname = 2026-01-01\n", ":2: node.name must be a string"],
    ["a key twice", "[log]\nlevel = 'info'\nlevel = 'warn'\n", ":3:1: trying to redefine"],
    ["a section twice", "[log]\n[log]\n", ":2:2: trying to redefine"],
    ["an unfinished list", "[network]\nlisten = [", ":2:10: unfinished array"],
    ["an unfinished string", '[node]\nname = "fal', ":2:8: unfinished string"],
    ["a lost write", "\0".repeat(40), ":1:"],
  ])("%s", async (_what, text, message) => {
    expect(await refusal(() => load(text))).toContain(`${path}${message}`);
  });

  test("more connections wanted than allowed", async () => {
    const message = await refusal(() => load("[network]\nconnectionsWanted = 101\n"));
    expect(message).toBe(
      `${path}: network.connectionsWanted must not exceed network.connectionsMax`,
    );
  });

  test("a wrong value even if a flag overrides it", async () => {
    const file = { path, text: "log.level = 1\n" };
    const flags = { "log.level": "warn" };
    await refusal(() => loadConfig({ file, env: {}, flags }));
  });

  test("and any text is valid or BAD_CONFIG", async () => {
    const line = fc.oneof(
      fc.string(),
      fc.constantFrom(
        "[network]",
        "[[log]]",
        "labels = ",
        "network.mdns = true",
        "[node]",
        "name = 'x'",
      ),
      fc.constantFrom(
        "listen = [",
        "]",
        "node = {name = 'x'}",
        '"""',
        "__proto__.x = 1",
        "x.y.z = 1",
      ),
    );
    await fc.assert(
      fc.property(fc.array(line, { maxLength: 6 }), (lines) => {
        try {
          load(lines.join("\n"));
        } catch (error) {
          expect(error).toBeInstanceOf(CoterieError);
          expect((error as CoterieError).code).toBe("BAD_CONFIG");
        }
      }),
      { numRuns: 500 },
    );
  });
});

describe("a variable or a flag", () => {
  test("that is wrong is named in the error", async () => {
    const level = { COTERIE_LOG_LEVEL: "loud" };
    expect(await refusal(() => loadConfig({ env: level }))).toMatch(
      /^COTERIE_LOG_LEVEL: log.level must/,
    );
    const flags = { "network.mdns": "perhaps" };
    expect(await refusal(() => loadConfig({ env: {}, flags }))).toMatch(/^flag: network.mdns must/);
    const unknown = { "log.levle": "warn" };
    expect(await refusal(() => loadConfig({ env: {}, flags: unknown }))).toMatch(
      /did you mean log.level/,
    );
  });

  test.each([
    ["COTERIE_LOG_LEVLE", "COTERIE_LOG_LEVEL"],
    ["COTERIE_NETWORK_MDN", "COTERIE_NETWORK_MDNS"],
    ["COTERIE_network_mdns", "COTERIE_NETWORK_MDNS"],
    ["COTERIE_TIKCET", "COTERIE_TICKET"],
  ])("with a misspelt name such as %s is refused", async (name, meant) => {
    const error = await codedError(() => loadConfig({ env: { [name]: "false" } }), "BAD_CONFIG");
    expect(error.hint).toContain(`did you mean ${meant}?`);
  });

  test("of a script, of Kubernetes or of coterie's own commands is no obstacle", () => {
    const own =
      "DATA_DIR TICK EVENT HOOK FENCE SCHEDULE INDEX PEERS HISTORY SEED ADDRESS FOLDER TESTNET_DIR";
    const others = "PORT SERVICE_HOST WEB_PORT METRICS_PORT DATA_DIR_B DATA_DIR2 LOG";
    const names = `${own} ${others}`.split(" ").map((word) => [`COTERIE_${word}`, "x"]);
    expect(
      loadConfig({ env: { ...Object.fromEntries(names), COTERIE_LOG_LEVLE: "" } }).warnings,
    ).toEqual([
      "COTERIE_DATA_DIR_B is ignored; did you mean COTERIE_DATA_DIR?",
      "COTERIE_DATA_DIR2 is ignored; did you mean COTERIE_DATA_DIR?",
      expect.stringContaining("COTERIE_LOG is ignored"),
    ]);
  });

  test("that misspells the data directory does not select the default node", async () => {
    const env = { COTERIE_DATADIR: "/node" };
    await codedError(() => resolveDataDir(undefined, env), "BAD_CONFIG");
    expect(resolveDataDir("/other", env)).toMatch(/other$/);
  });
});

describe("the file of a new node", () => {
  test("lists every key and sets none", () => {
    const text = defaultConfigText();
    expect(load(text).items).toEqual(loadConfig({ env: {} }).items);
    for (const { key, help } of describeKeys()) {
      expect(text).toContain(help);
      expect(text).toMatch(new RegExp(`^# ${key.split(".").at(-1)} = `, "m"));
    }
  });

  test("sets every key to its default when it is uncommented", () => {
    const { items } = load(defaultConfigText().replace(/^# (\w+ = |\[)/gm, "$1"));
    expect(items.map(({ key, value }) => [key, value])).toEqual(
      loadConfig({ env: {} }).items.map(({ key, value }) => [key, value]),
    );
    expect(new Set(items.map((item) => item.origin))).toEqual(new Set([path]));
  });
});

describe("setting a value in the file", () => {
  test.each([
    [
      "puts it below its commented default",
      "[log]\n# level = 'info'\n\n# format\n",
      "[log]\n# level = 'info'\nlevel = \"warn\"\n\n# format\n",
    ],
    [
      "replaces it and keeps the comment behind it",
      "[log]\nlevel = 'info' # was #1\n",
      '[log]\nlevel = "warn" # was #1\n',
    ],
    [
      "is not misled by a # in the old value",
      "[log]\nlevel = 'info'#x\n[node]\nname = 'a'\n",
      "[log]\nlevel = \"warn\"#x\n[node]\nname = 'a'\n",
    ],
    [
      "replaces it where it is written in one with its section",
      "log.level = 'info'\n",
      'log.level = "warn"\n',
    ],
    [
      "adds it to its section",
      "[log]\nformat = 'json'\n\n[node]\nname = 'a'\n",
      "[log]\nformat = 'json'\nlevel = \"warn\"\n\n[node]\nname = 'a'\n",
    ],
    [
      "adds its section at the end",
      "[node]\nname = 'a'\n",
      "[node]\nname = 'a'\n\n[log]\nlevel = \"warn\"\n",
    ],
    [
      "joins a section that has no header",
      "log.format = 'json'\n[node]\n",
      "log.format = 'json'\nlog.level = \"warn\"\n[node]\n",
    ],
    ["keeps line ends of Windows", "[log]\r\nlevel = 'info'\r\n", '[log]\r\nlevel = "warn"\r\n'],
    ["begins an empty file", "", '\n[log]\nlevel = "warn"\n'],
  ])("%s", (_what, before, after) => {
    expect(set(before, "log.level", "warn")).toBe(after);
  });

  test("stays in its table when only some lines end as on Windows", () => {
    const before = '# a\r\n[files]\nuploadRate = "1MiB"\n\n[state]\ngracePeriodDays = 3\n';
    const after = loadConfig({ file: { path, text: set(before, "files.quota", "2GiB") }, env: {} });
    expect(after.config).toMatchObject({ files: { quota: "2GiB" }, state: { quota: "1GiB" } });
  });

  test("replaces a list over several lines", () => {
    const before =
      "[network]\nlisten = [ # two\n  '/ip4/0.0.0.0/tcp/1', # ]\n  '/ip4/0.0.0.0/tcp/2',\n]\nmdns = true\n";
    const after = '[network]\nlisten = [ "/ip4/127.0.0.1/tcp/3" ]\nmdns = true\n';
    expect(set(before, "network.listen", "/ip4/127.0.0.1/tcp/3")).toBe(after);
  });

  test("is refused in an inline table, with the line", async () => {
    const message = await refusal(() => set("\nlog = {format = 'json'}\n", "log.level", "warn"));
    expect(message).toBe(`${path}:2: log.level has to be changed by hand here`);
  });

  test("ignores a comment inside a list", () => {
    const list = "[network]\nlisten = [\n# mdns = true\n'/ip4/127.0.0.1/tcp/1',\n]\n";
    expect(set(list, "network.mdns", "false")).toBe(`${list}mdns = false\n`);
  });

  test("is not misled by a string that looks like settings", () => {
    const text = 'note = """\n[log]\nlevel = \'info\'\n"""\n';
    const changed = setTomlValue({ path, text }, ["log", "level"], "warn");
    expect(changed).toBe(`${text}\n[log]\nlevel = "warn"\n`);
    expect(unsetTomlValue({ path, text }, ["log", "level"])).toBe(text);
  });

  test.each([
    ["# plugins = []\n\n[log]\n", '# plugins = []\nplugins = [ "a" ]\n\n[log]\n'],
    ['[log]\nlevel = "info"\n', 'plugins = [ "a" ]\n[log]\nlevel = "info"\n'],
    ["", 'plugins = [ "a" ]\n'],
  ])("puts a key that is in no table before all tables: %j", (text, changed) => {
    expect(setTomlValue({ path, text }, ["plugins"], ["a"])).toBe(changed);
  });

  test("refuses a wrong key, a wrong value, and a file that is wrong already", async () => {
    expect(await refusal(() => set("", "log.levle", "warn"))).toMatch(/did you mean log.level/);
    expect(await refusal(() => set("", "log.level", "loud"))).toMatch(/must be one of/);
    expect(await refusal(() => set("[log]\nx = 1\n", "log.level", "warn"))).toMatch(
      /:2: unknown key/,
    );
    expect(await refusal(() => set("[log\n", "log.level", "warn"))).toMatch(/:1:/);
    expect(await refusal(() => set("", "network.connectionsWanted", "500"))).toMatch(/not exceed/);
  });

  test("changes that value and nothing else, in any order of settings", async () => {
    const settings = fc.constantFrom(
      ["node.name", 'a "quoted" name'],
      ["labels.role", "worker"],
      ["network.listen", "/ip4/127.0.0.1/tcp/1,/ip6/::1/tcp/2"],
      ["network.mdns", "false"],
      ["log.level", "trace"],
      ["network.bulkPort", "7"],
    );
    const beginnings = fc.constantFrom("", defaultConfigText(), "[log]\n", "network.mdns = true\n");
    await fc.assert(
      fc.property(beginnings, fc.array(settings, { maxLength: 8 }), (beginning, changes) => {
        let text = beginning;
        const expected = new Map<string, unknown>();
        for (const [key = "", value = ""] of changes) {
          text = set(text, key, value);
          if (key === "labels.role") expected.set("labels", { role: value });
          else expected.set(key, loadFlag(key, value));
        }
        const { items } = load(text);
        for (const [key, value] of expected) {
          expect(items.find((item) => item.key === key)).toEqual({ key, value, origin: path });
        }
        expect(parse(text)).toBeDefined();
      }),
    );
  });
});

describe("unsetting a value in the file", () => {
  const unset = (text: string): string => unsetConfigValue({ path, text }, "network.listen");

  test("removes its lines and nothing else", () => {
    const list = "listen = [ # two\n  '/ip4/0.0.0.0/tcp/1', # ]\n] # end\n";
    expect(unset(`# mine\n[network]\n${list}mdns = true # too\n`)).toBe(
      "# mine\n[network]\nmdns = true # too\n",
    );
    expect(unset("network.listen = []")).toBe("");
    expect(unset("[network]\n# listen = []\n")).toBe("[network]\n# listen = []\n");
  });

  test("is refused in an inline table, unless it is not set there", async () => {
    const message = await refusal(() => unset("\nnetwork = {mdns = true, listen = []}\n"));
    expect(message).toBe(`${path}:2: network.listen has to be changed by hand here`);
    expect(unset("network = {mdns = true}\n")).toBe("network = {mdns = true}\n");
  });
});

test("the difference of two configurations lists changes and those that need a restart", () => {
  const before = load("[log]\nlevel = 'info'\n[network]\nmdns = true\n");
  const after = load("[log]\nlevel = 'debug'\n[network]\nmdns = false\n[node]\n");
  expect(diffConfig(before, after)).toEqual({
    changed: [
      { key: "network.mdns", from: true, to: false },
      { key: "log.level", from: "info", to: "debug" },
    ],
    needRestart: ["network.mdns"],
  });
  expect(diffConfig(before, before)).toEqual({ changed: [], needRestart: [] });
});

test("a reload applies the live settings, and leaves the others as they run", () => {
  const live =
    "labels.os = 'linux'\nlog.level = 'debug'\nnetwork.proxy = 'http://a:secret@proxy:1'\n";
  const next = load(`${live}node.name = 'owl2'\nnetwork.rendezvousPort = false\n`);
  const { config, items } = reloadedConfig(load("node.name = 'owl'\n"), next);
  const expected = load(`${live}node.name = 'owl'\n`);
  expect([config, items]).toEqual([expected.config, expected.items]);
});
