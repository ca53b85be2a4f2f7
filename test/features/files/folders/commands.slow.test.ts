/** The commands as a person uses them. The tests build on one another. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask } from "../../../support/api-server.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";
import { joinFolder, settled, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";
import { needsUnix } from "../../../support/skipping.ts";

const pair = pairOfFile();
const at = (...parts: string[]) => join(pair.folder, ...parts);
const run = ({ info }: DaemonProcess, ...words: string[]) =>
  runPiped(["folder", ...words], info.dataDir);
async function json(daemon: DaemonProcess, ...words: string[]) {
  const { code, out, err } = await run(daemon, "--json", ...words);
  expect(code, err).toBe(0);
  return JSON.parse(out);
}
const refusal = (code: number, text: string) => ({ code, err: expect.stringContaining(text) });
const converged = () => expect.poll(() => treeOf(at("b")), soon).toEqual(treeOf(at("My Nötes")));
const name = "my-notes";

test("add names the folder after its directory, and says who can join", async () => {
  const { one } = pair;
  write(at("My Nötes"), { "plan.md": "1\n2\n3\n", "d/large": randomBytes(3_000_000), x: "old" });
  expect((await run(one, "add", at("My Nötes"))).err).toMatch(
    /Every member can.*\n.*folder join my-notes/,
  );
  expect((await coterie(["invite"], one.info)).err).toContain("can join these folders: my-notes");
});

test("add refuses what is no directory, or overlaps a folder or the keys", async () => {
  const add = (path: string) =>
    ask(pair.one.info.socketPath, "POST", "/v1/folders/new", {
      body: JSON.stringify({ path }),
      headers: { "content-type": "application/json" },
    });
  const paths = [at("missing"), at("My Nötes", "d"), pair.folder, "relative"];
  const answers = await Promise.all(
    paths.map(async (path) => JSON.parse((await add(path)).text).error.message),
  );
  expect(answers).toEqual(
    [/no such file/, /overlaps the folder my-notes/, /this node's keys/, /not an absolute/].map(
      (cause) => expect.stringMatching(cause),
    ),
  );
});

test("join asks before it takes existing files, and keeps those that differ", async () => {
  const { other } = pair;
  write(at("b"), { x: "mine" });
  await expect
    .poll(async () => (await run(other, "ls")).out, soon)
    .toContain("not joined; created by one");
  expect(await run(other, "join", name, at("b"))).toMatchObject(refusal(1, "--yes"));
  await json(other, "join", name, at("b"), "--yes");
  await expect.poll(() => Object.values(treeOf(at("My Nötes"))), soon).toContain("mine");
  expect(await run(other, "status", "--wait")).toMatchObject({
    code: 5,
    out: expect.stringContaining("1 conflict"),
  });
  await converged();
  expect((await json(other, "conflicts")).conflicts).toMatchObject([
    { kind: "copy", authors: ["other", "one"] },
  ]);
});

test("status, doctor and metrics know of it", async () => {
  const { info } = pair.other;
  expect((await coterie(["status"], info)).out).toMatch(
    /folders +my-notes: needs attention; 4 files/,
  );
  expect((await ask(info.socketPath, "GET", "/v1/doctor")).text).toContain(
    "folder my-notes: 1 conflict",
  );
  expect((await ask(info.socketPath, "GET", "/v1/metrics")).text).toContain(
    "coterie_folder_conflicts 1",
  );
});

test("edits while it is paused merge, a hook hears of it, and explain says who", async () => {
  const { one, other } = pair;
  const hook = [
    ...nodeCommand("fs.appendFileSync(process.argv[1], fs.readFileSync(0))"),
    at("events"),
  ];
  await coterieJson(["on", "folder-changed", "--folder", name, "--", ...hook], one.info);
  await json(other, "pause", name);
  write(at("My Nötes"), { "plan.md": "one\n2\n3\n" });
  write(at("b"), { "plan.md": "1\n2\nthree\n" });
  await settled(one, name);
  expect(treeOf(at("b"))["plan.md"]).toBe("1\n2\nthree\n");
  await json(other, "resume");
  await expect.poll(() => treeOf(at("b"))["plan.md"], soon).toBe("one\n2\nthree\n");
  expect((await run(other, "explain", at("b", "plan.md"))).out).toMatch(
    /wins .* by one and other at .*\n.*merges/,
  );
  await expect
    .poll(() => existsSync(at("events")) && readFileSync(at("events"), "utf8"), soon)
    .toContain('{"event":"folder-changed","name":"my-notes"');
});

test("restore puts back a version, and fetches a deleted file from another member's history", async () => {
  const { one, other } = pair;
  const { versions } = await json(other, "history", at("b", "plan.md"));
  expect(versions.map(({ author }: any) => author)).toEqual(["one", "other", "one"]);
  const { code, err } = await run(other, "restore", at("b", "plan.md"), "--id", versions[2].id);
  expect(code).toBe(0);
  expect(err).toBe(`restored 1 file (version ${versions[2].id})\n`);
  const before = treeOf(at("b"));
  expect(before["plan.md"]).toBe("1\n2\n3\n");
  rmSync(at("b", "d"), { recursive: true });
  await expect.poll(() => existsSync(at("My Nötes", "d")), soon).toBe(false);
  expect(await run(other, "restore", at("b", "d"))).toMatchObject(refusal(0, "restored 1 file"));
  await expect.poll(() => treeOf(at("My Nötes")), soon).toEqual(before);
  expect(await run(one, "restore", at("My Nötes", "never"))).toMatchObject(
    refusal(1, "no such earlier version"),
  );
});

test("restore names a version that no member has any more", async () => {
  const { one, other } = pair;
  write(at("b"), { once: "first" });
  await expect.poll(() => treeOf(at("My Nötes"))["once"], soon).toBe("first");
  rmSync(at("b", "once"));
  await expect.poll(() => existsSync(at("My Nötes", "once")), soon).toBe(false);
  rmSync(at("My Nötes", ".coterie", "history"), { recursive: true });
  await Promise.all([settled(one, name), settled(other, name)]);
  expect(await run(other, "restore", at("b", "once"))).toMatchObject(
    refusal(1, "not restored: once: no member that is online has this version"),
  );
});

test("explain shows a control character in a name as text", async () => {
  needsUnix("special files");
  const { other } = pair;
  const path = at("b", "red\u001b[31m");
  write(at("My Nötes"), { "red\u001b[31m": "old" });
  await expect.poll(() => existsSync(path), soon).toBe(true);
  await settled(other, name);
  await json(other, "pause", name);
  write(at("My Nötes"), { "red\u001b[31m": "one's" });
  await settled(pair.one, name);
  write(at("b"), { "red\u001b[31m": "other's" });
  await json(other, "resume", name);
  await expect
    .poll(async () => (await run(other, "explain", path)).out, soon)
    .toContain("became red");
  expect((await run(other, "explain", path)).out).not.toContain("\u001b");
});

test("a removed .coterie stops the folder until it is confirmed", async () => {
  const { other } = pair;
  await settled(other, name);
  rmSync(at("b", ".coterie"), { recursive: true });
  await expect.poll(async () => (await run(other, "status")).out, soon).toContain("is missing");
  expect((await run(other, "confirm", "--deletions")).err).toContain("is missing");
  await json(other, "confirm");
  write(at("b"), { afterwards: "a" });
  await expect.poll(() => treeOf(at("My Nötes"))["afterwards"], soon).toBe("a");
  await settled(other, name);
});

test("a moved directory continues where it was", async () => {
  const { other } = pair;
  await json(other, "pause");
  renameSync(at("b"), at("moved"));
  write(at("moved"), { x: "edited" });
  await json(other, "resume");
  await expect.poll(async () => (await run(other, "status")).out, soon).toContain("is missing");
  await json(other, "join", name, at("moved"));
  await expect.poll(() => treeOf(at("My Nötes"))["x"], soon).toBe("edited");
});

test("leave refuses while no other member has this one's files, and the last keeps the deletions", async () => {
  const { one, other } = pair;
  write(at("first"), { gone: "g" });
  await json(one, "add", at("first"));
  await joinFolder(other, "first", at("second"));
  await expect.poll(() => treeOf(at("second")), soon).toEqual({ gone: "g" });
  await json(other, "pause", "first");
  write(at("first"), { only: "here" });
  rmSync(at("first", "gone"));
  await settled(one, "first");
  expect(await run(one, "leave", "first")).toMatchObject(refusal(1, "may lack changes"));
  await json(other, "leave", "first");
  await expect
    .poll(
      async () => (await coterieJson<any>(["namespace", "show", "first"], one.info)).holders,
      soon,
    )
    .toHaveLength(1);
  await json(one, "leave", "first");
  await joinFolder(one, "first", at("first"));
  await joinFolder(other, "first", at("second"));
  await expect.poll(() => treeOf(at("second")), soon).toEqual({ only: "here" });
});

test("a member without access cannot join, and one that loses it stops", async () => {
  const { one, other } = pair;
  mkdirSync(at("private"));
  await json(one, "add", at("private"), "--write", "one");
  await coterieJson(["namespace", "deny", name, "other"], one.info);
  await expect
    .poll(async () => (await run(other, "status", name)).out, soon)
    .toMatch(/stopped[^]*ask one to run/);
  expect(await run(other, "join", "private", at("c"))).toMatchObject(refusal(6, "ask one"));
});

test("leave keeps the files", async () => {
  const before = treeOf(at("moved"));
  await json(pair.other, "leave", name);
  expect((await json(pair.other, "ls")).folders).toMatchObject([{ name: "first" }]);
  expect(treeOf(at("moved"))).toEqual(before);
});
