import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { runnableCommands } from "../../src/cli/next-steps.ts";
import { type Io, processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { isWindows } from "../../src/host/platform/os.ts";

const io = (script: string, env: Io["env"] = {}): Io => ({ ...processIo(), script, env });
const installed = io("/usr/bin/coterie");
const checkout = io("/src/coterie/bin/coterie.js", { npm_config_user_agent: "npm/11" });

const itsQuoted = isWindows ? "'/it''s'" : "'/it'\\''s'";

test.each([
  ["installed", installed, undefined, "coterie up"],
  ["in a checkout, by npm start or npx", checkout, undefined, "npx coterie up"],
  ["by its path", io("/a b/coterie.js"), undefined, "node '/a b/coterie.js' up"],
  ["with --data-dir", installed, "./second", "coterie --data-dir ./second up"],
  ["both", checkout, "/it's", `npx coterie --data-dir ${itsQuoted} up`],
  [
    "with a variable",
    io("coterie", { COTERIE_DATA_DIR: "/d" }),
    undefined,
    "coterie --data-dir /d up",
  ],
])("a next step works where the program was started: %s", (_how, from, dataDir, command) => {
  const shown = runnableCommands("start one with: coterie up; then look", from, dataDir);
  expect(shown).toBe(`start one with: ${command}; then look`);
  expect(runnableCommands(shown, from, dataDir)).toBe(shown);
});

test("commands that use no node get no data directory", () => {
  expect(runnableCommands("see: coterie help kv", checkout, "/d")).toBe("see: npx coterie help kv");
});

test("every next step in the source names a command that exists", async () => {
  const root = join(import.meta.dirname, "../..");
  const program = createProgram(commands, processIo());
  const named = globSync("{src,testnet}/**/*.ts", { cwd: root }).flatMap((path) =>
    [
      ...readFileSync(join(root, path), "utf8").matchAll(
        /: coterie ([a-z][a-z-]*)(?: ([a-z-]+))?/g,
      ),
    ].map(([text, first = "", second]) => ({ path, text, first, second })),
  );
  expect(named.length).toBeGreaterThan(20);
  for (const { path, text, first, second } of named) {
    if (first === "help") continue;
    const command = program.commands.find((each) => each.name() === first) as Command | undefined;
    await command?.load();
    const verbs = command?.commands.map((each) => each.name()) ?? [];
    const exists = command !== undefined && (verbs.length === 0 || verbs.includes(second ?? ""));
    expect(exists, `${path} ${text}`).toBe(true);
  }
});

test.each([
  "--prefix 'my coterie notes'",
  "--prefix 'it'\\''s: coterie notes'",
  "--prefix 'it''s: coterie notes'",
  '"say \\"hi\\"; coterie notes"',
  "coterie notes",
  "/home/fun with coterie notes/log",
  "or ask coterie to do it on Ann's machine",
])("the user's text stays as it is in %s", (text) => {
  const hint = (name: string): string => `run: ${name} kv ls ${text}; then: ${name} kv get 'a b'`;
  expect(runnableCommands(hint("coterie"), checkout, "/d")).toBe(hint("npx coterie --data-dir /d"));
});
