import { expect, test } from "vitest";
import { logText } from "../../src/cli/log-line.ts";
import { type Io, Output } from "../../src/cli/output.ts";

const piped = new Output({ stdout: { isTTY: false }, env: {} } as unknown as Io, false);
const terminal = new Output({ stdout: { isTTY: true }, env: {} } as unknown as Io, false);

test("a log record becomes a line for people", () => {
  const fields = { peer: "12D3Koo", reason: "no answer", count: 3 };
  const record = {
    time: 1_800_000_000_123,
    level: "info",
    component: "net",
    message: "lost",
    fields,
  };
  expect(logText(JSON.stringify(record), piped)).toBe(
    '2027-01-15T08:00:00.123Z\tinfo\tnet\tlost\tpeer=12D3Koo reason="no answer" count=3',
  );
  expect(logText(JSON.stringify(record), terminal)).toMatch(
    /^\d\d:\d\d:00\.123 INFO {2}net {8}lost peer=12D3Koo reason="no answer" count=3$/,
  );
});

test("nothing in a record steers the terminal", () => {
  const fields = { a: "\u202e" };
  const record = { time: 0, level: "info", component: "net", message: "\u001b[2J", fields };
  expect(logText(JSON.stringify(record), terminal)).toContain("\\x1b[2J a=\\u{202e}");
});

test("the error with which a daemon gave up is shown as a command would", () => {
  const error = {
    code: "BAD_CONFIG",
    message: "no such setting",
    hint: "see: coterie config show",
  };
  expect(logText(JSON.stringify({ error }), piped)).toBe(
    "coterie: no such setting; see: coterie config show",
  );
});

test.each([
  '{"time":1,"lev',
  "{}",
  '{"level":30,"time":5,"msg":"listening"}',
  "Segmentation fault",
  '{"error":{"code":"BAD_CONFIG"}}',
])("a line that is no record stays as it is: %s", (line) => {
  expect(logText(line, piped)).toBe(line);
});
