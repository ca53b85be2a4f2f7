import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { leftOutNotes } from "../../../src/features/files/shares/left-out.ts";
import type { TreeOptions } from "../../../src/features/files/user-tree.ts";
import { codedError } from "../../support/coded-error.ts";
import { needsSymlinks } from "../../support/skipping.ts";
import { member, signal } from "./shares/member-of-test.ts";
import { Network } from "../../../harness/shares/memory-network.ts";
import { write } from "../../../harness/folder-of-test.ts";

const notes = {
  ".coterie/id-1": "",
  ".coterie/history/1-passport.pdf": "deleted",
  ".coterieignore": ".env\nbuild/\nlogs\n/文档/秘密*",
  ".stignore": "*.pem",
  ".env": "ignored",
  ".git/logs/HEAD": "git",
  "build/app": "ignored",
  "文档/.coterieignore": "*.tmp\n!.env",
  "文档/.env": "included again",
  "文档/a.pem": "ignored",
  "文档/a.tmp": "ignored",
  "文档/秘密.txt": "ignored",
  "b.tmp": "plain",
};
const sentOfNotes = [
  ".coterieignore",
  ".git/logs/HEAD",
  "b.tmp",
  "文档/.coterieignore",
  "文档/.env",
];

async function home() {
  const { files, folder } = await member(new Network(), "a");
  const top = join(folder, "home");
  write(join(top, "notes"), notes);
  let count = 0;
  /** Resolves with the files that a member gets, and with what the user is told. */
  const share = async (path: string, options: TreeOptions = {}) => {
    const name = `share-${count++}`;
    const last = (
      await Array.fromAsync(
        files.add(join(top, path), { ...options, name, replace: false }, signal),
      )
    ).at(-1);
    const copy = join(folder, name, "copy");
    fs.mkdirSync(join(folder, name));
    await Array.fromAsync(files.get(name, copy, signal));
    const isFile = (each: string): boolean => fs.statSync(join(copy, each)).isFile();
    const all = isFile("") ? [""] : fs.readdirSync(copy, { recursive: true, encoding: "utf8" });
    const sent = all.filter(isFile).map((each) => each.replaceAll("\\", "/"));
    return { name, sent: sent.toSorted(), said: leftOutNotes(last!.result!).join("\n") };
  };
  return { files, share, top };
}

test("a share has neither the history of a folder nor what it ignores, and says so", async () => {
  const { share } = await home();
  const { sent, said } = await share("notes");
  expect(sent).toEqual(sentOfNotes);
  expect(said).toMatch(
    /left out ".*\.coterie".*\nleft out 6 paths .*\.env.*…; .*--include-ignored/,
  );
  expect((await share(".")).sent).toEqual(sentOfNotes.map((path) => `notes/${path}`));
  expect((await share("notes/文档")).sent).toEqual([".coterieignore", ".env"]);
});

test("ignored files are sent on request or by name, and history never", async () => {
  const { share } = await home();
  const all = Object.keys(notes).filter((path) => !path.startsWith(".coterie/"));
  expect((await share("notes", { includeIgnored: true })).sent).toEqual(all.toSorted());
  expect((await share("notes/build")).sent).toEqual(["app"]);
  expect((await share("notes/.env")).sent).toEqual([""]);
  for (const path of [".coterie", ".coterie/history", ".coterie/history/1-passport.pdf"]) {
    const { hint } = await codedError(
      () => share(`notes/${path}`, { includeIgnored: true }),
      "BAD_FILE",
    );
    expect(hint).toContain("folder restore");
  }
});

test(".coterieignore means nothing outside a folder, and .git can be ignored by name", async () => {
  const { share, top } = await home();
  write(top, { "plain/.coterieignore": "*", "plain/a": "", "notes/.coterieignore": ".git" });
  expect((await share("plain")).sent).toEqual([".coterieignore", "a"]);
  expect((await share("notes")).sent).not.toContain(".git/logs/HEAD");
});

test(".gitignore applies even in a folder that does not follow git", async () => {
  const { share, top } = await home();
  const folders = [{ name: "notes", path: join(top, "notes") }];
  write(top, {
    "notes/.gitignore": "b.*",
    "notes/.coterie/node": `${join(top, "node")}\n`,
    "node/folders.json": JSON.stringify({ folders }),
  });
  expect((await share("notes")).sent).not.toContain("b.tmp");
});

test("rules that cannot be read stop the share, since they may name anything", async () => {
  const { share, top } = await home();
  write(top, { "notes/文档/.coterieignore": Buffer.from([0xff, 0x0a]) });
  expect((await codedError(() => share("notes"), "BAD_FILE")).hint).toContain("--include-ignored");
  expect((await share("notes", { includeIgnored: true })).sent).toContain(".env");
});

test("links lead neither to history nor to ignored files", async () => {
  needsSymlinks();
  const { share, top } = await home();
  fs.mkdirSync(join(top, "links"));
  const targets = {
    old: ".coterie/history",
    env: ".env",
    app: "build/app",
    docs: "文档",
    tmp: "b.tmp",
  };
  for (const [name, target] of Object.entries(targets))
    fs.symlinkSync(join(top, "notes", target), join(top, "links", name));
  expect((await codedError(() => share("links"), "BAD_FILE")).hint).toContain("--links follow");
  expect((await share("links", { links: "skip" })).sent).toEqual([]);
  const { sent } = await share("links", { links: "follow" });
  expect(sent).toEqual(["docs/.coterieignore", "docs/.env", "tmp"]);
  await codedError(() => share("links/old"), "BAD_FILE");
  expect((await share("links/docs")).sent).toEqual([".coterieignore", ".env"]);
});

test.each(["notes", "notes/文档"])(
  "replacing %s by its share deletes nothing that was left out",
  async (path) => {
    const { files, share, top } = await home();
    const { name } = await share(path);
    const replace = () =>
      Array.fromAsync(files.get(name, join(top, path), signal, { replace: true }));
    await codedError(replace, "BAD_FILE");
    expect(Object.keys(notes).filter((each) => !fs.existsSync(join(top, "notes", each)))).toEqual(
      [],
    );
  },
);
