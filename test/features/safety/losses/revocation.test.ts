/** Taking access away goes ahead whatever becomes of the check. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { CommandContext } from "../../../../src/cli/context.ts";
import type { Io } from "../../../../src/cli/output.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { quickCheck } from "../../../../src/features/safety/losses/access-losses.ts";
import {
  type Farewell,
  revoke,
  warnOrAsk,
} from "../../../../src/features/safety/losses/farewell.ts";
import { lossOf, unchecked } from "../../../../src/features/safety/losses/losses.ts";
import { systemClock } from "../../../../src/host/system.ts";

test.each([
  ["fails", () => Promise.reject(new Error("broken"))],
  ["hangs", () => new Promise(() => undefined)],
])("a check that %s reports what it has found, and that it is incomplete", async (_, rest) => {
  const found = lossOf({ kind: "share", name: "film" }, "lastCopy", "it is only on nas");
  const losses = await quickCheck({ clock: systemClock }, async function* () {
    yield found;
    await rest();
  });
  expect(losses).toMatchObject([found, { risk: "unchecked" }]);
});

test("a terminal is not asked if the daemon cannot check", async () => {
  let shown = "";
  const stderr = { isTTY: true, write: (text: string) => (shown += text) };
  const io = { stdin: { isTTY: true }, stdout: {}, stderr, env: {} } as unknown as Io;
  const result = await revoke(new CommandContext(io, {}), {
    doing: "removing nas",
    question: "Remove nas?",
    yes: false,
    preview: () => Promise.reject(new CoterieError("NO_ROUTE", "no such route")),
    apply: async () => ({}),
  });
  expect(result).toMatchObject({ losses: [{ risk: "unchecked" }] });
  expect(shown).toMatch(/not checked: the running daemon is too old\n$/);
});

const lost = lossOf({ kind: "folder", name: "docs" }, "lastCopy", "it is only on nas");

/** Returns all that is shown to a user who would give this answer. */
async function shownBy(
  farewell: Partial<Farewell>,
  { json = false, isInTerminal = true, isOutTerminal = true, answer = "n" } = {},
): Promise<string> {
  let shown = "";
  const stderr = { isTTY: isOutTerminal, write: (text: string) => (shown += text) };
  const stdin = Object.assign(Readable.from([`${answer}\n`]), { isTTY: isInTerminal });
  const io = { stdin, stdout: {}, stderr, env: {}, script: "coterie" } as unknown as Io;
  const usual = { losses: [lost], doing: "leaving", question: "Leave?", yes: false };
  await warnOrAsk(new CommandContext(io, { json }), { ...usual, ...farewell }).catch(
    (error: CoterieError) => (shown += error.code),
  );
  return shown;
}

test("only a person at a terminal is asked, and only if something would be lost", async () => {
  expect(await shownBy({})).toMatch(/puts data at risk:\n.*only on nas\nLeave\?.*ABORTED$/s);
  expect(await shownBy({ losses: [] })).toBe("");
  expect(await shownBy({}, { json: true })).toBe("");
  expect(await shownBy({ yes: true })).toMatch(/only on nas\n$/);
  expect(await shownBy({}, { isInTerminal: false })).toMatch(/only on nas\n$/);
  expect(await shownBy({}, { isOutTerminal: false })).toMatch(/only on nas\n$/);
});

test("the question says how to avoid the loss, and what the check of a folder cannot see", async () => {
  const notes = { advice: "sync first", folderCaveat: "not .git" };
  expect(await shownBy(notes)).toContain("not .git\nsync first\nLeave?");
  expect(await shownBy({ ...notes, losses: [unchecked("too old")] })).toMatch(
    /may put data at risk:\n.*too old\nsync first/,
  );
});

test("a yes covers only the losses that were shown", async () => {
  const added = lossOf({ kind: "share", name: "film" }, "lastCopy", "it is only on nas");
  const agree = (farewell: Partial<Farewell>) => shownBy(farewell, { answer: "y" });
  for (const farewell of [{}, { recheck: async () => [lost] }])
    expect(await agree(farewell)).toMatch(/Leave\? \[y\/N\]\s*$/);
  expect(await agree({ recheck: async () => [lost, added] })).toMatch(
    /now at risk too:\n.*film.*CONFLICT$/s,
  );
});
