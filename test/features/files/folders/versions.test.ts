/** A file whose entry is missing is removed only if the store shows that its deletion was collected. */
import { expect, test } from "vitest";
import { writerBytes } from "../../../../src/core/ids.ts";
import { withCollectedDeletion } from "../../../../src/features/files/folders/store/versions.ts";
import { scopeNamespace } from "../../../../src/private-namespaces/genesis.ts";
import { archiveDeletions } from "../../../../src/state/deletions/deletion-archive.ts";
import { addSpans } from "../../../../src/state/deletions/version-vector.ts";
import { mergeClasses } from "../../../../src/state/format/entry.ts";
import { timestampText } from "../../../../src/state/hybrid-clock.ts";
import type { State } from "../../../../src/state/state.ts";
import { moveHorizon } from "../../../../src/state/storage/deletions.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { versionOf } from "./versions-of-test.ts";

/** Each timestamp is how far that part of the store reaches. The base was written at 5. */
type Knowledge = { horizon: bigint; vouched?: bigint; archived?: bigint; isLive?: boolean };

const writer = new Uint8Array(writerBytes).fill(7);
const keyRef = {
  namespace: scopeNamespace,
  class: mergeClasses.multiValue,
  type: "path",
  key: "x",
};
const vector = { [Buffer.from(writer).toString("base64url")]: timestampText(5n) };
const base = { ...versionOf("a"), vector };

test.each<[string, Knowledge, string[]]>([
  ["had its entry before the horizon", { horizon: 9n, vouched: 9n }, ["deleted"]],
  ["has archived its deletion", { horizon: 1n, archived: 5n }, ["deleted"]],
  ["never had its entry", { horizon: 9n, vouched: 4n }, []],
  ["has collected nothing that late", { horizon: 5n, vouched: 9n }, []],
  ["has archived only an earlier deletion", { horizon: 1n, archived: 4n }, []],
  ["has no horizon", { horizon: 0n, vouched: 9n, archived: 5n }, []],
  ["still has its entry", { horizon: 9n, vouched: 9n, isLive: true }, ["file"]],
])("the versions of a base in a store that %s", (_what, knowledge, kinds) => {
  const { horizon, vouched, archived, isLive } = knowledge;
  const signed = memoryStore();
  moveHorizon(signed, horizon, horizon);
  signed.transaction((tx) => {
    if (vouched) addSpans(tx, [{ writer, stamp: vouched }]);
    if (!archived) return;
    const entry = { ...keyRef, context: [{ writer, stamp: archived }] };
    const version = { writer, stamp: archived + 1n, hash: new Uint8Array(32) };
    archiveDeletions(tx, [{ ...version, keyRef, entry, bundle: () => new Uint8Array(0) }]);
  });
  const state = { signed } as unknown as State;
  const versions = withCollectedDeletion(state, "x", base, isLive ? [base] : []);
  expect(versions.map(({ content }) => content.kind)).toEqual(kinds);
});
