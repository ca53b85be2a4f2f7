/** `share get` on a node that keeps no copy: whatever has happened to its partial target, the result equals the share. */
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { sha256Of } from "../../../../src/features/files/transfer/cid.ts";
import { isPartialName } from "../../../../src/features/files/shares/download/partial-name.ts";
import { fileLimits } from "../../../../src/features/files/shares/limits.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { bytesOf, KiB, MiB } from "../../../../harness/shares/fixture.ts";
import { all, done, member, options, signal } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";

const oneCopy = { ...options, copies: { copiesMin: 1, copiesMax: 1 } };

const contents = {
  "a/large": bytesOf(1, 3 * MiB + 5),
  "a/small": bytesOf(2, KiB),
  "a/照片": bytesOf(3, KiB),
  "b/empty": new Uint8Array(),
  "b/same": bytesOf(2, KiB),
  "b/zeros": new Uint8Array(3 * MiB),
  "z/last": bytesOf(4, 2 * MiB),
};
const distinctBytes = 6 * MiB + 2 * KiB + 5;

function write(top: string, files: Record<string, Uint8Array>): void {
  for (const [path, bytes] of Object.entries(files)) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), bytes);
  }
}

/** Each entry's kind, and each file's hash and executable bit. */
function treeOf(top: string): Record<string, string> {
  const entries = readdirSync(top, { recursive: true, withFileTypes: true }).map((entry) => {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isFile()) return [relative(top, path), entry.isDirectory() ? "folder" : "link"];
    return [
      relative(top, path),
      `${sha256Of(readFileSync(path)).toHex()} ${statSync(path).mode & 0o100}`,
    ];
  });
  return Object.fromEntries(entries) as Record<string, string>;
}

async function shared(files: Record<string, Uint8Array> = contents) {
  const network = new Network();
  const ann = await member(network, "ann", { isReplicating: false });
  const bob = await member(network, "bob", { isReplicating: false });
  const [source, outside, parent] = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
  const target = join(parent, "copy");
  write(source, files);
  const share = () =>
    done(ann.files.add(source, { ...oneCopy, name: "share", replace: true }, signal));
  await share();
  /** Resolves with the bytes of leaves that were fetched. The provider is lost after `lostAfter` of them. */
  const get = async (given: { replace?: true; partial?: true } = {}, lostAfter = Infinity) => {
    let fetched = 0;
    const fetch = network.fetcherOf("bob").fetch;
    bob.fetcher.fetch = (root, { into, ...rest }) => {
      if (into === undefined) return fetch(root, rest);
      const putMany: typeof into.putMany = (blocks) => {
        if (fetched >= lostAfter) throw new CoterieError("UNREACHABLE", "the provider is gone");
        for (const { bytes } of blocks) fetched += bytes.length;
        return into.putMany(blocks);
      };
      return fetch(root, { ...rest, into: { ...into, putMany } });
    };
    await done(bob.files.get("share", target, signal, given));
    return fetched;
  };
  /** Fails before the last MiB, and returns the folder that would have become the target. */
  const interrupt = async (): Promise<string> => {
    await expect(get({}, distinctBytes - MiB)).rejects.toMatchObject({
      code: "UNREACHABLE",
      hint: expect.stringContaining(".partial~"),
    });
    const [name = "", ...others] = readdirSync(parent);
    expect([isPartialName(target, name), others]).toEqual([true, []]);
    return join(parent, name, "content");
  };
  const expectEqual = (): void => {
    expect(treeOf(target)).toEqual(treeOf(source));
    expect(readdirSync(parent)).toEqual(["copy"]);
  };
  return { ann, bob, source, outside, parent, target, share, get, interrupt, expectEqual };
}

test("each leaf is fetched once, and none is written to the block store", async () => {
  const { bob, get, expectEqual } = await shared();
  expect(await get()).toBe(distinctBytes);
  expectEqual();
  expect(bob.blocks.usage().diskBytes).toBeLessThan(8 * KiB);
});

test("a file that is written past the page cache arrives whole, and resumes", async () => {
  const size = fileLimits.uncachedFileBytesMin + 3;
  const { get, expectEqual } = await shared({ film: bytesOf(5, size) });
  await expect(get({}, 8 * MiB)).rejects.toThrow("the provider is gone");
  expect(await get()).toBe(size - 8 * MiB);
  expectEqual();
});

test("a node that is about to keep a copy downloads it only once", async () => {
  const { ann, bob, source, get, expectEqual } = await shared();
  const copies = { copiesMin: 2, copiesMax: 2 };
  await done(ann.files.add(source, { ...options, name: "share", copies }, signal));
  await get();
  expectEqual();
  expect(await bob.files.list()).toMatchObject([{ isHere: true }]);
});

test("after a lost provider, only the rest is fetched", async () => {
  const { get, interrupt, expectEqual } = await shared();
  await interrupt();
  expect(await get()).toBe(MiB);
  expectEqual();
});

test("a get that has received nothing leaves nothing", async () => {
  const { get, parent } = await shared({ large: contents["a/large"] });
  await expect(get({}, 0)).rejects.toMatchObject({ code: "UNREACHABLE" });
  expect(readdirSync(parent)).toEqual([]);
});

type Change = (at: (path: string) => string, outside: string) => void;

/** Each change with the bytes that it costs. */
const changes: Record<string, [Change, number]> = {
  edited: [(at) => writeFileSync(at("a/large"), "edit", { flag: "r+" }), MiB],
  truncated: [(at) => truncateSync(at("a/large"), 2.5 * MiB), MiB + 5],
  extended: [(at) => writeFileSync(at("a/large"), "more", { flag: "a" }), 0],
  "extended in a small file": [(at) => writeFileSync(at("a/照片"), "more", { flag: "a" }), KiB],
  "made executable": [(at) => ["a/large", "a/small"].forEach((f) => chmodSync(at(f), 0o755)), 0],
  "given other files": [
    (at) => write(at(""), { "a/extra": bytesOf(9, 9), "c/d": bytesOf(9, 9) }),
    0,
  ],
  "given a folder for a file": [
    (at) => {
      rmSync(at("a/照片"));
      write(at("a/照片"), { inner: bytesOf(9, 9) });
    },
    KiB,
  ],
  "given a link for a folder": [
    (at, outside) => {
      renameSync(at("z"), join(outside, "z"));
      symlinkSync(join(outside, "z"), at("z"), "junction");
    },
    MiB,
  ],
  "given a second name": [(at, outside) => linkSync(at("z/last"), join(outside, "last")), MiB],
};

test.each(Object.entries(changes))("a partial target was %s", async (_name, [change, cost]) => {
  const { get, interrupt, outside, expectEqual } = await shared();
  const partial = await interrupt();
  change((path) => join(partial, path), outside);
  const before = treeOf(outside);
  expect(await get()).toBe(MiB + cost);
  expectEqual();
  expect(treeOf(outside)).toEqual(before);
});

test("a link in place of the partial directory is refused", async () => {
  const { get, interrupt, outside } = await shared();
  const directory = dirname(await interrupt());
  rmSync(directory, { recursive: true });
  symlinkSync(outside, directory, "junction");
  await expect(get()).rejects.toMatchObject({ code: "BAD_FILE" });
  expect(readdirSync(outside)).toEqual([]);
});

test("a share that was updated meanwhile reuses what still fits", async () => {
  const { get, interrupt, share, source, expectEqual } = await shared();
  await interrupt();
  rmSync(join(source, "b"), { recursive: true });
  rmSync(join(source, "a/small"));
  symlinkSync("large", join(source, "a/small"));
  await share();
  expect(await get()).toBe(MiB);
  expectEqual();
});

test("--partial writes the complete files of an earlier attempt, and no others", async () => {
  const { get, interrupt, source, expectEqual } = await shared();
  writeFileSync(join(await interrupt(), "a/照片"), "edit", { flag: "r+" });
  await get({ partial: true }, 0);
  for (const lost of ["a/照片", "z/last"]) rmSync(join(source, lost));
  expectEqual();
});

test("--replace fetches only what has changed, even if files were renamed", async () => {
  const { get, share, source, expectEqual } = await shared();
  await get();
  renameSync(join(source, "a"), join(source, "renamed"));
  writeFileSync(join(source, "z/last"), "edit", { flag: "r+" });
  await share();
  expect(await get({ replace: true })).toBe(MiB);
  expectEqual();
});

test("leaves in the block store are not fetched", async () => {
  const { ann, bob, get, source, expectEqual } = await shared();
  await done(ann.files.add(join(source, "z/last"), oneCopy, signal));
  await all(bob.files.cat("last", signal));
  expect(await get()).toBe(distinctBytes - 2 * MiB);
  expectEqual();
});

test("of two gets to one path, one succeeds", async () => {
  const { get, expectEqual } = await shared();
  const results = await Promise.allSettled([get(), get()]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
  expectEqual();
});

test("files that span several batches arrive whole", async () => {
  const limits: { downloadBatchLeaves: number } = fileLimits;
  const usual = limits.downloadBatchLeaves;
  limits.downloadBatchLeaves = 2;
  try {
    const { get, target, expectEqual } = await shared();
    await expect(get({}, 2 * MiB)).rejects.toThrow("the provider is gone");
    expect(existsSync(target)).toBe(false);
    await get();
    expectEqual();
  } finally {
    limits.downloadBatchLeaves = usual;
  }
});
