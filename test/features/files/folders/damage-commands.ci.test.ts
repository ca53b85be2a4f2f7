/** What users see of damage and of long lists, with real daemons. */
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { settled, sharedFolder, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();
const run = ({ info }: DaemonProcess, ...words: string[]) => runPiped(words, info.dataDir);
const json = async (daemon: DaemonProcess, ...words: string[]) =>
  JSON.parse((await run(daemon, "--json", ...words)).out);

/** Files get this time, since Node cannot set one to the nanosecond. */
const time = new Date(2020, 0, 1, 0, 0, 0, 500);

async function folderWith(path: string) {
  const folder = await sharedFolder(pair, {});
  write(folder.a, { [`${path}~`]: "good" });
  fs.utimesSync(join(folder.a, `${path}~`), time, time);
  fs.renameSync(join(folder.a, `${path}~`), join(folder.a, path));
  await folder.both({ [path]: "good" });
  await folder.pause(pair.other, true);
  write(folder.b, { [path]: "evil" });
  fs.utimesSync(join(folder.b, path), time, time);
  return folder;
}

test("verify names a damaged file, which is held until it is repaired", async () => {
  const { other } = pair;
  const { a, b, name, pause } = await folderWith("照片.jpg");
  expect(await run(other, "folder", "verify", name)).toMatchObject({
    code: 1,
    out: `${name}: 1 file, 4 B read\ndamaged     照片.jpg: its bytes differ from its record\n`,
    err: expect.stringContaining(`folder verify ${name} --repair`),
  });
  expect((await run(other, "folder", "verify", name, "--repair")).err).toContain("is paused");
  await pause(other, false);
  await settled(other, name);
  const status = await run(other, "status", "--check");
  expect([status.code, status.out + status.err]).toEqual([
    1,
    expect.stringContaining("1 file is damaged on this disk: 照片.jpg"),
  ]);
  expect([treeOf(a), treeOf(b)]).toEqual([{ "照片.jpg": "good" }, { "照片.jpg": "evil" }]);
  expect(await json(other, "folder", "verify", name, "--repair")).toMatchObject({
    folders: [{ name, findings: [{ path: "照片.jpg", kind: "repaired" }] }],
  });
  expect([treeOf(b), (await run(other, "folder", "verify", name)).code]).toEqual([treeOf(a), 0]);
});

test("status on both members gives the command that undoes a suspect change, until it is dismissed", async () => {
  const { one, other } = pair;
  const { a, both, name, pause } = await folderWith("song.mp3");
  await pause(other, false);
  await both({ "song.mp3": "evil" });
  for (const daemon of [one, other])
    expect((await run(daemon, "status")).out).toMatch(
      /song\.mp3: the bytes changed[^]*folder restore/,
    );
  expect((await run(other, "dismiss", name, "--dry-run")).out).toContain("song.mp3");
  expect((await run(other, "dismiss", name)).out).toMatch(/dismissed: .*song\.mp3/);
  expect((await run(other, "status")).out).not.toContain("song.mp3");
  const [{ noticeList }] = (await json(one, "folder", "status", name)).folders;
  const [, id] = /--id (\w+)/.exec(noticeList[0].fix)!;
  expect((await run(one, "folder", "restore", join(a, "song.mp3"), "--id", id!)).code).toBe(0);
  await both({ "song.mp3": "good" });
  expect((await run(one, "status")).out).not.toContain("song.mp3");
});

test("what is not covered or not sent can be listed whole", async () => {
  const { one } = pair;
  const projects = Array.from({ length: 12 }, (_, at) => `p${at}`).toSorted();
  const files = projects.flatMap((each) => [`${each}/.git/HEAD`, `${each}/.env`]);
  const { a, name, pause } = await sharedFolder(pair, { ".coterieignore": ".env\n" });
  write(a, Object.fromEntries(files.map((path) => [path, "1"])));
  const uncoveredPaths = [
    ...projects.map((each) => ({ path: `${each}/.git`, kind: "repository" })),
    ...projects.map((each) => ({ path: `${each}/.env`, kind: "ignored" })),
  ];
  expect((await run(one, "sync", "--folder", name)).out).toMatch(
    new RegExp(`folder status ${name} --all`),
  );
  expect((await json(one, "sync", "--folder", name)).data).toMatchObject([{ uncoveredPaths }]);
  const { out } = await run(one, "folder", "status", name, "--all");
  for (const { path } of uncoveredPaths) expect(out).toContain(path);
  const losses = async () =>
    (await one.client.request("DELETE /v1/folders/{name}", { name, query: { dryRun: true } }))
      .losses;
  expect(await losses()).toMatchObject([{ uncoveredPaths }]);
  await pause(one, true);
  write(a, Object.fromEntries(projects.map((each) => [`${each}/new`, "1"])));
  const withheld = async () => (await json(one, "sync", "--folder", name)).data[0].withheldPaths;
  await expect.poll(withheld, soon).toHaveLength(12);
  expect((await losses())?.[0]).toMatchObject({ withheldPaths: await withheld() });
  expect(
    (await run(one, "folder", "status", name, "--all")).out.match(/not sent +p\d+\/new/g),
  ).toHaveLength(12);
});
