import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../../harness/cli-terminal.ts";
import { daemonOfTest } from "../../../../support/daemon-of-test.ts";
import { connected } from "../../../../../harness/daemon-pair.ts";
import { pairOfFile } from "../../../files/folders/pair-of-file.ts";

const pair = pairOfFile();
const soon = { timeout: 30_000 };
const kv = (name: string, words: string) =>
  runPiped(["kv", ...words.split(" ")], join(pair.folder, name));
const arrived = (name: string, key: string, value: string) =>
  expect.poll(async () => (await kv(name, `get ${key}`)).out.trim(), soon).toBe(value);
const start = (name: string) =>
  daemonOfTest({ dataDir: join(pair.folder, name), words: ["--name", name] });

test("a member that was away undoes what it knows, and names a member for the rest", async () => {
  await kv("one", "put p/known good");
  await arrived("other", "p/known", "good");
  await pair.other.kill();
  for (const key of ["missed", "apart"]) await kv("one", `put p/${key} good`);
  const sinceMs = Date.now() + 1;
  await expect.poll(() => Date.now()).toBeGreaterThan(sinceMs);
  for (const key of ["known", "missed", "apart", "added"]) await kv("one", `put p/${key} bad`);
  await pair.one.kill();

  const other = await start("other");
  await kv("other", "put p/apart worse");
  const one = await start("one");
  await connected(one, other);
  for (const key of ["known", "missed", "added"]) await arrived("other", `p/${key}`, "bad");
  await arrived("one", "p/apart", "worse");

  expect((await kv("other", "undo p/missed")).err).toMatch(/left alone[^]*run it on one/);
  const undo = `undo --prefix p/ --since ${new Date(sinceMs).toISOString()} --yes`;
  const { code, out } = await kv("other", undo);
  expect(out).toMatch(
    /^deleted p\/added\nleft p\/apart: .* on one\nrestored p\/known: good\nleft p\/missed: .* on one\n$/,
  );
  expect(code).toBe(5);
  expect((await kv("one", undo)).out).toContain("left p/apart: it was written since");
  await kv("one", `${undo} --replace`);
  for (const key of ["known", "missed", "apart"]) await arrived("other", `p/${key}`, "good");
});
