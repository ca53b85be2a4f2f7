import { expect, test } from "vitest";
import { parseToml } from "../../src/config/file.ts";
import { parseScenario } from "../../testnet/run/scenario/parse.ts";

const parsers = [
  (text: string): unknown => parseToml({ path: "a.toml", text }),
  (text: string): unknown => parseScenario("a.toml", text),
];

test.each([
  ["nodes =\u00a03", "column 8 has a no-break space (U+00A0)"],
  ["nodes\u00a0= 3", "column 6 has a no-break space"],
  ['title = "名\u3000字"\u3000# 注', "column 14 has a full-width space"],
  ["\u3000\u3000nodes = 3", "column 1 has a full-width space"],
  ["\u00a0", "column 1 has a no-break space"],
  ["\ufeffnodes = 3", "column 1 has a byte order mark"],
  ["[[step\u200b]]", "column 7 has a zero-width space"],
  ["nodes = 3\u200e", "column 10 has an invisible character (U+200E)"],
  ['title = "a\u001bb"', "column 11 has an invisible character (U+001B)"],
  ["on = [\r\n  1,\r\n\u00a0 2,\r\n]", "column 1 has a no-break space"],
])("the error for %j names the invisible character", (line, cause) => {
  for (const parse of parsers) expect(() => parse(`# one\r\n${line}\r\n`)).toThrow(cause);
});

test("an invisible character in a string or a comment is not blamed", () => {
  for (const parse of parsers)
    expect(() => parse('title = "a\u00a0b" c # d\u00a0e')).toThrow(/^a\.toml:1(?!.*U\+)/);
});
