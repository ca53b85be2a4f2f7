/** How replaced versions become sections. The stories cover what readers get from them. */
import { expect, test } from "vitest";
import { sizes } from "../../../../sim/keepers/member.ts";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { type History, noHistory } from "../../../../src/features/files/keepers/format/history.ts";
import { idOf } from "../../../../src/features/files/keepers/format/commit.ts";
import { HistoryWriter } from "../../../../src/features/files/keepers/holder/history-writer.ts";
import { encodeEntry, mergeClasses } from "../../../../src/state/format/entry.ts";
import { ranks } from "../../../../src/trust/statement.ts";
import { testWriter, writerBytesOf } from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { grantTo, root } from "../../../../harness/trust.ts";

const [ann, bob] = [testWriter("ann"), testWriter("bob")];
const grant = grantTo("ann", ranks.owner, root);
const nowMs = 1e12;
const idFor = (name: string): string => idOf(encodeUtf8(name));
const blockBytes = 300;

const policy = {
  accessOf: () => "write",
  inForce: new Set(["folder"]),
  keepers: () => [],
  keeperSetting: () => undefined,
  members: () => [ann.identity.peer, bob.identity.peer],
};

/** Each block has a pack of its own. */
const refOf = (name: string) => ({
  hash: idFor(name),
  object: idFor(`pack ${name}`),
  objectBytes: blockBytes,
  offset: 0,
  length: blockBytes,
  key: new Uint8Array(32),
});

/** A version is a string whose letters name its blocks. With `?`, its list of blocks cannot be read. `@` is a link. */
function scene(
  versions: readonly string[],
  ledger: object = {},
  log: object = {},
  more: object = {},
) {
  const listed = new Map(versions.map((blocks) => [idFor(blocks), blocks]));
  const refs = new Map(Array.from("abcd", (name) => [idFor(name), refOf(name)]));
  const entries = versions.map((blocks) => {
    const file = { kind: "file", hash: idFor(blocks), size: blocks.length };
    const body = encodeUtf8(JSON.stringify(blocks === "@" ? { kind: "link", target: "a" } : file));
    const entry = { class: mergeClasses.multiValue, type: "path", key: "file", body };
    const stamps = { stamp: 1n, leftAtMs: nowMs, untilMs: nowMs };
    return {
      encoded: encodeEntry(entry),
      writer: writerBytesOf(ann),
      hash: new Uint8Array(32),
      ...stamps,
    };
  });
  const parts = {
    breathe: async () => undefined,
    node: { clocks: { offsets: () => new Map([["vps", 0]]) }, retention: { nowMs: () => nowMs } },
    envelopes: { seal: async (_readers: unknown, plain: Uint8Array) => plain },
    identity: ann.identity,
    metrics: { count: () => undefined },
    random: seededRandom(1),
    remote: { put: async () => undefined },
    sizes,
    place: { keeper: "vps" },
    policy: () => policy,
    roster: { proofOf: () => grant },
    sync: { copy: { store: memoryStore() } },
    ledger: {
      paths: { past: () => [entries] },
      hasBlock: (hash: string) => refs.has(hash),
      find: (hash: string) => refs.get(hash),
      objects: async () => Map.groupBy(refs.values(), ({ object }) => object),
      listsAsLost: () => false,
      ...ledger,
    },
    ...more,
  };
  const blocks = {
    blocksOf: async ({ hash }: { hash: string }) => ({
      blocks: Array.from(listed.get(hash)!.replace("?", "") || "x", refOf),
      isWhole: !listed.get(hash)!.includes("?"),
    }),
    readAnywhere: async (some: unknown[]) => some.map(() => new Uint8Array(10)),
  };
  const past = {
    recordsOf: async (): Promise<unknown[]> => [{ kind: "pack", blocks: [refOf("a")] }],
  };
  const remoteLog = { damaged: new Set(), kept: { usedBytes: 0 }, repackBytes: Infinity, ...log };
  const write = (addsSections = true): Promise<History> =>
    new HistoryWriter(parts as never, remoteLog as never, blocks as never, past as never).write({
      addsSections,
      dropped: [],
      liveBytes: () => 0,
      wantedBytes: 0,
    });
  return { past, write };
}

const blocksIn = ({ sections }: History): string[] =>
  sections.map(({ packs }) =>
    Array.from("abcd")
      .filter((name) => packs.has(refOf(name).object))
      .join(""),
  );

test.each([
  ["small versions share a section", ["a", "b"], ["ab"]],
  ["a full section is followed by another", ["ab", "c"], ["ab", "c"]],
  ["versions that share a block stay together", ["ab", "bc"], ["abc"]],
  ["an empty file needs no block", [""], [""]],
  ["nor does a link", ["@"], [""]],
  ["a version that has lost a block is left out", ["ax", "b"], ["b"]],
  ["a version whose list cannot be read keeps all blocks", ["a?"], ["abcd"]],
])("%s", async (_what, versions, sections) => {
  expect(blocksIn(await scene(versions).write())).toEqual(sections);
});

test("without room for new sections, the history says that it was cut", async () => {
  expect(await scene(["a"]).write(false)).toMatchObject({ sections: [], cut: { atMs: nowMs } });
  expect((await scene(["a"]).write()).cut).toEqual(noHistory.cut);
});

test("the versions in a log of 0.8.0 open to the other writers only if that log did", async () => {
  const writersOf = async (isResealed: boolean) =>
    (await scene(["a"], {}, { isResealed }).write()).sections[0]!.writers;
  expect(await writersOf(false)).toEqual([ann.identity.peer]);
  expect(await writersOf(true)).toEqual([ann.identity.peer, bob.identity.peer]);
});

const damaged = new Set([refOf("a").object]);

test.each([
  ["is intact", {}, {}, false],
  ["is damaged", {}, { damaged }, true],
  ["is known to be lost", { listsAsLost: () => true }, { damaged }, false],
  ["is damaged, on a keeper without room", {}, { damaged, repackBytes: blockBytes - 1 }, false],
])("the pack of a section %s", async (what, ledger, log, isMoved) => {
  const history = await scene(["a"]).write();
  const after = await scene([], { history, ...ledger }, log).write();
  expect(blocksIn(after)).toEqual([isMoved ? "" : "a"]);
  expect(after.sections[0] === history.sections[0]).toBe(!what.startsWith("is damaged"));
});

test("a section that cannot be read whole is carried over as it is", async () => {
  const history = await scene(["a"]).write();
  const { past, write } = scene([], { history }, { damaged });
  past.recordsOf = async () => [undefined];
  expect((await write()).sections[0]).toBe(history.sections[0]);
});

const noHistoryPolicy = { ...policy, keeperSetting: () => ({ fields: { historyMs: 0 } }) };

test.each([
  ["go once the keeper's clock has been compared", ["vps"], policy, []],
  ["stay until then", ["bob"], policy, ["a"]],
  ["go anyway if the history is off", ["bob"], noHistoryPolicy, []],
])("old versions %s", async (_what, compared, rules, sections) => {
  const clocks = { offsets: () => new Map(compared.map((peer) => [peer, 0])) };
  const node = { clocks, retention: { nowMs: () => 2 * nowMs } };
  expect(blocksIn(await scene(["a"], {}, {}, { node, policy: () => rules }).write())).toEqual(
    sections,
  );
});
