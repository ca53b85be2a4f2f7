/** Farewells among real daemons: ann is the owner, and nas keeps things that she has not. The tests build on one another. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Losses } from "../../../../src/features/safety/losses/loss-schema.ts";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";

const root = mkdtempSync(join(tmpdir(), "coterie-test-"));
const started: DaemonProcess[] = [];
const soon = { timeout: 25_000 };
let ann: DaemonProcess;
let nas: DaemonProcess;
let stranger: DaemonProcess;

async function start(name: string, ...words: string[]): Promise<DaemonProcess> {
  const daemon = await launchDaemon({
    dataDir: join(root, name),
    words: ["--name", name, ...words],
  });
  started.push(daemon);
  return daemon;
}

async function stop(daemon: DaemonProcess): Promise<void> {
  daemon.askToStop();
  await daemon.ended;
}

async function ok({ info }: DaemonProcess, line: string, ...rest: string[]) {
  const outcome = await runPiped([...line.split(" "), ...rest], info.dataDir);
  expect(outcome, `${line}: ${outcome.err}`).toMatchObject({ code: 0 });
  return outcome;
}

const eventually = (...command: Parameters<typeof ok>) =>
  expect.poll(() => ok(...command), soon).toBeDefined();

/** What a terminal shows before a question that is answered with no, on one line. */
async function declined({ info }: DaemonProcess, line: string): Promise<string> {
  const { err } = await runOnTerminal(line.split(" "), info.dataDir, "n\n");
  expect(err).toContain("[y/N] coterie: nothing was changed");
  return err.replaceAll(/\s+/g, " ");
}

/** Without what a busy machine could not check in time. */
const risksIn = ({ losses = [] }: Partial<Losses>): string[] =>
  losses.flatMap(({ name, risk }) => (risk === "unchecked" ? [] : `${name} ${risk}`)).toSorted();

const risksOf = async (daemon: DaemonProcess, line: string, ...rest: string[]) =>
  risksIn(JSON.parse((await ok(daemon, line, ...rest, "--json")).out));

const preview = async (json: { void?: boolean } = {}) =>
  risksIn(
    await ann.client.request("POST /v1/members/losses", { json: { member: "nas", ...json } }),
  );

function directoryWith(name: string, file: string): string {
  mkdirSync(join(root, name), { recursive: true });
  writeFileSync(join(root, name, file), file);
  return join(root, name);
}

beforeAll(async () => {
  [ann, stranger] = await Promise.all([start("ann"), start("stranger")]);
  nas = await start("nas", ...(await joining(ann)));
  await connected(ann, nas);
});

afterAll(async () => {
  await Promise.all(started.map((daemon) => daemon.kill()));
  rmSync(root, { recursive: true });
});

test("nothing is named while both have everything", async () => {
  await eventually(nas, "namespace create @both --write ann"); // The name arrives after the connection.
  await ok(nas, "kv put -n @both k v");
  await eventually(ann, "namespace join @both");
  await ok(nas, "sync");
  await expect.poll(() => preview(), soon).toEqual([]);
  expect(await nas.client.request("GET /v1/losses")).toEqual({ losses: [] });
});

test("--void also counts the access that lapses with the member's rules", async () => {
  expect(await preview({ void: true })).toEqual(["@both lastCopy"]);
});

test("deny, a demotion and new tags ask before they take the last holder", async () => {
  await ok(ann, "members tag nas role=store");
  await ok(ann, "namespace create @metrics --write tag:role --copies 1");
  await ok(ann, "kv put -n @metrics k v");
  await eventually(ann, "namespace drain");
  await ok(ann, "sync");
  for (const line of [
    "namespace deny @metrics nas",
    "namespace deny @metrics tag:role",
    "namespace allow @metrics nas --read",
    "members tag nas",
  ])
    expect(await declined(ann, line)).toContain("@metrics: it is only on nas");
  expect(await risksOf(ann, "namespace deny @metrics all")).toEqual([]); // the tag still allows it
  expect(await risksOf(ann, "members tag nas role=other")).toEqual([]);
  expect((await ok(ann, "kv get -n @metrics k")).out).toMatch(/^v/);
});

test("a script is told when only readers would keep a namespace", async () => {
  expect(await risksOf(ann, "namespace allow @both nas --read")).toEqual([]);
  expect(await declined(ann, "namespace purge @both --force")).toContain("read-only on nas");
  expect(await risksOf(ann, "namespace allow @both ann --read")).toEqual(["@both lastWriter"]);
  await ok(ann, "namespace allow @both ann,nas --write");
});

test("purge --force asks on a terminal, unless with --yes", async () => {
  await ok(ann, "namespace create @draft");
  await ok(ann, "kv put -n @draft k v");
  const says = "@draft: only this machine has 1 change";
  expect(await declined(ann, "namespace purge @draft --force")).toContain(says);
  expect((await ok(ann, "namespace drain")).err).toContain(says);
  const words = ["namespace", "purge", "@draft", "--force", "--yes"];
  expect(await runOnTerminal(words, ann.info.dataDir, "n\n")).toMatchObject({
    code: 0,
    err: expect.stringContaining(says),
  });
});

test("backup names what it lacks, and which of that is only here", async () => {
  await ok(nas, "folder add", directoryWith("photos", "cat.jpg"));
  await ok(nas, "share add --copies 1", directoryWith("film", "film.mkv"));
  await ok(ann, "council create main --voters ann,nas");
  await ok(nas, "sync -n default");
  const file = join(root, "node.backup");
  expect(await risksOf(nas, "backup", file)).toEqual(["film lastCopy", "photos lastCopy"]);
  const { err } = await ok(ann, "backup --to", root);
  expect(err).toContain("@metrics: all of it, kept on nas");
  expect(err).toContain("share film: its contents, kept on nas");
});

test("an edit in a paused folder is named on both sides", async () => {
  await ok(nas, "folder add --write ann", directoryWith("notes", "old.txt"));
  await eventually(ann, "folder join notes", join(root, "anns-notes"));
  await ok(nas, "sync --folder notes");
  await ok(nas, "folder pause notes");
  directoryWith("notes", "new.txt");
  expect(await declined(nas, "namespace purge notes")).toMatch(/only this machine has .*new\.txt/);
  await expect.poll(() => preview(), soon).toContain("notes unconfirmed");
  await ok(nas, "folder resume notes");
  await ok(nas, "sync --folder notes");
});

const onlyOnNas = ["@metrics lastCopy", "film lastCopy", "main majority", "photos lastCopy"];

test("join asks before a running node switches networks", async () => {
  const [, other] = await joining(stranger);
  expect(await declined(nas, `join ${other} --set-aside`)).toMatch(
    /folder photos: only this machine has/,
  );
});

test("a stopped node says what it last knew, and what it could not check", async () => {
  await stop(nas);
  const [, ticket] = await joining(stranger);
  for (const line of ["leave", `join ${ticket} --bring-keys`]) {
    const shown = await declined(nas, line);
    expect(shown).toContain("@metrics: only this machine has 1 change");
    expect(shown).toContain("folder photos: not checked for edits");
    expect(shown).not.toContain("the store was opened");
  }
  const [, same] = await joining(ann);
  expect(await coterieJson(["join", same!, "--set-aside"], nas.info)).not.toHaveProperty("losses");
  const { store } = dataDirPaths(nas.info.dataDir);
  utimesSync(join(store, readdirSync(store)[0]!), 0, new Date(Date.now() + 60_000));
  expect(await declined(nas, "leave")).toContain("the store was opened");
  expect(await risksOf(nas, "leave")).toEqual(onlyOnNas);
});

test("members remove names the last copies, and a script goes ahead", async () => {
  expect(await preview()).toEqual(onlyOnNas);
  expect(await declined(ann, "members remove nas")).toContain("share film: it is only on nas");
  const { out, err } = await ok(ann, "members remove nas");
  expect(out).toMatch(/^nas was removed\n/);
  expect(out).not.toContain("@metrics");
  expect(err).toContain("@metrics: it is only on nas");
});

test("after a crash, an earlier all-clear does not count", async () => {
  await stop(stranger);
  await (await start("stranger")).kill();
  expect(await declined(stranger, "leave")).toContain("not checked: the daemon left no record");
  writeFileSync(dataDirPaths(stranger.info.dataDir).losses, "{");
  expect((await ok(stranger, "leave")).err).toContain("record is unreadable");
});

test("public keys that no member has are named", async () => {
  await ok(ann, "kv put k v");
  await stop(ann);
  expect(await risksOf(ann, "leave")).toContain("public state lastCopy");
});
