import { expect, test } from "vitest";
import { Marker, UnknownDirectory } from "../../../../src/features/files/folders/engine/marker.ts";
import type { EngineDeps } from "../../../../src/features/files/folders/engine/parts.ts";

/** The store is `aa`, and the index has last seen the counter 5. */
function verified(markers: string[], indexedStore = "aa"): string {
  const index = { meta: { storeId: indexedStore, counter: 5 } };
  const marker = new Marker({
    index,
    state: { storeId: Uint8Array.of(0xaa) },
  } as unknown as EngineDeps);
  marker.verify(markers);
  return marker.name;
}

test.each(["aa-5", "aa-6"])("a directory with the marker %s is the known one", (name) => {
  expect(verified([name])).toBe(name);
});

test.each([
  ["an empty mount point", [], "is the disk mounted"],
  ["an earlier copy", ["aa-4"], "restored from a backup"],
  ["a copy that was restored over it", ["aa-5", "aa-4"], "restored from a backup"],
  ["another node's directory", ["bb-9"], "was replaced"],
  ["a marker without a counter", ["aa"], "was replaced"],
])("%s is not taken for the folder", (_what, markers, reason) => {
  expect(() => verified(markers)).toThrow(UnknownDirectory);
  expect(() => verified(markers)).toThrow(reason);
});

test("an index whose bases refer to another store describes no directory", () => {
  expect(() => verified(["aa-5"], "bb")).toThrow("record of its files was replaced");
});
