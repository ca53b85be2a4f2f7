import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { jsonReply } from "../../../../src/api/reply.ts";
import { defineRoute } from "../../../../src/api/route.ts";
import {
  type BackupInfo,
  BackupReader,
  type BackupRecord,
  encodeBackup,
} from "../../../../src/features/safety/backup/format.ts";
import { Losses } from "../../../../src/features/safety/losses/loss-schema.ts";
import { waitUntil } from "../../../../src/host/wait.ts";
import { serveRoutes } from "../../../support/api-server.ts";
import { run, start, temporaryFolder } from "../../../support/cli-process.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { expectMode } from "../../../support/file-mode.ts";

const info: BackupInfo = {
  version: "0.1.0",
  createdAt: 1_700_000_000_000,
  peerId: "12D3KooWGRUaeTLvNtLh5bYkQKXGR9AsYhbQQSHkGPVtbbDJMSbk",
  name: "falcon",
  network: { id: "8f3a1c".padEnd(64, "0"), name: "home" },
};
const noEntries = { entries: 0, digest: "ab".repeat(32) };

async function* emptyBackup(): AsyncGenerator<BackupRecord> {
  yield { kind: "info", info };
  yield { kind: "end", sum: noEntries };
}

/** Three records with bundles, then what `last` resolves with. */
async function* backupThat(
  last: () => Promise<BackupRecord | undefined>,
): AsyncGenerator<BackupRecord> {
  yield { kind: "info", info };
  for (let count = 0; count < 3; count++) {
    yield { kind: "bundles", entries: 100, bundles: [new Uint8Array(1_000)] };
  }
  const record = await last();
  if (record !== undefined) yield record;
}

/** The data directory of a daemon that sends these records as its backup. */
async function daemonWith(records: () => AsyncIterable<BackupRecord> = emptyBackup) {
  const route = defineRoute("GET /v1/backup", {
    summary: "a backup",
    response: { as: "bytes" },
    handle: () => ({
      kind: "stream",
      type: "application/octet-stream",
      chunks: encodeBackup(records()),
    }),
  });
  const losses = defineRoute("GET /v1/backup/losses", {
    summary: "what it lacks",
    response: { as: "json", schema: Losses },
    handle: () => jsonReply({ losses: [] }),
  });
  return (await serveRoutes([route, losses])).dataDir;
}

function place(): string {
  const own = temporaryFolder();
  onTestFinished(() => own[Symbol.dispose]());
  return join(own.path, "node.backup");
}

describe("a backup to a file", () => {
  test("is private, whole, alone in its folder, and called what it is", async () => {
    const file = place();
    const { code, out, err } = await runPiped(["backup", file], await daemonWith());
    expect(code).toBe(0);
    expectMode(file, 0o600);
    expect(readdirSync(join(file, ".."))).toEqual(["node.backup"]);
    const bytes = readFileSync(file);
    const reader = new BackupReader();
    reader.push(bytes);
    reader.finish();
    expect(out).toBe(`0 entries, ${bytes.length} B, written to ${file}\n`);
    expect(err).toContain(`${file} contains this node's keys and the secret of its network`);
  });

  test("is a document with --json, and nothing else", async () => {
    const file = place();
    const { code, out, err } = await runPiped(["backup", file, "--json"], await daemonWith());
    expect({ code, err }).toEqual({ code: 0, err: "" });
    expect(JSON.parse(out)).toEqual({
      file,
      bytes: statSync(file).size,
      ...noEntries,
    });
  });

  test("shows how far it is, on a terminal", async () => {
    const sum = { entries: 250, digest: "ab".repeat(32) };
    const dataDir = await daemonWith(() => backupThat(async () => ({ kind: "end", sum })));
    const { code, err } = await runOnTerminal(["backup", place()], dataDir);
    expect(code).toBe(0);
    expect(err).toMatch(/\r[\d.]+ (KiB|B), \d+ entries/);
  });

  test.each<[string, () => Promise<undefined>]>([
    ["the daemon breaks off", () => Promise.reject(new Error("gone"))],
    ["it ends too early", () => Promise.resolve(undefined)],
  ])("leaves nothing and the old one alone when %s", async (_name, after) => {
    const file = place();
    const dataDir = await daemonWith(() => backupThat(after));
    for (const content of [undefined, "old"]) {
      if (content !== undefined) writeFileSync(file, content);
      const { code, out, err } = await runPiped(["backup", file, "--json"], dataDir);
      expect([code, out]).toEqual([1, ""]);
      expect(err).toMatch(/"(BAD_BACKUP|UNREACHABLE)"/);
      expect(readdirSync(join(file, ".."))).toEqual(content === undefined ? [] : ["node.backup"]);
    }
    expect(readFileSync(file, "utf8")).toBe("old");
  });

  test("that is killed has no name yet", async () => {
    const file = place();
    const dataDir = await daemonWith(() => backupThat(() => new Promise(() => undefined)));
    const child = start(["backup", file], { dataDir });
    const partial = `${file}.${child.pid}.partial`;
    const arrived = () => existsSync(partial) && statSync(partial).size > 3_000;
    expect(await waitUntil(arrived, { timeoutMs: 10_000 })).toBe(true);
    expectMode(partial, 0o600);
    child.kill("SIGKILL");
    await once(child, "close");
    expect(existsSync(file)).toBe(false);
  });
});

describe("a backup to stdout", () => {
  test("is the bytes, with the warning beside them", async () => {
    const { code, stdout, err } = await run(["backup", "-"], { dataDir: await daemonWith() });
    expect(code).toBe(0);
    const reader = new BackupReader();
    expect(reader.push(stdout)).toHaveLength(2);
    reader.finish();
    expect(err).toContain("Keep it like a password");
  });

  test("goes to no terminal and into no document", async () => {
    const dataDir = await daemonWith();
    for (const { code, out, err } of [
      await runOnTerminal(["backup", "-"], dataDir),
      await runPiped(["backup", "-", "--json"], dataDir),
    ]) {
      expect([code, out]).toEqual([2, ""]);
      expect(err).toMatch(/coterie .*backup FILE/);
    }
  });
});

test("what is no backup is refused by verify and restore, with exit code 1", async () => {
  const file = place();
  writeFileSync(file, "no backup");
  const dataDir = join(file, "..", "node");
  for (const words of [
    ["backup", "--verify", file],
    ["restore", file, "--data-dir", dataDir],
  ]) {
    const { code, out, err } = await runPiped(words, dataDir);
    expect({ code, out, err }).toEqual({
      code: 1,
      out: "",
      err: `coterie: ${file}: it is not a Coterie backup\n`,
    });
  }
  expect(existsSync(dataDir)).toBe(false);
});
