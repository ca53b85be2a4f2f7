import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CarReader } from "@ipld/car";
import { equals } from "uint8arrays/equals";
import { describe, expect, test, vi } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { chunked } from "../../../support/api-server.ts";
import { codedError } from "../../../support/coded-error.ts";
import { bytesOf, KiB, leaf, MiB } from "../../../../harness/shares/fixture.ts";
import {
  all,
  done,
  member,
  options,
  patience,
  plant,
  quickClock,
  severalScans,
  signal,
} from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";
import { dagNode, unixfs } from "./dag/unixfs-fixture.ts";
import { slowTest } from "../../../../harness/suite.ts";

const three = { copies: { copiesMin: 3, copiesMax: 3 } };

describe("a share", () => {
  test("is added, listed, read, removed, and then its space is free", async () => {
    const { files, folder } = await member(new Network(), "a");
    const share = await done(files.add(plant(folder, 1), options, signal));
    expect(share).toMatchObject({ name: "share-1", kind: "folder", owner: "a" });
    expect(await files.list()).toMatchObject([
      { name: "share-1", holders: ["a"], isHere: true, isContested: false },
    ]);
    await done(files.get("share-1", join(folder, "out"), signal));
    expect(readFileSync(join(folder, "out/large")).equals(bytesOf(1, 2 * MiB))).toBe(true);
    await files.remove("share-1", false, signal);
    await done(files.collect(signal));
    expect(files.usage()).toMatchObject({ liveBytes: 0, diskBytes: 0 });
    await codedError(() => done(files.get("share-1", join(folder, "again"), signal)), "NOT_FOUND");
  });

  test("of one name for two roots shows both, and wants a CID", async () => {
    const network = new Network();
    const { files } = await member(network, "a", { isReplicating: false });
    const facts = { name: "n", kind: "file", bytes: 1, copiesMin: 1, copiesMax: 2 } as const;
    const roots = [
      "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e",
      "bafkreiacndfy443ter6qr2tmbbdhadvxxheowwf75s6zehscklu6ezxmta",
    ];
    network.both(
      "n",
      roots.map((root, index) => ({ ...facts, root, owner: "ab"[index]! })),
    );
    expect((await files.status("n")).map(({ isContested }) => isContested)).toEqual([true, true]);
    const error = await codedError(() => files.resolve("n"), "CONFLICT");
    expect(error.hint).toContain(roots[1]);
  });

  test("is not put in the place of another, nor removed by others, unless told so", async () => {
    const network = new Network();
    const [a, b] = [await member(network, "a"), await member(network, "b")];
    const add = (who: typeof a, seed: number, replace: boolean) =>
      done(who.files.add(plant(who.folder, seed), { ...options, name: "n", replace }, signal));
    await add(a, 1, false);
    await codedError(() => add(b, 2, false), "CONFLICT");
    await codedError(() => b.files.remove("n", false, signal), "REFUSED");
    // nor taken over with the same content
    const same = { ...options, name: "n" };
    await codedError(() => done(b.files.add(join(a.folder, "share-1"), same, signal)), "CONFLICT");
    expect(await a.files.status("n")).toMatchObject([{ owner: "a" }]);
    await a.files.remove("n", false, signal);
    await codedError(() => a.files.status("n"), "NOT_FOUND");
    await add(a, 3, false);
    await b.files.remove("n", true, signal);
    await codedError(() => a.files.status("n"), "NOT_FOUND");
  });

  test.each([
    "",
    "a\nb",
    "x".repeat(256),
    "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e",
  ])("cannot have the name %j", async (name) => {
    const { files, folder } = await member(new Network(), "a");
    await codedError(
      () => done(files.add(plant(folder, 1), { ...options, name }, signal)),
      "BAD_REQUEST",
    );
  });

  test("that is added again keeps its copies, unless others are asked for", async () => {
    const { files, folder } = await member(new Network(), "a", { isReplicating: false });
    const path = plant(folder, 1);
    await done(files.add(path, { ...options, ...three }, signal));
    await done(files.add(path, options, signal));
    expect(await files.status("share-1")).toMatchObject([{ copiesMin: 3, copiesMax: 3 }]);
    const copies = { copiesMin: 1, copiesMax: 4 };
    await done(files.add(path, { ...options, copies }, signal));
    expect(await files.status("share-1")).toMatchObject([copies]);
  });

  test("that another member replaces keeps its copies", async () => {
    const network = new Network();
    const [a, b] = [await member(network, "a"), await member(network, "b")];
    await done(a.files.add(plant(a.folder, 1), { ...options, ...three, name: "n" }, signal));
    const replacing = { ...options, name: "n", force: true };
    await done(b.files.add(plant(b.folder, 2), replacing, signal));
    expect(await a.files.status("n")).toMatchObject([{ owner: "b", copiesMin: 3, copiesMax: 3 }]);
  });

  test("that is added during a scan, which misses it, is kept", async () => {
    const network = new Network();
    const [scanning, added] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const sleep = () => {
      scanning.resolve();
      return added.promise;
    };
    const wallMs = () => quickClock.wallMs() + 3_600_000; // far from the system's, which nothing may use instead
    const a = await member(network, "a", { clock: { ...quickClock, wallMs, sleep } });
    await done(a.files.add(plant(a.folder, 1), options, signal));
    await scanning.promise;
    const { root } = await done(a.files.add(plant(a.folder, 2), options, signal));
    added.resolve();
    await severalScans(network, [a]);
    expect(network.holders(root)).toEqual(["a"]);
  });

  test("that was given up half way leaves nothing", async () => {
    const { files, folder, blocks } = await member(new Network(), "a");
    const path = join(folder, "large");
    writeFileSync(path, bytesOf(1, 30 * MiB));
    const given = new AbortController();
    const adding = done(files.add(path, options, given.signal));
    await vi.waitFor(() => expect(files.usage().diskBytes).toBeGreaterThan(MiB), patience);
    given.abort();
    await expect(adding).rejects.toThrow("aborted");
    await blocks.flush(); // the last group may still be on its way
    await done(files.collect(signal));
    expect(files.usage().liveBytes).toBe(0);
  });
});

test("a stream is a file of the same CID, and comes out as a CAR file and in again", async () => {
  const network = new Network();
  const { files, folder } = await member(network, "a");
  const bytes = bytesOf(9, 3 * MiB + 5);
  writeFileSync(join(folder, "file"), bytes);
  async function* stream() {
    for (let at = 0; at < bytes.length; at += 100_000) yield bytes.subarray(at, at + 100_000);
  }
  const added = await done(files.add(join(folder, "file"), options, signal));
  const streamed = await done(files.addStream(stream(), { ...options, name: "s" }, signal));
  expect(streamed.root).toBe(added.root);
  const car = await all(files.exportCar("s", signal));
  const other = await member(new Network(), "b");
  async function* pieces(of: Uint8Array) {
    for (let at = 0; at < of.length; at += 77_777) yield of.subarray(at, at + 77_777);
  }
  const whole = Buffer.concat(car);
  expect(await done(other.files.importCar(pieces(whole), signal))).toEqual({ roots: [added.root] });
  const out = await all(other.files.cat(added.root, signal));
  expect(Buffer.concat(out).equals(bytes)).toBe(true);
  const bad = Buffer.from(whole);
  bad[bad.length - 1]! ^= 1;
  await codedError(() => done(other.files.importCar(pieces(bad), signal)), "BAD_BLOCK");
  await codedError(
    () => done(other.files.importCar(pieces(whole.subarray(0, -1)), signal)),
    "BAD_FORMAT",
  );
  const huge = Buffer.concat([whole.subarray(0, 59), Buffer.from([0xff, 0xff, 0xff, 0xff, 0x7f])]);
  await codedError(() => done(other.files.importCar(pieces(huge), signal)), "BAD_FORMAT");
});

test("blocks with CIDs of version 0 keep them in a CAR file, so that other software finds them", async () => {
  const { files, blocks } = await member(new Network(), "a");
  const file = dagNode(unixfs(2, [], Buffer.from("text")), []);
  const fileCid = file.cid.toV0();
  const folder = dagNode(unixfs(1), [{ cid: fileCid, name: "a.txt" }]);
  const folderCid = folder.cid.toV0();
  const session = blocks.session();
  await blocks.putMany([file, folder]);
  for (const root of [folder.cid, folderCid]) {
    const car = Buffer.concat(await all(files.exportCar(root.toString(), signal)));
    const reader = await CarReader.fromBytes(car);
    expect((await reader.getRoots()).map(String)).toEqual([root.toString()]);
    expect(equals((await reader.get(root))!.bytes, folder.bytes)).toBe(true);
    expect(equals((await reader.get(fileCid))!.bytes, file.bytes)).toBe(true);
    const other = await member(new Network(), "b");
    const imported = await done(other.files.importCar(chunked(car), signal));
    expect(imported).toEqual({ roots: [root.toString()] });
  }
  session[Symbol.dispose]();
});

test("what another member holds comes when it is wanted, and why it cannot is told", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b", { isReplicating: false })];
  const { root } = await done(a.files.add(plant(a.folder, 5), options, signal));
  await done(b.files.get(root, join(b.folder, "out"), signal));
  expect(existsSync(join(b.folder, "out/large"))).toBe(true);
  expect(b.files.usage().cachedBytes).toBeGreaterThan(2 * MiB);
  await done(b.files.pin(root, signal));
  expect(b.files.usage().cachedBytes).toBe(0);
  network.setStatus("a", "failed");
  const gone = "bafkreiacndfy443ter6qr2tmbbdhadvxxheowwf75s6zehscklu6ezxmta";
  await codedError(() => done(b.files.get(gone, join(b.folder, "gone"), signal)), "UNREACHABLE");
  const findings = await all(b.files.diagnose(gone, signal));
  expect(findings.at(-1)).toEqual({
    step: "member",
    verdict: "fail",
    detail: "found no member that has it",
  });
});

test("a file whose last block just fits the block cache can be written twice", async () => {
  const { files, folder } = await member(new Network(), "a");
  const bytes = bytesOf(1, MiB + 256 * KiB);
  writeFileSync(join(folder, "file"), bytes);
  await done(files.add(join(folder, "file"), options, signal));
  for (const name of ["first", "second"]) {
    await done(files.get("file", join(folder, name), signal));
    expect(readFileSync(join(folder, name)).equals(bytes)).toBe(true);
  }
});

test("a file is written while its blocks arrive, and nothing remains if they stop coming", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b", { isReplicating: false })];
  const path = join(a.folder, "large");
  writeFileSync(path, bytesOf(1, 8 * MiB));
  await done(a.files.add(path, options, signal));
  const written = (): number => {
    const partial = readdirSync(b.folder).find((name) => name.endsWith(".partial~"))!;
    return statSync(join(b.folder, partial, "content")).size;
  };
  network.onTransferred = async (bytes) => {
    if (bytes < 4 * MiB) return;
    await expect.poll(written, patience).toBeGreaterThan(2 * MiB);
    throw new CoterieError("UNREACHABLE", "the member left");
  };
  const before = readdirSync(b.folder);
  await codedError(() => done(b.files.get("large", join(b.folder, "out"), signal)), "UNREACHABLE");
  expect(readdirSync(b.folder)).toEqual(before);
});

slowTest(
  "what does not fit is refused before it comes, and what came of it is in nobody's way",
  async () => {
    const network = new Network();
    const a = await member(network, "a", { isReplicating: false });
    const b = await member(network, "b", { isReplicating: false, quotaBytes: 8 * MiB });
    const path = join(a.folder, "large");
    writeFileSync(path, bytesOf(1, 20 * MiB));
    const { root } = await done(a.files.add(path, options, signal));
    const early = await codedError(() => done(b.files.pin("large", signal)), "FILES_QUOTA");
    expect([early.message, b.files.usage().diskBytes]).toEqual([
      "the share has 20 MiB, but only 8 MiB of files.quota are free",
      0,
    ]);
    await codedError(() => done(b.files.pin(root, signal)), "FILES_QUOTA"); // of which nobody knows how large it is
    const copies = join(a.folder, "copies");
    mkdirSync(copies);
    for (const name of ["1", "2", "3", "4"]) writeFileSync(join(copies, name), bytesOf(3, 3 * MiB));
    await done(a.files.add(copies, options, signal));
    await done(b.files.get("copies", join(b.folder, "copies"), signal)); // 3 MiB of blocks
    writeFileSync(join(b.folder, "own"), bytesOf(2, 6 * MiB));
    await done(b.files.add(join(b.folder, "own"), options, signal));
    expect(b.files.usage().liveBytes).toBeLessThan(8 * MiB);
  },
);

test("other work goes on while thousands of shares are listed", async () => {
  const network = new Network();
  const { files } = await member(network, "a", { isReplicating: false });
  const root = leaf(1).cid.toString();
  const facts = { owner: "a", root, kind: "file", bytes: 1, copiesMin: 1, copiesMax: 2 } as const;
  for (let n = 0; n < 3_000; n++) network.both(`${n}`, [{ ...facts, name: `${n}` }]);
  let hasGoneOn = false;
  systemClock.after(0, () => (hasGoneOn = true));
  expect(await files.list()).toHaveLength(3_000);
  expect(hasGoneOn).toBe(true);
});

test("what is lost is told each time it is looked for", async () => {
  const { files, folder } = await member(new Network(), "a", { isReplicating: false });
  const { root } = await done(files.add(plant(folder, 10), options, signal));
  spoil(folder, 10);
  for (const damaged of [1, 0]) {
    const found = await done(files.verify(signal));
    expect([found.damaged.length, found.incomplete]).toEqual([damaged, [root]]);
  }
});

describe("copies", () => {
  test("are not made needlessly if the publisher is slow to report its own", async () => {
    const network = new Network();
    const a = await member(network, "a", { isReplicating: false });
    const b = await member(network, "b");
    const fetch = vi.spyOn(b.fetcher, "fetch");
    const setHeld = a.shares.setHeld.bind(a.shares);
    vi.spyOn(a.shares, "setHeld").mockImplementation(async (root, isHeld) => {
      await severalScans(network, [b]);
      await setHeld(root, isHeld);
    });
    const copies = { copiesMin: 1, copiesMax: 1 };
    // Only a member that ranks above the publisher would fetch, and ranks depend on the content.
    for (const seed of [10, 20, 30, 40]) {
      const path = plant(a.folder, seed);
      const { root } = await done(a.files.add(path, { ...options, copies }, signal));
      expect(fetch).not.toHaveBeenCalled();
      expect(network.holders(root)).toEqual(["a"]);
    }
  });

  test("of what is shared under two names come to rest", async () => {
    const network = new Network();
    const members = await Promise.all(["a", "b", "c", "d"].map((peer) => member(network, peer)));
    const [a] = members;
    const path = plant(a!.folder, 7);
    const { root } = await done(a!.files.add(path, { ...options, ...three, name: "many" }, signal));
    const copies = { copiesMin: 1, copiesMax: 1 };
    await done(a!.files.add(path, { ...options, copies, name: "few" }, signal));
    await vi.waitFor(() => expect(network.holders(root)).toHaveLength(3), patience);
    await severalScans(network, members);
    const dropped = members.map(({ metrics }) => metrics.read()["files.dropped"] ?? 0);
    expect([network.holders(root).length, ...dropped]).toEqual([3, 0, 0, 0, 0]);
  });

  test("are made by others, again by survivors after losses, and shed when the lost return", async () => {
    const network = new Network();
    const members = await Promise.all(
      ["a", "b", "c", "d", "e"].map((peer) => member(network, peer)),
    );
    const a = members[0]!;
    const path = plant(a.folder, 7);
    const { root } = await done(a.files.add(path, { ...options, ...three }, signal));
    await vi.waitFor(() => expect(network.holders(root)).toHaveLength(3), patience);
    const lost = ["a", network.holders(root).find((peer) => peer !== "a")!];
    for (const peer of lost) network.setStatus(peer, "failed");
    await vi.waitFor(() => expect(network.holders(root)).toHaveLength(3), patience);
    for (const peer of lost) network.setStatus(peer, "alive");
    await vi.waitFor(() => expect(network.holders(root)).toHaveLength(3), patience);
    expect(network.holders(root)).toContain("a");
    for (const one of members.filter(({ peer }) => network.holders(root).includes(peer))) {
      await done(one.files.get(root, join(one.folder, "out"), signal));
    }
  });

  test("wait while no fetch is allowed, also those under way", async () => {
    const network = new Network();
    let concurrent = 0;
    const a = await member(network, "a");
    const b = await member(network, "b", { concurrent: () => concurrent });
    const copies = { copiesMin: 2, copiesMax: 2 };
    const { root } = await done(a.files.add(plant(a.folder, 7), { ...options, copies }, signal));
    let transferred = 0;
    network.onTransferred = async () => {
      transferred++;
      concurrent = 0;
    };
    concurrent = 1;
    await vi.waitFor(() => expect(transferred).toBeGreaterThan(0), patience);
    await severalScans(network, [a, b]);
    expect([transferred, network.holders(root)]).toEqual([1, ["a"]]);
    network.onTransferred = async () => undefined;
    concurrent = 1;
    await vi.waitFor(() => expect(network.holders(root)).toEqual(["a", "b"]), patience);
  });

  test("of what is not shared any more go, of what is pinned stay", async () => {
    const network = new Network();
    const [a, b, c] = await Promise.all(["a", "b", "c"].map((peer) => member(network, peer)));
    const { root } = await done(
      a!.files.add(plant(a!.folder, 8), { ...options, ...three }, signal),
    );
    await vi.waitFor(() => expect(network.holders(root)).toHaveLength(3), patience);
    await done(b!.files.pin(root, signal));
    await a!.files.remove("share-8", false, signal);
    await vi.waitFor(async () => {
      await done(c!.files.collect(signal));
      expect(c!.files.usage().liveBytes).toBe(0);
    }, patience);
    await done(b!.files.collect(signal));
    expect((await done(b!.files.verify(signal))).incomplete).toEqual([]);
    expect(b!.files.usage().liveBytes).toBeGreaterThan(2 * MiB);
  });

  test("of what another member removed are given up by who added it", async () => {
    const network = new Network();
    const [a, b] = await Promise.all(["a", "b"].map((peer) => member(network, peer)));
    const { root } = await done(a!.files.add(plant(a!.folder, 9), options, signal));
    await b!.files.remove("share-9", true, signal);
    await vi.waitFor(async () => {
      network.changed();
      await done(a!.files.collect(signal));
      expect([a!.files.usage().liveBytes, network.holders(root)]).toEqual([0, []]);
    }, patience);
  });

  test("that are damaged are made whole by others: at once where they are read, else when it is found", async () => {
    const network = new Network();
    const [a, b] = await Promise.all(["a", "b"].map((peer) => member(network, peer)));
    const roots: string[] = [];
    for (const seed of [10, 20]) {
      const path = plant(a!.folder, seed);
      const of = { ...options, copies: { copiesMin: 2, copiesMax: 2 } };
      roots.push((await done(a!.files.add(path, of, signal))).root);
    }
    await vi.waitFor(() => {
      expect(roots.map((root) => network.holders(root))).toEqual([
        ["a", "b"],
        ["a", "b"],
      ]);
    }, patience);
    const [first = "", second = ""] = roots;
    spoil(b!.folder, 10); // not `a`, that has in memory what it gave
    const out = join(b!.folder, "out");
    await done(b!.files.get(first, out, signal));
    expect((await done(b!.files.verify(signal))).damaged).toEqual([]);
    expect(readFileSync(join(out, "large")).equals(bytesOf(10, 2 * MiB))).toBe(true);
    spoil(a!.folder, 20);
    const { damaged, incomplete } = await done(a!.files.verify(signal));
    expect([damaged.length, incomplete]).toEqual([1, [second]]);
    await vi.waitFor(async () => {
      network.changed();
      expect(network.holders(second)).toEqual(["a", "b"]);
      expect((await done(a!.files.verify(signal))).incomplete).toEqual([]);
      expect((await a!.files.status("share-20"))[0]?.isHere).toBe(true);
    }, patience);
    expect((await b!.files.status("share-20"))[0]?.copies).toBe(2);
  });
});

/** Changes one byte of what was planted, on the disk of the packs. */
function spoil(folder: string, seed: number): void {
  const pack = join(folder, "blocks/00000001.pack");
  const bytes = readFileSync(pack);
  const at = bytes.indexOf(bytesOf(seed, 1 * KiB)) + 100;
  bytes[at] = bytes[at]! ^ 1;
  writeFileSync(pack, bytes);
}
