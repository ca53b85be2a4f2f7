/** Laws of the keepers' formats: what is encoded decodes, and no other bytes do harm. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BinaryWriter, concatBytes } from "../../../../../src/core/codec.ts";
import { fromHex } from "../../../../../src/core/hex.ts";
import { domainTag, identityFromSeed, sha256 } from "../../../../../src/core/identity.ts";
import { peerIdOf } from "../../../../../src/core/ids.ts";
import { openBlock, sealBlock } from "../../../../../src/features/files/keepers/format/blocks.ts";
import {
  decodeCommit,
  encodeCommit,
} from "../../../../../src/features/files/keepers/format/commit.ts";
import { ageEnvelopes } from "../../../../../src/features/files/keepers/format/envelopes.ts";
import {
  decodeHistory,
  encodeHistory,
} from "../../../../../src/features/files/keepers/format/history.ts";
import {
  decodeRecords,
  type LogRecord,
  writeRecord,
} from "../../../../../src/features/files/keepers/format/records.ts";
import {
  decodeCommits,
  decodeRequest,
  decodeResponse,
  decodeState,
  encodeCommits,
  encodeRequest,
  encodeState,
  type Range,
  type Request,
} from "../../../../../src/features/files/keepers/protocol.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { seededRandom } from "../../../../../harness/seeded-random.ts";

const keyOf = (byte: number) => identityFromSeed(new Uint8Array(32).fill(byte));
const [writer, keeper, other] = [keyOf(1), keyOf(2), keyOf(3)];
const scope = "11".repeat(32);
const place = { scope, keeper: keeper.peer };

const exactly = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const few = <T>(item: fc.Arbitrary<T>, minLength = 0) =>
  fc.array(item, { minLength, maxLength: 4 });
const bytes = fc.uint8Array({ maxLength: 200, size: "max" });
const id = exactly(32).map((each) => each.toHex());
const u48 = fc.integer({ min: 0, max: 2 ** 48 - 1 });
const u64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const size = fc.nat(2 ** 28);

const commits = fc.record({
  number: u48,
  previous: id,
  isCheckpoint: fc.boolean(),
  audience: id,
  packs: few(id),
  segments: few(id),
  sealed: bytes,
});

const blocks = fc
  .tuple(id, few(fc.record({ hash: id, offset: size, length: size, key: exactly(32) }), 1))
  .map(([object, some]) => {
    const objectBytes = Math.max(...some.map(({ offset, length }) => offset + length));
    return some.map((block) => ({ ...block, object, objectBytes }));
  });
const vector = fc.record({
  horizon: u64,
  spans: few(fc.record({ writer: exactly(40), stamp: u64 })),
});
const recordLists = few<LogRecord>(
  fc.oneof(
    fc.record({ kind: fc.constant("bundle" as const), bundle: bytes }),
    fc.record({ kind: fc.constantFrom(...(["pack", "lost", "segment"] as const)), blocks }),
    fc.record({ kind: fc.constant("end" as const), vector: fc.option(vector, { nil: undefined }) }),
  ),
);

const ranges = few(fc.tuple(size, size)).map((steps) => {
  let end = 0;
  return steps.map(([gap, length]): Range => ({ offset: (end += gap + length) - length, length }));
});
const requests: fc.Arbitrary<Request> = fc.oneof(
  fc.record({ kind: fc.constant("state" as const), beginsRound: fc.boolean() }),
  fc.record({ kind: fc.constant("commits" as const), from: u48 }),
  fc.record({ kind: fc.constant("get" as const), object: id, ranges }),
  fc.record({ kind: fc.constant("put" as const), isForCheckpoint: fc.boolean(), bytes }),
  fc.record({ kind: fc.constant("append" as const), bytes }),
  fc.record({ kind: fc.constant("changed" as const) }),
);

const states = fc
  .record({
    first: size,
    last: size,
    lastHash: id,
    isBroken: fc.boolean(),
    audience: id,
    usedBytes: u48,
    logBytes: u48,
    freeBytes: u48,
    repackBytes: u48,
    wantedBytes: u48,
    isDiskBound: fc.boolean(),
    damaged: few(id),
  })
  .map((state) => ({ ...state, last: state.first && state.first + state.last }));

const pages = few(bytes).map((some) => some.map((each, at) => ({ number: at + 1, bytes: each })));

function encodeRecords(records: readonly LogRecord[]): Uint8Array {
  const out = new BinaryWriter();
  for (const record of records) writeRecord(out, record);
  return out.finish();
}

/** Truncates the bytes, or changes one of them. */
const damages = fc
  .tuple(fc.nat(), fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 255 })))
  .map(([where, mask]) => (whole: Uint8Array): Uint8Array => {
    const at = where % (whole.length || 1);
    return mask === 0
      ? whole.subarray(0, at)
      : whole.map((byte, i) => (i === at ? byte ^ mask : byte));
  });

function lawsOf<T>(
  name: string,
  values: fc.Arbitrary<T>,
  encode: (value: T) => Uint8Array,
  decode: (encoded: Uint8Array) => unknown,
): void {
  test(`${name} decode as they were encoded`, async () => {
    await fc.assert(
      fc.property(values, (value) => {
        expect(decode(encode(value))).toEqual(value);
      }),
    );
  });

  test(`damaged or random ${name} fail only with BAD_FORMAT`, async () => {
    const damaged = fc.tuple(values, damages).map(([value, damage]) => damage(encode(value)));
    let refused = 0;
    const check = (input: Uint8Array): void => {
      try {
        decode(input);
      } catch (error) {
        expect(error).toMatchObject({ code: "BAD_FORMAT" });
        refused++;
      }
    };
    await fc.assert(fc.property(fc.oneof(damaged, bytes), check), { numRuns: 500 });
    expect(refused).toBeGreaterThan(50);
  });
}

lawsOf("records", recordLists, encodeRecords, decodeRecords);
const peers = few(exactly(32).map(peerIdOf));
const objects = few(fc.tuple(id, size)).map((pairs) => new Map(pairs));
const histories = fc.record({
  writers: peers,
  cut: fc.record({ atMs: u48, bytes: u48 }),
  damaged: few(id),
  sections: few(
    fc.record({ leftAtMs: u48, writers: peers, packs: objects, segments: objects, sealed: bytes }),
  ),
});
lawsOf("histories", histories, encodeHistory, decodeHistory);
lawsOf("states", states, encodeState, decodeState);
lawsOf("pages of commits", pages, encodeCommits, (encoded) => decodeCommits(encoded, 1));
lawsOf(
  "requests",
  fc.tuple(id, requests).map(([each, request]) => ({ ...request, scope: each })),
  (request) => encodeRequest(request.scope, request),
  decodeRequest,
);

test("a commit verifies only whole, and only for its namespace and keeper", async () => {
  await fc.assert(
    fc.property(commits, damages, bytes, (commit, damage, random) => {
      const encoded = encodeCommit(writer, place, commit);
      expect(decodeCommit(place, encoded)).toEqual({ ...commit, signer: writer.peer });
      expect(decodeCommit({ ...place, scope: "12".repeat(32) }, encoded)).toBeUndefined();
      expect(decodeCommit({ ...place, keeper: other.peer }, encoded)).toBeUndefined();
      expect(decodeCommit(place, damage(encoded))).toBeUndefined();
      expect(decodeCommit(place, concatBytes(encoded, Uint8Array.of(0)))).toBeUndefined();
      expect(decodeCommit(place, random)).toBeUndefined();
    }),
    { numRuns: 50 },
  );
});

function signed(body: Uint8Array): Uint8Array {
  const tag = domainTag("coterie/keeper/commit");
  const message = concatBytes(tag, fromHex(scope), keeper.publicKey, sha256(body));
  return concatBytes(writer.publicKey, writer.sign(message), body);
}

test("a signed commit is damaged if its fields are cut short, and left alone if its version is later", async () => {
  await fc.assert(
    fc.property(commits, fc.nat(), (commit, where) => {
      const body = encodeCommit(writer, place, commit).subarray(96);
      const cut = body.subarray(0, where % (body.length - commit.sealed.length));
      expect(decodeCommit(place, signed(cut))).toBeUndefined();
      expect(decodeCommit(place, signed(concatBytes(Uint8Array.of(2), cut)))).toEqual({
        signer: writer.peer,
        laterVersion: 2,
      });
    }),
    { numRuns: 50 },
  );
});

test("a block opens only whole and with its key, and looks different each time", async () => {
  const random = seededRandom(1);
  await fc.assert(
    fc.property(bytes, damages, (plain, damage) => {
      const [block, again] = [sealBlock(random, plain), sealBlock(random, plain)];
      expect(openBlock(block)).toEqual(plain);
      expect(again.sealed).not.toEqual(block.sealed);
      expect(openBlock({ ...block, key: again.key })).toBeUndefined();
      expect(openBlock({ ...block, sealed: damage(block.sealed) })).toBeUndefined();
    }),
  );
});

test("a damaged envelope does not open", async () => {
  const plain = new Uint8Array(300).fill(5);
  const sealed = await ageEnvelopes.seal([writer.publicKey], plain);
  expect(await ageEnvelopes.open([other.seed, writer.seed], sealed)).toEqual(plain);
  await fc.assert(
    fc.property(damages, async (damage) => {
      expect(await ageEnvelopes.open([writer.seed], damage(sealed))).toBeUndefined();
    }),
    { numRuns: 30 },
  );
});

test("zeros after the last record are padding", () => {
  const end = { kind: "end", vector: undefined } as const;
  expect(decodeRecords(concatBytes(encodeRecords([end]), new Uint8Array(9)))).toEqual([end]);
});

const get = (some: readonly Range[]) => () =>
  decodeRequest(encodeRequest(scope, { kind: "get", object: scope, ranges: some }));
const [state] = await fc.sample(states, { numRuns: 1 });
const numbered = (...numbers: number[]): Uint8Array =>
  encodeCommits(numbers.map((number) => ({ number, bytes: new Uint8Array(0) })));
const outside = {
  hash: scope,
  object: scope,
  objectBytes: 9,
  offset: 5,
  length: 5,
  key: other.seed,
};

test.for<[string, () => unknown]>([
  ["an unknown request", () => decodeRequest(fromHex(`06${scope}`))],
  ["an unknown response", () => decodeResponse(fromHex("05"))],
  ["a record of unknown kind", () => decodeRecords(fromHex("0700"))],
  ["outside its object", () => decodeRecords(encodeRecords([{ kind: "pack", blocks: [outside] }]))],
  ["ranges that do not ascend", get([0, 1].map((offset) => ({ offset, length: 2 })))],
  ["too many ranges", get(Array.from({ length: 1_025 }, () => ({ offset: 0, length: 0 })))],
  ["ends before it begins", () => decodeState(encodeState({ ...state!, first: 2, last: 1 }))],
  ["ends before it begins", () => decodeState(encodeState({ ...state!, first: 0, last: 1 }))],
  ["commits that do not ascend", () => decodeCommits(numbered(4), 5)],
  ["commits that do not ascend", () => decodeCommits(numbered(5, 5), 5)],
])("a decoder refuses: %s", async ([reason, decode]) => {
  expect((await codedError(decode, "BAD_FORMAT")).message).toContain(reason);
});

test("a page of very many empty commits is read in parts", () => {
  const page = numbered(...Array.from({ length: 5_000 }, (_, at) => at + 1));
  expect(decodeCommits(page, 1)).toHaveLength(1_024);
});
