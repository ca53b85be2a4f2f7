import { existsSync, writeFileSync } from "node:fs";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { jsonReply } from "../../../../src/api/reply.ts";
import { main } from "../../../../src/cli/main.ts";
import type { Io } from "../../../../src/cli/output.ts";
import { commands } from "../../../../src/commands.ts";
import { formatKeyFile } from "../../../../src/core/identity.ts";
import { formatRootKey } from "../../../../src/features/network/members/recovery.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { rootKey } from "../../../../harness/trust.ts";

let fixture: Fixture;
beforeAll(async () => void (fixture = await startFixture()));
afterAll(() => fixture.close());

test.for<[string, flags: string[], typed: string, piped: string, isDeleted: boolean]>([
  ["a yes on a terminal", [], " Yes\n", "", true],
  ["another answer", [], "y\n", "", false],
  ["--keep", ["--keep"], "yes\n", "", false],
  ["--json", ["--json"], "yes\n", "", false],
  ["a yes from a pipe", [], "yes\n", "stdin", false],
  ["a key that went into a pipe", [], "yes\n", "stdout", false],
])("the root key is deleted only once a person has seen it: %s", async (row) => {
  const [, flags, typed, piped, isDeleted] = row;
  const path = fixture.context.paths.rootKey;
  writeFileSync(path, formatKeyFile("root", rootKey.seed), { mode: 0o600 });
  const stdin = Object.assign(Readable.from([Buffer.from(typed)]), { isTTY: piped !== "stdin" });
  const stdout = Object.assign(new PassThrough(), { isTTY: piped !== "stdout" });
  const env = { COTERIE_DATA_DIR: fixture.folder };
  const stderr = new PassThrough();
  const io = { stdin, stdout, stderr, env, script: "" } as unknown as Io;
  expect(await main(["network", "root-key", ...flags], commands, io)).toBe(0);
  const shown = await text(stdout.end());
  const key = formatRootKey(rootKey);
  if (flags.includes("--json")) expect(JSON.parse(shown)).toEqual({ rootKey: key });
  else expect(shown).toBe(`${key}\n`);
  expect(existsSync(path)).toBe(!isDeleted);
  const isUnasked = !isDeleted && flags.length === 0;
  expect((await text(stderr.end())).includes("stays on this machine")).toBe(isUnasked);
});

test("a root key that came while the question was open is not deleted", async () => {
  const path = fixture.context.paths.rootKey;
  writeFileSync(path, formatKeyFile("root", rootKey.seed), { mode: 0o600 });
  onTestFinished(() => fixture.handlers.clear());
  const { err } = await runOnTerminal(["network", "root-key"], fixture.folder, async () => {
    fixture.handlers.set("GET /v1/network/root-key", () => jsonReply({ rootKey: "another" }));
    return "yes\n";
  });
  expect([err, existsSync(path)]).toEqual([expect.stringMatching(/nothing\s+was\s+done/), true]);
});

test("a root key that is gone is reported as such", async () => {
  await fixture.client.request("DELETE /v1/network/root-key");
  const { err } = await runOnTerminal(["network", "root-key"], fixture.folder, "yes\n");
  expect(err).toContain("the root key is not on this machine");
});
