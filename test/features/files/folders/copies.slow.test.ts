/** What real daemons say about who has a folder's files. */
import { randomBytes } from "node:crypto";
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { needsUnix } from "../../../support/skipping.ts";
import {
  detailsOf,
  settled,
  sharedFolder,
  soon,
  treeOf,
  write,
} from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();
const run = async ({ info }: DaemonProcess, ...words: string[]) => {
  const { code, out, err } = await coterie(words, info);
  return { code, text: `${out}${err}` };
};
const said = (code: number, text: RegExp) => ({ code, text: expect.stringMatching(text) });
const sync = (name: string, ...words: string[]) =>
  run(pair.one, "sync", "--folder", name, ...words);

test("a 40 MiB file that no other member has is named, and keeps its node from leaving", async () => {
  const { one, other } = pair;
  const { name, a, pause } = await sharedFolder(pair, {});
  await pause(other, true);
  write(a, { video: randomBytes(40 * 2 ** 20) });
  await settled(one, name);
  await expect
    .poll(() => run(one, "folder", "status", name), soon)
    .toEqual(said(0, /: 1 file \(40.0 MiB\) only here[^]*video/));
  expect(await run(one, "folder", "leave", name)).toEqual(said(1, /may lack[^]*40.0 MiB\): video/));
  await pause(other, false);
  expect(await sync(name)).toMatchObject({ code: 0 });
  await expect
    .poll(() => run(one, "folder", "status", name), soon)
    .toEqual(said(0, /up to date;[^]*other: 100%/));
  expect(await run(one, "folder", "leave", name)).toEqual(said(0, /^Left/));
  await expect.poll(async () => (await detailsOf(other, name)).members, soon).toEqual([]);
  expect(await run(other, "folder", "leave", name)).toEqual(
    said(0, /only this machine has.*video/),
  );
});

test("a file that was written during a pause is named by status and by leave", async () => {
  const { name, a, pause } = await sharedFolder(pair, { old: "old" });
  await sync(name);
  await pause(pair.one, true);
  write(a, { thesis: "new" });
  expect(await run(pair.one, "folder", "status", name)).toEqual(said(0, /only here.*thesis/));
  expect(await run(pair.one, "folder", "leave", name)).toEqual(
    said(0, /only this machine has 1 file.*thesis/),
  );
});

test("sync gives up on a link that leads out, and it and leave name a repository", async () => {
  needsUnix("special files");
  const { name, a } = await sharedFolder(pair, {});
  write(a, { "lib/.git/HEAD": "main" });
  symlinkSync("/usr/bin/python3", join(a, "python"));
  expect(await sync(name)).toEqual(
    said(4, /python[^]*to fix this .*\.coterieignore[^]*will not help/),
  );
  rmSync(join(a, "python"));
  expect(await sync(name)).toEqual(said(0, /not covered: lib\/\.git/));
  expect(await run(pair.one, "folder", "leave", name)).toEqual(said(0, /not covered: lib\/\.git/));
});

test("sync names the machine on which a folder is paused", async () => {
  const { name, pause } = await sharedFolder(pair, { x: "x" });
  await pause(pair.one, true);
  const here = await sync(name);
  expect(here).toEqual(said(4, /on this machine, run: .*folder resume[^]*will not help/));
  expect(here.text).not.toContain("yet to send");
  expect(await run(pair.other, "sync", "--folder", name)).toEqual(
    said(4, /on one, run: coterie folder resume[^]*will not help/),
  );
});

test("leave names a reader's edit", async () => {
  const { name, b } = await sharedFolder(pair, { x: "x" });
  await run(pair.other, "folder", "leave", name);
  await run(pair.other, "folder", "join", name, b, "--receive-only", "--yes");
  await settled(pair.other, name);
  write(b, { mine: "edit" });
  expect(await run(pair.other, "folder", "leave", name)).toEqual(said(0, /mine.*only receives/));
});

test("an unmounted folder confirms nothing, fails the check, and leaves with a warning", async () => {
  const { name, b } = await sharedFolder(pair, { x: "x" });
  await sync(name);
  renameSync(b, `${b}-unmounted`);
  mkdirSync(b);
  expect(await sync(name, "--timeout", "3s")).toEqual(said(4, /mounted/));
  await settled(pair.other, name);
  const check = await run(pair.other, "status", "--check");
  expect(check.code).not.toBe(0);
  expect(check.text).toContain("mounted");
  expect(await run(pair.other, "folder", "leave", name)).toEqual(said(0, /not checked.*stopped/));
});

test("the versions of a conflict have their authors' times on both members", async () => {
  const { name, a, b, pause } = await sharedFolder(pair, { x: "x" });
  await sync(name);
  await pause(pair.other, true);
  write(a, { x: "€".repeat(400_000) });
  write(b, { x: "earlier" });
  utimesSync(join(a, "x"), 2_000_000, 2_000_000);
  utimesSync(join(b, "x"), 1_000_000, 1_000_000);
  await settled(pair.one, name);
  await pause(pair.other, false);
  await expect.poll(() => Object.keys(treeOf(a)), soon).toHaveLength(2);
  await sync(name);
  const path = Object.keys(treeOf(a)).find((each) => each !== "x")!;
  for (const { client } of [pair.one, pair.other]) {
    const { versions } = await client.request("GET /v1/folders/{name}/compare", {
      name,
      query: { path },
    });
    expect(versions).toMatchObject([
      {
        path: "x",
        wins: true,
        author: "one",
        modifiedAt: 2e9,
        text: "€".repeat(21_845),
        isCut: true,
      },
      { path, wins: false, author: "other", modifiedAt: 1e9, text: "earlier", size: 7 },
    ]);
  }
});

test("sync ends while files are being created and a log grows", async () => {
  const { name, a, b } = await sharedFolder(pair, { log: "" });
  let count = 0;
  const step = () => {
    appendFileSync(join(a, "log"), `${++count}\n`);
    write(a, { [`new-${count}`]: `${count}` });
  };
  const timer = setInterval(step, 50);
  onTestFinished(() => clearInterval(timer));
  step();
  expect(await sync(name)).toMatchObject({ code: 0 });
  expect(readFileSync(join(b, "log"), "utf8")).toMatch(/^1\n/);
  expect(treeOf(b)).toMatchObject({ "new-1": "1" });
});

test("sync times out while the member is cut off", async () => {
  needsUnix("signals");
  const { name, a } = await sharedFolder(pair, {});
  await sync(name);
  process.kill(pair.other.info.pid, "SIGSTOP");
  onTestFinished(() => void process.kill(pair.other.info.pid, "SIGCONT"));
  write(a, { late: "late" });
  await settled(pair.one, name);
  expect(await sync(name, "--timeout", "2s")).toEqual(said(4, /other[^]*1 file/));
});

test("after sync, destroying the node and killing the member loses nothing", async () => {
  const { name, a, b } = await sharedFolder(pair, { gone: "1", from: "2", edited: "3" });
  rmSync(join(a, "gone"));
  renameSync(join(a, "from"), join(a, "to"));
  write(a, { edited: "4", "d/large": randomBytes(20_000_000) });
  const had = treeOf(a);
  expect(await sync(name)).toMatchObject({ code: 0 });
  await Promise.all([pair.one.kill(), pair.other.kill()]);
  rmSync(a, { recursive: true });
  expect(treeOf(b)).toEqual(had);
});
