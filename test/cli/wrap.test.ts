import { expect, test } from "vitest";
import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { type Io, Output, processIo } from "../../src/cli/output.ts";
import { paintFor } from "../../src/cli/table.ts";
import { fitLine } from "../../src/cli/wrap.ts";
import { commands } from "../../src/commands.ts";
import { tableText } from "../../testnet/commands/partition-test/report.ts";
import { runOnTerminal, runPiped } from "../../harness/cli-terminal.ts";

const tooWide = (text: string): string[] => text.split("\n").filter((line) => line.length > 80);
const words = (text: string): string[] => text.trim().split(/\s+/);

test("a row wraps within its last column, or below the row if that column is narrow", () => {
  const text = "one two three four five six seven";
  expect(fitLine(`ok  disk  ${text}`, 40)).toEqual([
    "ok  disk  one two three four five six",
    "          seven",
  ]);
  expect(fitLine(`ok  a rather long name  ${text}`, 40)).toEqual([
    "ok  a rather long name",
    `    ${text}`,
  ]);
});

test("a long value loses indentation so that it fits", () => {
  const id = "x".repeat(36);
  expect(fitLine(`  network  ${id}`, 40)).toEqual(["  network", `    ${id}`]);
});

test("colours take no room", () => {
  const line = paintFor({ isTTY: true }, {})("red", "word ".repeat(8).trim());
  expect(fitLine(line, 40)).toEqual([line]);
});

test.for([
  ["the ticket is ", `coterie1${"a".repeat(200)}`],
  ["to go on, run: ", "npx coterie --data-dir '/my café' kv put hello world"],
  ["  ", "coterie testnet exec 0 -- kv put hello world"],
  ["on the other machine, run ", "`coterie up --join`"],
  ["there is no key with the name ", '"my first key"'],
] as const)("what people copy stays whole after %j", ([before, value]) => {
  expect(fitLine(before + value, 40).join("\n")).toContain(value);
});

test("the next way out does not share a line with a command", () => {
  const hint = "if it was moved, run: coterie folder join a DIR; to fetch it again, create it";
  expect(fitLine(hint, 70)).toEqual([
    "if it was moved, run: coterie folder join a DIR;",
    "  to fetch it again, create it",
  ]);
});

test("an error wraps on a terminal, and is one line when piped or in JSON", async () => {
  const command = ["kv", "put", "key", "--no-such-option"];
  const { err } = await runOnTerminal(command, "");
  const piped = await runPiped(command, "");
  expect(tooWide(err)).toEqual([]);
  expect(tooWide(piped.err)).toEqual([piped.err.trimEnd()]);
  expect(words(err)).toEqual(words(piped.err));
  expect((await runOnTerminal([...command, "--json"], "")).err).toMatch(/^\{.*\}\n$/);
});

test.for([true, false])("tables and notes wrap only on a terminal (%s)", async (isTTY) => {
  let text = "";
  const stream = { isTTY, columns: 80, write: (chunk: string) => (text += chunk) };
  const out = new Output({ stdout: stream, stderr: stream, env: {} } as unknown as Io, false);
  const long = "word ".repeat(30).trim();
  await out.printTable([{ title: "TEXT", plain: String }], [long]);
  out.note(long);
  expect(tooWide(text)).toEqual(isTTY ? [] : [long, long]);
  expect(text.match(/word/g)).toHaveLength(60);
});

test("the partition test's table fits 80 columns", () => {
  const counts = { rounds: 4, acknowledged: 9_000, lost: 0, resurrected: 0, wrong: 0 };
  const rows = [
    { kind: "full", medianMs: 300, worstMs: 900, ...counts, outages: { kill: 2 } },
  ] as const;
  expect(tooWide(tableText(rows, 80))).toEqual([]);
  expect(tableText(rows, Infinity)).toMatch(/kill 2$/);
});

test("every help page fits 80 columns", async () => {
  const root = createProgram(commands, processIo());
  const rootPage = root.helpInformation(); // users see it before any command is loaded
  for (const command of root.commands) await (command as Command).load();
  const pages = (command: Command): string[] => [
    command.helpInformation(),
    ...command.commands.flatMap((child) => pages(child as Command)),
  ];
  expect([rootPage, ...(root.commands as Command[]).flatMap(pages)].flatMap(tooWide)).toEqual([]);
});
