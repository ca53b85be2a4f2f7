/** The bytes of docs/reference/formats/keepers.md. vectors.json was made without this code, by Node's ciphers and the age program. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BinaryWriter, decodeUtf8, encodeUtf8 } from "../../../../../src/core/codec.ts";
import { fromHex } from "../../../../../src/core/hex.ts";
import { identityFromSeed } from "../../../../../src/core/identity.ts";
import type { Row } from "../../../../../src/core/ports.ts";
import { openBlock, sealBlock } from "../../../../../src/features/files/keepers/format/blocks.ts";
import {
  audienceOf,
  decodeCommit,
  encodeCommit,
  idOf,
  noHash,
  type SignedCommit,
} from "../../../../../src/features/files/keepers/format/commit.ts";
import {
  ageEnvelopes,
  ageIdentityOf,
} from "../../../../../src/features/files/keepers/format/envelopes.ts";
import {
  type BlockRef,
  decodeRecords,
  type LogRecord,
  writeRecord,
} from "../../../../../src/features/files/keepers/format/records.ts";
import { factOf, Ledger } from "../../../../../src/features/files/keepers/holder/ledger.ts";
import {
  decodeCommits,
  decodeRequest,
  decodeResponse,
  decodeState,
  encodeCommits,
  encodeRequest,
  encodeResponse,
  encodeState,
  type Request,
} from "../../../../../src/features/files/keepers/protocol.ts";
import { KeptCopy } from "../../../../../src/features/files/keepers/server/kept-copy.ts";
import { sealedFiles } from "../../../../../src/features/files/keepers/server/sealed-files.ts";
import type { Policy } from "../../../../../src/private-namespaces/policy.ts";
import { encodeEntry, mergeClasses } from "../../../../../src/state/format/entry.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { needsProgram } from "../../../../support/skipping.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import vectors from "./vectors.json" with { type: "json" };

const writer = identityFromSeed(fromHex(vectors.seeds.writer));
const keeper = identityFromSeed(fromHex(vectors.seeds.keeper));
const root = identityFromSeed(fromHex(vectors.seeds.root));
const { scope } = vectors;
const place = { scope, keeper: keeper.peer };
const files: Record<string, string> = vectors.files;
const commits = [1, 2].map((number) => fromHex(files[`commit-00000000000${number}`]!));
const filled = (length: number, byte: number): Uint8Array => new Uint8Array(length).fill(byte);
const hex = (spaced: string): string => spaced.replaceAll(" ", "");

const hello: BlockRef = {
  hash: idOf(encodeUtf8("hello")),
  object: vectors.pack,
  objectBytes: 40,
  offset: 0,
  length: 33,
  key: filled(32, 7),
};

test("a block is its nonce, its ciphertext and its tag", () => {
  const sevens = { float: () => 0, bytes: (length: number) => filled(length, 7) };
  expect(sealBlock(sevens, encodeUtf8("hello")).sealed.toHex()).toBe(vectors.block);
});

test("commits have the recorded bytes", () => {
  const decoded = commits.map((bytes) => decodeCommit(place, bytes) as SignedCommit);
  const common = { signer: writer.peer, audience: "22".repeat(32), packs: [vectors.pack] };
  expect(decoded).toMatchObject([
    { ...common, number: 1, previous: noHash, isCheckpoint: true, segments: [vectors.segment] },
    { ...common, number: 2, previous: idOf(commits[0]!), isCheckpoint: false, segments: [] },
  ]);
  expect(decoded.map((each) => encodeCommit(writer, place, each).toHex())).toEqual(
    commits.map((each) => each.toHex()),
  );
});

test("records have the recorded bytes", () => {
  const records: LogRecord[] = [
    { kind: "bundle", bundle: fromHex("b0b1") },
    { kind: "lost", blocks: [hello] },
    { kind: "end", vector: { horizon: 9n, spans: [{ writer: filled(40, 3), stamp: 258n }] } },
  ];
  const out = new BinaryWriter();
  for (const record of records) writeRecord(out, record);
  expect(out.finish().toHex()).toBe(vectors.records[1]);
  expect(decodeRecords(fromHex(vectors.records[1]!))).toEqual(records);
});

test("a history follows the zero that ends the records, and a past entry is a record", () => {
  const section = {
    leftAtMs: 3,
    writers: [],
    packs: new Map([[vectors.pack, 40]]),
    segments: new Map([[vectors.segment, 138]]),
    sealed: fromHex("abcd"),
  };
  const history = {
    writers: [writer.peer],
    cut: { atMs: 1, bytes: 2 },
    damaged: [scope],
    sections: [section],
  };
  const encoded = encodeEntry({ class: mergeClasses.multiValue, type: "path", key: "a" });
  const entry = { untilMs: 4, writer: filled(40, 3), stamp: 258n, encoded };
  const records: LogRecord[] = [
    { kind: "past", entry },
    { kind: "history", history },
  ];
  const byte = (number: number): string => Uint8Array.of(number).toHex();
  const bytes = hex(
    `06 ${byte(55 + encoded.length)} 000000000004 ${"03".repeat(40)} 0000000000000102 ${byte(encoded.length)} ${encoded.toHex()}` +
      ` 00 01 b501 00000001 ${writer.publicKey.toHex()} 000000000001 000000000002 00000001 ${scope} 00000001` +
      ` 000000000003 00000000 00000001 ${vectors.pack} 00000028 00000001 ${vectors.segment} 0000008a 02 abcd`,
  );
  const out = new BinaryWriter();
  for (const record of records) writeRecord(out, record);
  expect(out.finish().toHex()).toBe(bytes);
  expect(decodeRecords(fromHex(`${bytes}0000`))).toEqual(records);
});

test("the audience hashes the time of removal and each reader's access", () => {
  const access: Record<string, string> = { ann: "write", bob: "read", eve: "none", vps: "read" };
  const policy = {
    members: () => Object.keys(access),
    accessOf: (peer: string) => access[peer],
    keepers: () => ["vps"],
    keeperRemovedAt: () => 17,
  } as unknown as Policy;
  expect(audienceOf(policy, "vps")).toBe(idOf(encodeUtf8("17\nann write\nbob read")));
});

test("a recorded directory is served whole, and the root key alone leads to its block", async () => {
  const [sealed, name] = [temporaryFolder(), `${scope}.0`];
  mkdirSync(join(sealed, name));
  for (const [file, bytes] of Object.entries(files))
    writeFileSync(join(sealed, name, file), fromHex(bytes));
  const copy = new KeptCopy(sealedFiles(sealed), name, place);
  await copy.load();
  expect(await copy.scrub(async () => undefined)).toBe(true);
  expect(copy.state).toMatchObject({ first: 1, last: 2, lastHash: idOf(commits[1]!) });
  await copy.repair();
  const spares = readdirSync(join(sealed, name)).filter((file) => !(file in files));
  expect(spares.toSorted()).toEqual(
    [vectors.segment, "commit-000000000001", "commit-000000000002"].map((file) => `${file}.spare`),
  );

  const readBlock = async (record: LogRecord | undefined): Promise<Uint8Array> => {
    const [block] = (record as Extract<LogRecord, { blocks: unknown }>).blocks;
    return openBlock({ key: block!.key, sealed: await copy.get(block!.object, [block!]) })!;
  };
  const [first] = await copy.commits(1);
  const commit = decodeCommit(place, first!.bytes) as SignedCommit;
  expect(await ageEnvelopes.open([keeper.seed], commit.sealed)).toBeUndefined();
  const records = decodeRecords((await ageEnvelopes.open([root.seed], commit.sealed))!);
  expect(records).toMatchObject([{ kind: "segment" }, { kind: "end", vector: undefined }]);
  const [pack] = decodeRecords(await readBlock(records[0]));
  expect(pack).toMatchObject({ kind: "pack", blocks: [{ hash: hello.hash }] });
  expect(decodeUtf8(await readBlock(pack))).toBe("hello");
});

test("the age program opens an envelope with a reader's key or the root key, and no other", async (context) => {
  needsProgram(context, "age");
  expect(ageIdentityOf(root.seed)).toBe(vectors.rootAgeIdentity);
  const plain = fromHex(vectors.records[1]!);
  const sealed = await ageEnvelopes.seal([root.publicKey, writer.publicKey], plain);
  const fields = { number: 1, previous: noHash, isCheckpoint: true, audience: noHash };
  const commit = encodeCommit(writer, place, { ...fields, packs: [], segments: [], sealed });
  const keyFile = join(temporaryFolder(), "key");
  const open = (seed: Uint8Array): string => {
    writeFileSync(keyFile, ageIdentityOf(seed));
    const input = commit.subarray(176);
    return execFileSync("age", ["-d", "-i", keyFile], { input, stdio: "pipe" }).toHex();
  };
  expect([open(writer.seed), open(root.seed)]).toEqual([plain.toHex(), plain.toHex()]);
  expect(() => open(keeper.seed)).toThrow("no identity matched");
});

const object = "33".repeat(32);

test.for<[Request, string]>([
  [{ kind: "state", beginsRound: true }, `00 ${scope} 01`],
  [{ kind: "state", beginsRound: false, wantedBytes: 258 }, `00 ${scope} 00 000000000102`],
  [{ kind: "commits", from: 258 }, `01 ${scope} 000000000102`],
  [
    { kind: "get", object, ranges: [{ offset: 1, length: 2 }] },
    `02 ${scope} ${object} 00000001 00000002`,
  ],
  [{ kind: "put", isForCheckpoint: true, bytes: fromHex("abcd") }, `03 ${scope} 01 abcd`],
  [{ kind: "append", bytes: fromHex("abcd") }, `04 ${scope} abcd`],
  [{ kind: "changed" }, `05 ${scope}`],
])("request %# has the recorded bytes", ([request, bytes]) => {
  expect(encodeRequest(scope, request).toHex()).toBe(hex(bytes));
  expect(decodeRequest(fromHex(hex(bytes)))).toEqual({ ...request, scope });
});

test("responses have the recorded bytes", () => {
  const statuses = ["ok", "outdated", "denied", "rulesDiffer", "full"] as const;
  for (const [number, status] of statuses.entries()) {
    const response = { status, body: fromHex("ab") };
    expect(encodeResponse(response).toHex()).toBe(`0${number}ab`);
    expect(decodeResponse(fromHex(`0${number}ab`))).toEqual(response);
  }

  const log = { first: 1, last: 2, lastHash: scope, isBroken: true, audience: noHash };
  const sizes = { usedBytes: 3, logBytes: 4, freeBytes: 5, repackBytes: 6 };
  const state = { ...log, ...sizes, damaged: [object], wantedBytes: 7, isDiskBound: true };
  const stateBytes = hex(
    `000000000001 000000000002 ${scope} 01 ${noHash} 000000000003 000000000004 000000000005 000000000006 00000001 ${object}`,
  );
  expect(encodeState(state).toHex()).toBe(`${stateBytes}00000000000701`);
  expect(decodeState(encodeState(state))).toEqual(state);
  expect(() => decodeState(fromHex(stateBytes))).toThrow(
    expect.objectContaining({ code: "BAD_FORMAT" }),
  );

  const page = [
    { number: 7, bytes: fromHex("abcd") },
    { number: 8, bytes: fromHex("") },
  ];
  const pageBytes = hex("000000000007 02 abcd 000000000008 00");
  expect(encodeCommits(page).toHex()).toBe(pageBytes);
  expect(decodeCommits(fromHex(pageBytes), 7)).toEqual(page);
});

test("the ledger has the recorded rows", () => {
  const store = memoryStore();
  const ledger = new Ledger(store, keeper.peer);
  ledger.add({ kind: "pack", blocks: [hello] }, 0);
  for (const record of decodeRecords(fromHex(vectors.records[1]!)).slice(1))
    ledger.add(factOf(record), 0);
  ledger.update({ number: 2 });
  const all = [...store.range({ from: Uint8Array.of(0), to: Uint8Array.of(255) })];
  const shown = ({ key, value }: Row): string[] => [key.toHex(), value.toHex()];
  const prefix = "303d4017c3e843895a";
  const row = hex(`${vectors.pack} 00000028 ${hello.hash} 00000000 00000021 ${"07".repeat(32)}`);
  expect(all[0]!.key.toHex()).toBe(`${prefix}00`);
  expect(JSON.parse(decodeUtf8(all[0]!.value))).toMatchObject({ format: 2, number: 2 });
  expect(all.slice(1).map(shown)).toEqual([
    [`${prefix}02${hello.hash}`, row],
    [`${prefix}03${hello.hash}`, row],
    [`${prefix}04${vectors.pack}`, "01"],
    [`${prefix}05${"03".repeat(40)}`, "0000000000000102"],
  ]);
});
