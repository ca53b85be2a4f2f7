/** Backups whose checksum holds, but whose parts do not belong together. */
import { createHash } from "node:crypto";
import fs, {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { fromHex } from "../../../../src/core/hex.ts";
import {
  BackupReader,
  type BackupRecord,
  encodeBackup,
} from "../../../../src/features/safety/backup/format.ts";
import { restoreBackup, verifyBackup } from "../../../../src/features/safety/backup/restore.ts";
import { unpack } from "../../../releases/fixture.ts";
import { makeBatch, register, testWriter } from "../../../../harness/state.ts";
import { codedError } from "../../../support/coded-error.ts";
import { nodeOfTest } from "../../../support/node-of-test.ts";
import { replaceBuiltins } from "../../../support/replace-builtins.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { backedUp } from "./fixture.ts";

const newDir = (): string => join(temporaryFolder(), "node");
const scope = "ab".repeat(32);

/** A backup of a new node, and its records. */
async function newBackup() {
  const { file, bytes, node } = await backedUp(1);
  return { file, network: node.network.id, records: new BackupReader().push(bytes) };
}

async function encoded(records: readonly BackupRecord[]): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(encodeBackup(records)));
}

/** A signed batch with an entry that every member refuses. */
function refusedBundle(network: Uint8Array, namespace = "default"): Uint8Array {
  const entries = [namespace === "roster" ? register("a", "no statement") : Uint8Array.of(255)];
  return makeBatch({ writer: testWriter("bob"), network, namespace, entries }).bundle();
}

async function expectRefused(file: string, reason: string): Promise<void> {
  const dataDir = newDir();
  for (const use of [() => verifyBackup({ file }), () => restoreBackup({ file, dataDir })])
    expect((await codedError(use, "BAD_BACKUP")).message).toContain(reason);
  expect(existsSync(join(dataDir, "network.json"))).toBe(false);
}

test.for<[string, (network: Uint8Array) => BackupRecord]>([
  ["the state", (network) => ({ kind: "bundles", entries: 1, bundles: [refusedBundle(network)] })],
  [
    "the roster",
    (network) => ({ kind: "bundles", entries: 1, bundles: [refusedBundle(network, "roster")] }),
  ],
  [
    "a private namespace",
    () => ({ kind: "scope", scope, bundles: [refusedBundle(fromHex(scope))] }),
  ],
])("a backup with a refused entry in %s is neither valid nor restored", async ([, recordFor]) => {
  const { file, network, records } = await newBackup();
  const edited = records.map((record): BackupRecord =>
    record.kind === "info" ? { ...record, info: { ...record.info, privateNamespaces: 1 } } : record,
  );
  writeFileSync(file, await encoded(edited.toSpliced(-1, 0, recordFor(network))));
  await expectRefused(file, "it is invalid");
});

test("the entries of a private namespace are valid under its own id", async () => {
  const { file, records } = await newBackup();
  const entries = [register("a", "v")];
  const bundles = [
    makeBatch({ writer: testWriter("bob"), network: fromHex(scope), entries }).bundle(),
  ];
  writeFileSync(file, await encoded(records.toSpliced(-1, 0, { kind: "scope", scope, bundles })));
  expect(await verifyBackup({ file })).toMatchObject({ entries: 1 });
});

test("a backup that lacks a batch is neither valid nor restored", async () => {
  const { file, records } = await newBackup();
  writeFileSync(file, await encoded(records.filter(({ kind }) => kind !== "bundles")));
  await expectRefused(file, "do not match its digest");
});

test("a backup that lacks a batch of a private namespace, or all of it, is neither valid nor restored", async () => {
  const { node, at } = await nodeOfTest();
  const file = at("node.backup");
  await node.run("namespace create @pay");
  await node.run("kv put salary 100 -n @pay");
  await node.run("backup", file);
  await verifyBackup({ file });
  const records = new BackupReader().push(readFileSync(file));
  const last = records.findLastIndex(({ kind }) => kind === "scope");
  writeFileSync(file, await encoded(records.toSpliced(last, 1)));
  await expectRefused(file, "its entries (0) do not match");
  writeFileSync(file, await encoded(records.filter(({ kind }) => kind !== "scope")));
  await expectRefused(file, "it is missing");
});

test.for([
  ["folders.json", '{"version":1,"folders":[\0\0'],
  ["config.toml", "\0\0"],
  ["passphrase.key", "coterie-passphrase-v1 0g\n"],
])("a backup with a damaged %s is not valid, but its data is restored", async ([name, text]) => {
  const { file, records } = await newBackup();
  const damaged: BackupRecord = { kind: "file", name: name!, text: text! };
  writeFileSync(file, await encoded(records.toSpliced(-1, 0, damaged)));
  expect((await codedError(() => verifyBackup({ file }), "BAD_BACKUP")).message).toContain(name);
  const { gaps, entries } = await restoreBackup({ file, dataDir: newDir() });
  expect([entries, gaps]).toEqual([1, [expect.stringContaining(`${name} is damaged`)]]);
});

test("a check unpacks into the data directory if it has room, and removes what killed ones have left", async () => {
  const { file, node } = await backedUp(1);
  const dataDir = node.paths.root;
  const unpacked = (): string[] => readdirSync(dataDir).filter((name) => name.includes("unpacked"));
  const mostAtOnce = async (): Promise<number> => {
    let most = 0;
    const onProgress = (): void => void (most = Math.max(most, unpacked().length));
    await verifyBackup({ file, dataDir, onProgress });
    return most;
  };
  const ofRunning = `coterie-unpacked-${process.pid}-abcdef`;
  for (const name of [ofRunning, "coterie-unpacked-99999999-abcdef"])
    mkdirSync(join(dataDir, name));
  expect([await mostAtOnce(), unpacked()]).toEqual([2, [ofRunning]]);
  expect(existsSync(node.paths.store)).toBe(true);
  const { statfsSync } = fs;
  replaceBuiltins(fs, {
    statfsSync: (path: string) =>
      Object.assign(statfsSync(path), path.startsWith(dataDir) && { bavail: 1 }),
  });
  expect(await mostAtOnce()).toBe(1);
});

test("a backup with the keys of another node or network is neither valid nor restored", async () => {
  const [{ file, records }, other] = [await newBackup(), await newBackup()];
  for (const name of ["identity.key", "network.json"]) {
    const isNamed = (record: BackupRecord) => record.kind === "file" && record.name === name;
    const mixed = records.with(records.findIndex(isNamed), other.records.find(isNamed)!);
    writeFileSync(file, await encoded(mixed));
    await expectRefused(file, `${name} belongs to another`);
  }
});

test("a backup of a node with a passphrase is checked without it", async () => {
  const file = join(import.meta.dirname, "encrypted.backup");
  expect(await verifyBackup({ file })).toHaveProperty("encrypted");
});

test("a backup whose grant is damaged is neither valid nor restored", async () => {
  const { file, records } = await newBackup();
  const damaged = records.map((record) =>
    record.kind === "file" && record.name === "network.json"
      ? { ...record, text: record.text.replace(/(?<="grant": "\w*)\w{16}"/, `${"0".repeat(16)}"`) }
      : record,
  );
  writeFileSync(file, await encoded(damaged));
  await expectRefused(file, "it is invalid");
});

test("a backup that is overwritten after its check is not restored", async () => {
  const { file, records } = await newBackup();
  const withText = (text: string): Promise<Buffer> =>
    encoded(records.toSpliced(-1, 0, { kind: "file", name: "notes.json", text }));
  const later = await withText("2");
  writeFileSync(file, await withText("1"));
  const options = { file, dataDir: newDir(), onProgress: () => writeFileSync(file, later) };
  const { message } = await codedError(() => restoreBackup(options), "BAD_BACKUP");
  expect(message).toContain("it changed while it was being read");
});

test("a restore replaces what an interrupted one has left, but never a node or other files", async () => {
  const { file } = await newBackup();
  await codedError(() => restoreBackup({ file, dataDir: dirname(file) }), "ALREADY_INITIALISED");
  const dataDir = newDir();
  const [network, restoring] = [join(dataDir, "network.json"), "network.json.restoring"];
  await restoreBackup({ file: (await newBackup()).file, dataDir });
  renameSync(network, join(dataDir, restoring));
  await restoreBackup({ file, dataDir });
  // Another process finishes a node while this restore checks its file.
  renameSync(network, join(dataDir, restoring));
  const onProgress = (): void => copyFileSync(join(dataDir, restoring), network);
  await codedError(() => restoreBackup({ file, dataDir, onProgress }), "ALREADY_INITIALISED");
  expect(existsSync(join(dataDir, "identity.key"))).toBe(true);
});

/** A backup of the first release. `rewrite` replaces all but its checksum, which it computes again. */
function firstLayout() {
  const file = join(unpack("4c7cefb", "network"), "ann.backup");
  const bytes = readFileSync(file);
  const rewrite = (...parts: Uint8Array[]): void => {
    const body = Buffer.concat(parts);
    writeFileSync(file, Buffer.concat([body, createHash("sha256").update(body).digest()]));
  };
  return { file, body: bytes.subarray(0, -32), records: new BackupReader().push(bytes), rewrite };
}

test("in a backup of the first release, only the roster may have refused entries", async () => {
  const { file, body, records, rewrite } = firstLayout();
  const network = fromHex((await verifyBackup({ file })).network.id);
  const refused: BackupRecord = { kind: "bundles", entries: 1, bundles: [refusedBundle(network)] };
  const [head, added] = await Array.fromAsync(encodeBackup([records[0]!, refused]));
  rewrite(body.subarray(0, head!.length), added!, body.subarray(head!.length));
  await expectRefused(file, "it is invalid");
});

test("a backup of the first release is valid only if its namespaces match their digests", async () => {
  const { file, body, rewrite } = firstLayout();
  await restoreBackup({ file, dataDir: newDir() });
  body[body.lastIndexOf("default") + 20]! ^= 1;
  rewrite(body);
  await expectRefused(file, "namespace default do not match");
});
