import { expect, test } from "vitest";
import { SimFiles } from "../../../../sim/folders/sim-files.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { Listings } from "../../../../src/features/files/folders/disk/listings.ts";
import { spellingsOf } from "../../../../src/features/files/folders/model/spellings.ts";

const names = [
  ["a", "A", ".a.icloud", "1"],
  ["K", "k", "\u212a", ";", "\u037e"],
  ["\u00e9\u00e9", "e\u0301\u00e9", "e\u0301e\u0301", "\u00c9\u00e9", "e\u0341\u00e9"],
  ["\u1ec7", "e\u0323\u0302", "e\u0302\u0323", "\u00ea\u0323"],
  ["\ud55c", "\ud558\u11ab", "\u1112\u1161\u11ab", "\u4e3d", "\u{2f800}"],
];

test("each spelling of a name is among those that are tried", () => {
  for (const name of names.flat()) expect(spellingsOf(name.normalize(), 100)).toContain(name);
  expect(spellingsOf("\u00e9".repeat(100), 100)).toBeUndefined();
});

test.for(["linux", "macos", "windows", "fat"] as const)(
  "a lookup on %s finds what a listing does",
  (platform) => {
    const prng = new Prng(1);
    for (let round = 0; round < 100; round++) {
      const files = new SimFiles(platform, () => 0);
      files.bytesPerName = 100_000;
      const alike = prng.pick(names);
      for (const name of prng.some(alike, 1 + prng.below(3)))
        files.write(name, 0, new Uint8Array(0));
      const listed = new Listings(files);
      listed.list("");
      for (const path of alike.map((name) => name.normalize())) {
        const unlisted = new Listings(files);
        expect(unlisted.find(path)).toEqual(listed.find(path));
        const twinsIn = (each: Listings) => each.hidden().filter(([twin]) => twin === path);
        expect(twinsIn(unlisted)).toEqual(twinsIn(listed));
      }
    }
  },
);
