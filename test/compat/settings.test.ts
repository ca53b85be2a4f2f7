import { expect, test } from "vitest";
import { loadConfig, setConfigValue, unsetConfigValue } from "../../src/config/config.ts";

const fileOf = (text: string) => ({ path: "config.toml", text });
const load = (text: string, env = {}) => loadConfig({ file: fileOf(text), env });

test.each([
  ["[gossip]\n[sync]\nintervalMs = 500", {}, { sync: { intervalMs: 500 } }],
  ['tags = { a = "1", b = "2" }\nlabels.b = "3"', {}, { labels: { a: "1", b: "3" } }],
  ["", { COTERIE_TAGS: "role=app" }, { labels: { role: "app" } }],
  [
    "network.rendezvousPort = true",
    { COTERIE_NETWORK_MEETING_PORT: "false" },
    { network: { rendezvousPort: false } },
  ],
  [
    "network.connectionsMax = 60",
    { COTERIE_PROFILE: "server" },
    { network: { connectionsWanted: 50, connectionsMax: 60 } },
  ],
  [
    'files.quota = "5000000000"',
    { COTERIE_FILES_UPLOAD_RATE: "100000" },
    { files: { quota: "5000000000B", uploadRate: "100000B" } },
  ],
])("the file %j with %j", (text, env, config) => {
  expect(load(text, env).config).toMatchObject(config);
});

test("an old setting is checked like its successor, and its use is a warning", () => {
  expect(() => load('tags = { "No Name" = "1" }')).toThrow("config.toml:1: tags");
  expect(load('tags.a = "1"').warnings).toEqual(["config.toml: tags is deprecated; use labels"]);
  expect(load('labels.a = "1"').warnings).toEqual([]);
});

test.each(["tags.a", "labels.a"])("%s changes a value under either name", (name) => {
  const changed = setConfigValue(fileOf('[tags]\na = "1"\n'), name, "2");
  expect(load(changed).config.labels).toEqual({ a: "2" });
  expect(load(unsetConfigValue(fileOf(changed), name)).config.labels).toEqual({});
});
