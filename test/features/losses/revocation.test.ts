/** Taking access away goes ahead whatever becomes of the check. */
import { expect, test } from "vitest";
import { CommandContext } from "../../../src/cli/context.ts";
import type { Io } from "../../../src/cli/output.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { quickCheck } from "../../../src/features/losses/access-losses.ts";
import { revoke } from "../../../src/features/losses/farewell.ts";
import { lossOf } from "../../../src/features/losses/losses.ts";
import { systemClock } from "../../../src/host/system.ts";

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

test("a terminal is not asked if the daemon is too old to check", async () => {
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
