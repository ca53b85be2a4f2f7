import { equals } from "uint8arrays/equals";
import { expect, test } from "vitest";
import { noncesInPlace, openLastingWriter } from "../../../src/state/author/lasting-writer.ts";
import { metaKeys } from "../../../src/state/storage/metadata.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { testWriter } from "../../../harness/state.ts";

/** The first letter of an origin is its place. `lacks` is a row that is lost before the start. */
type Start = {
  origin?: string;
  inode?: string;
  keepsSchema?: boolean;
  lacks?: "writer" | "origin";
};

test.for<[string, Start[], "its nonce" | "its votes" | "nothing"]>([
  ["a restart", [{ inode: "1" }, { inode: "1" }], "its nonce"],
  ["a remount", [{}, { origin: "a2" }], "its votes"],
  ["two remounts", [{}, { origin: "a2" }, { origin: "a3" }], "its votes"],
  ["a move", [{}, { origin: "b1" }], "nothing"],
  ["a remount and a move", [{}, { origin: "a2" }, { origin: "b1" }], "nothing"],
  ["a replaced data file", [{ inode: "1" }, { inode: "2" }], "nothing"],
  ["the first start that knows the inode", [{}, { inode: "1" }], "its nonce"],
  ["a replacement after that start", [{}, { inode: "1" }, { inode: "2" }], "nothing"],
  ["a start that does not know it", [{ inode: "1" }, {}, { inode: "1" }], "its nonce"],
  ["a check of a replaced file", [{ inode: "1" }, { inode: "2", keepsSchema: true }], "its nonce"],
  [
    "a remount that forgets the inode",
    [{ inode: "1" }, { origin: "a2" }, { origin: "a2", inode: "2" }],
    "its votes",
  ],
  ["the loss of its nonce", [{}, { lacks: "writer" }], "nothing"],
  ["the loss of its origin", [{}, { lacks: "origin" }], "nothing"],
])("what a store keeps after %s", ([, starts, expected]) => {
  const [store, random] = [memoryStore(), seededRandom(1)];
  const { identity } = testWriter("here");
  expect(noncesInPlace(store)).toEqual([]);
  const nonces = starts.map(({ origin = "a1", lacks, ...rest }) => {
    if (lacks !== undefined) store.transaction((tx) => tx.remove(metaKeys[lacks]));
    const place = { text: "", isSameAs: (former: string) => former[0] === origin[0] };
    return openLastingWriter({ store, random, identity, origin, place, ...rest }).own.nonce;
  });
  const at = noncesInPlace(store).findIndex((nonce) => equals(nonce, nonces[0]!));
  expect(at === 0 ? "its nonce" : at > 0 ? "its votes" : "nothing").toBe(expected);
});
