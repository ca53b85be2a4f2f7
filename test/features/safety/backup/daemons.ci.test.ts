/** A node is backed up while it writes, dies, and comes back from the backup. */
import { valueBody } from "../../../../src/api/client/client.ts";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import type {
  BackupReport,
  RestoreReport,
} from "../../../../src/features/safety/backup/restore.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import {
  type DaemonProcess,
  plainEnvironment,
  program,
  until,
} from "../../../../harness/daemon-process.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { WriteHistory } from "../../../daemon/write-history.ts";
import { WriteLoad } from "../../../daemon/write-load.ts";

/** More than the buffers on the way from a daemon to a client that does not read. */
const ballastBytes = 8 * 1024 * 1024;
const valueBytes = 200 * 1024;

async function fill(client: Client): Promise<void> {
  const value = { kind: "bytes", bytes: Buffer.alloc(valueBytes, "ballast ") } as const;
  const keys = Array.from({ length: ballastBytes / valueBytes }, (_, index) => `ballast/${index}`);
  await Promise.all(
    keys.map((key) =>
      client.request("PUT /v1/kv/{ns}/{key}", { ns: "ballast", key, ...valueBody(value) }),
    ),
  );
}

async function json<T>(words: readonly string[], dataDir?: string): Promise<T> {
  const { code, out, err } = await coterie(
    [...words, "--json"],
    dataDir === undefined ? {} : { dataDir },
  );
  expect({ code, err }).toEqual({ code: 0, err: "" });
  return JSON.parse(out) as T;
}

/** Reads a backup slowly, so that `between` happens in its midst. */
async function backUp(
  client: Client,
  file: string,
  between: () => Promise<unknown>,
): Promise<void> {
  const out = createWriteStream(file, { mode: 0o600 });
  let pauses = 0;
  for await (const chunk of client.streamBytes("GET /v1/backup")) {
    if (!out.write(chunk)) await once(out, "drain");
    if (++pauses < 20) await between();
  }
  out.end();
  await once(out, "close");
}

const stateOf = async ({ client }: DaemonProcess) => (await client.request("GET /v1/status")).state;

test("a node comes back from a backup that was made while it wrote", async () => {
  const folder = temporaryFolder();
  const one = await daemonOfTest({ dataDir: join(folder, "one") });
  const other = await daemonOfTest({ dataDir: join(folder, "other"), words: await joining(one) });
  await connected(one, other);
  await fill(one.client);
  const oldWriter = (await one.client.request("GET /v1/id")).writer;
  const value = { kind: "text", bytes: Buffer.from("here") } as const;
  await one.client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "default",
    key: "before",
    ...valueBody(value),
  });

  const history = new WriteHistory();
  const load = new WriteLoad(one.client, history, seededRandom(7));
  const file = join(folder, "node.backup");
  const before = await stateOf(one);
  await backUp(one.client, file, async () => {
    const sofar = history.acknowledged;
    await until("it has written meanwhile", () => history.acknowledged > sofar + 20);
  });
  await load.end();
  const report = await json<BackupReport>(["backup", "--verify", file]);
  expect(report).toMatchObject({ peerId: one.info.peerId });
  expect(report.digest).not.toBe(before.digest);
  await one.kill();
  const dataDir = join(folder, "again");
  const restored = await json<RestoreReport>(["restore", file], dataDir);
  expect(restored).toMatchObject({ ...report, dataDir, identity: "same" });
  expect(restored.entries).toBeGreaterThan(ballastBytes / valueBytes);

  const again = await daemonOfTest({ dataDir });
  expect(again.info.peerId).toBe(one.info.peerId);
  expect((await again.client.request("GET /v1/id")).writer).not.toBe(oldWriter);
  expect(
    await again.client.request("GET /v1/kv/{ns}/{key}", { ns: "default", key: "before" }),
  ).toMatchObject({ value: "here" });
  await again.client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "default",
    key: "after",
    ...valueBody(value),
  });
  await until("the two agree", async () => {
    const [ours, theirs] = await Promise.all([stateOf(again), stateOf(other)]);
    return ours.digest === theirs.digest;
  });
  expect(
    await other.client.request("GET /v1/kv/{ns}/{key}", { ns: "default", key: "after" }),
  ).toMatchObject({ value: "here" });
  for (const node of [again, other]) {
    expect(await stateOf(node)).toMatchObject({ forks: 0, quarantined: 0, writable: true });
  }
});

test("a node that went offline after its backup is alive once it is restored", async () => {
  const folder = temporaryFolder();
  const [file, dataDir] = [join(folder, "backup"), join(folder, "restored")];
  const old = await daemonOfTest({ dataDir: join(folder, "old") });
  const other = await daemonOfTest({ dataDir: join(folder, "other"), words: await joining(old) });
  await connected(old, other);
  const statusOfIt = async () => {
    const { members } = await other.client.request("GET /v1/members");
    return members.find(({ peerId }) => peerId === old.info.peerId)?.status;
  };
  await backUp(old.client, file, () => Promise.resolve());
  old.askToStop();
  await old.ended;
  await until("it is offline", async () => (await statusOfIt()) === "offline");
  await json(["restore", file], dataDir);
  await daemonOfTest({ dataDir });
  await until("it is alive", async () => (await statusOfIt()) === "alive");
});

test("a daemon that is killed while it is backed up leaves no half file", async () => {
  const folder = temporaryFolder();
  const daemon = await daemonOfTest({ dataDir: join(folder, "one") });
  await fill(daemon.client);
  const file = join(folder, "files", "node.backup");
  mkdirSync(join(folder, "files"));
  const words = [program, "backup", file, "--data-dir", daemon.info.dataDir];
  const child = spawn(process.execPath, words, { env: plainEnvironment(), stdio: "ignore" });
  const ended = once(child, "close");
  onTestFinished(() => void child.kill("SIGKILL"));
  await until("it has begun", () => readdirSync(join(folder, "files")).length > 0);
  await daemon.kill();
  const [code] = await ended;
  if (code === 0) {
    await json(["backup", "--verify", file]); // it was quicker
  } else {
    expect([1, 3]).toContain(code); // 3: the file was there, and the connection not yet
    expect(readdirSync(join(folder, "files"))).toEqual([]);
  }
});
