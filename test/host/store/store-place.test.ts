/** The table under "Restored and remounted voters" in docs/internals/coordination.md. */
import { hostname } from "node:os";
import { expect, test, vi } from "vitest";
import { concatBytes, encodeUtf8 } from "../../../src/core/codec.ts";
import { domainTag, sha256 } from "../../../src/core/identity.ts";
import * as os from "../../../src/host/platform/os.ts";
import {
  type StoreOrigin,
  storePlace,
  type Surroundings,
} from "../../../src/host/store/store-origin.ts";

type Place = Partial<StoreOrigin & Surroundings>;
const falseTimes = { lacksBirthTime: true };

test.for<[string, before: Place, after: Place, onLinux: boolean, elsewhere: boolean]>([
  ["a remount", {}, { dev: "2" }, true, true],
  ["a renamed directory", {}, { path: "/other" }, true, true],
  ["a snapshot that is mounted elsewhere", {}, { dev: "2", path: "/other" }, false, false],
  ["another machine", {}, { machineId: "other" }, false, false],
  ["a machine whose id is unreadable", {}, { machineId: "name", hasMachineId: false }, true, true],
  ["a machine whose id was unreadable", { machineId: "name", hasMachineId: false }, {}, true, true],
  ["a replaced data file", {}, { made: "2" }, false, false],
  ["renumbered inodes", {}, { ino: "2" }, true, false],
  ["another inode at another path", {}, { ino: "2", path: "/other" }, false, false],
  ["a remount without birth times", { made: "0" }, { made: "0", dev: "2" }, true, true],
  ["another inode without them", { made: "0" }, { made: "0", ino: "2" }, false, false],
  ["birth times that have become false", {}, { ...falseTimes, made: "2" }, true, true],
  ["birth times that were false", falseTimes, { made: "2" }, true, true],
  ["another inode with false ones", falseTimes, { ...falseTimes, ino: "2" }, false, false],
])("a store stays in place or not: %s", ([, before, after, ...expected]) => {
  const placeOf = (changes: Place) => {
    const usual = { machineId: "id", dev: "1", ino: "1", made: "1" };
    const all = { ...usual, path: "/store", hasMachineId: true, ...changes };
    return { origin: JSON.stringify(all), ...storePlace(all, all) };
  };
  const { origin, text } = placeOf(before);
  using isLinux = vi.spyOn(os, "isLinux", "get");
  const found = [true, false].map((value) => {
    isLinux.mockReturnValue(value);
    return placeOf(after).isSameAs(origin, text);
  });
  expect(found).toEqual(expected);
});

test("a store of an earlier release is in place on its own machine, and a migrated one nowhere", () => {
  const origin = { machineId: "id", dev: "1", ino: "1", made: "1" };
  const place = storePlace(origin, { path: "/store", hasMachineId: true });
  const byName = sha256(concatBytes(domainTag("coterie/machine"), encodeUtf8(hostname()))).toHex();
  const formers = [{ dev: "2" }, { machineId: byName }, { machineId: "other" }].map((changes) =>
    JSON.stringify({ ...origin, ...changes }),
  );
  const found = [...formers, "migrated"].map((former) => place.isSameAs(former, undefined));
  expect(found).toEqual([true, true, false, false]);
});
