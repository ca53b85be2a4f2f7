import { expect, test } from "vitest";
import { badConfigFile, parseToml, setTomlValue, unsetTomlValue } from "../../src/config/file.ts";

test.each([
  'labels = { room = "office", }',
  'labels = {\n  room = "office", # here\n}',
  'labels = "\\e\\x41"',
  "labels = 07:32",
])("a file with TOML 1.1's %j can be edited, and its mistakes have a line", (line) => {
  const file = { path: "config.toml", text: `[node]\nname = "ann"\n${line}\n` };
  const { node } = parseToml(file);
  const text = setTomlValue(file, ["node", "other"], 1);
  expect(parseToml({ ...file, text })).toEqual({ node: { ...(node as object), other: 1 } });
  expect(unsetTomlValue(file, ["node", "labels"])).toBe('[node]\nname = "ann"\n');
  expect(badConfigFile(file, ["node", "name"], "wrong").message).toBe("config.toml:2: wrong");
});
