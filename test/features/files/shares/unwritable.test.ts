/** `share get` to a disk that ignores case, refuses `:` and large files, and has no links. */
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { acceptMissing } from "../../../../src/features/files/shares/missing-files.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";
import { replaceBuiltins } from "../../../support/replace-builtins.ts";
import { needsSymlinks, skipFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { done, member, options, signal } from "./member-of-test.ts";

const fileBytesMax = 2 * MiB;

function failure(code: string, syscall: string, path?: string): Error {
  return Object.assign(new Error(code), { code, syscall, path });
}

/** Makes a directory behave as FAT32 does. */
function limitDisk(top: string): void {
  const { open, mkdir, rm, symlink } = fs.promises;
  const spelled = (path: string, syscall: string): string => {
    if (!path.startsWith(`${top}/`)) return path;
    if (path.includes(":")) throw failure("ENOENT", syscall, path);
    const names = fs.readdirSync(dirname(path));
    const twin = names.find((name) => name.toLowerCase() === basename(path).toLowerCase());
    return join(dirname(path), twin ?? basename(path));
  };
  // The real call follows the lookup at once, so that no twin appears between them.
  const createNow = (path: string, flags: unknown, mode?: number): boolean => {
    const isNew = flags === "wx" || (Number(flags) & fs.constants.O_EXCL) !== 0;
    if (isNew) fs.writeFileSync(path, "", { flag: "wx", mode });
    return isNew;
  };
  replaceBuiltins(fs.promises, {
    open: async (path: string, flags: number, mode?: number) => {
      if (!path.startsWith(`${top}/`)) return open(path, flags, mode);
      const real = spelled(path, "open");
      const file = await open(real, createNow(real, flags, mode) ? "r+" : flags);
      const writev = file.writev.bind(file);
      file.writev = async (buffers, at) => {
        const end = buffers.reduce((sum, { byteLength }) => sum + byteLength, at!);
        if (end > fileBytesMax) throw failure("EFBIG", "write");
        return writev(buffers, at);
      };
      return file;
    },
    mkdir: async (path: string, mode: number) =>
      path.startsWith(top) ? fs.mkdirSync(spelled(path, "mkdir"), mode) : mkdir(path, mode),
    rm: async (path: string, given: fs.RmOptions) => rm(spelled(path, "rm"), given),
    symlink: async (target: string, path: string) =>
      path.startsWith(top) ? Promise.reject(failure("ENOSYS", "symlink")) : symlink(target, path),
  });
}

/** Ann has a copy of each share, and bob has none. */
async function members() {
  needsSymlinks();
  skipFor(process.platform === "linux" ? undefined : "the source needs names that differ in case");
  const network = new Network();
  const ann = await member(network, "ann", { isReplicating: false });
  const bob = await member(network, "bob", { isReplicating: false });
  const disk = temporaryFolder();
  limitDisk(disk);
  let count = 0;
  const share = async (entries: Record<string, string | Uint8Array>) => {
    const [name, source] = [`share-${count++}`, temporaryFolder()];
    write(source, { ballast: bytesOf(count, MiB) });
    for (const [path, content] of Object.entries(entries)) {
      if (content === "link") fs.symlinkSync("ballast", join(source, path));
      else write(source, { [content === "directory" ? `${path}/in` : path]: content });
    }
    const copies = { copiesMin: 1, copiesMax: 1 };
    await done(ann.files.add(source, { ...options, name, copies }, signal));
    return { name, source };
  };
  return { network, ann, bob, disk, share };
}

test("each entry arrives with its own content, or is named with the reason", async () => {
  const { ann, bob, disk, share } = await members();
  const kinds = fc.constantFrom("small", "large", "huge", "link", "directory");
  const trees = fc.dictionary(fc.constantFrom("ab", "Ab", "AB", "c", "d:"), kinds, { minKeys: 3 });
  const sizes: Record<string, number> = { small: 9, large: MiB + 1, huge: fileBytesMax + 1 };
  const property = fc.asyncProperty(trees, async (tree) => {
    const { name, source } = await share(
      Object.fromEntries(
        Object.entries(tree).map(([path, kind], at) => [
          path,
          kind in sizes ? bytesOf(100 + at, sizes[kind]!) : kind,
        ]),
      ),
    );
    for (const [at, { files }] of [ann, bob].entries()) {
      const target = join(disk, `${name}-${at}`);
      const get = (partial: boolean) => done(files.get(name, target, signal, { partial }));
      const first = await get(false).catch((error: CoterieError) => error);
      expect(fs.existsSync(target)).toBe(!(first instanceof Error));
      const { missing = [], unwritable = [] } = first instanceof Error ? await get(true) : first;
      const rest = Object.entries(treeOf(source)).filter(
        ([path]) => !missing.includes(path.split("/")[0]!),
      );
      expect(treeOf(target)).toEqual(Object.fromEntries(rest));
      expect(unwritable.map(({ path }) => path)).toEqual(missing);
      for (const { path, reason } of unwritable) {
        expect((first as Error).message).toContain(`"${path}"`);
        const causes = [
          ...(path.includes(":") ? ['":"'] : []),
          ...(tree[path as "c"] === "huge" ? ["too large"] : []),
          ...(tree[path as "c"] === "link" ? ["symbolic links"] : []),
          ...(Object.keys(tree).some((other) => other !== path && /^ab$/i.test(other)) &&
          /^ab$/i.test(path)
            ? ["in case"]
            : []),
        ];
        expect(
          causes.filter((cause) => reason.includes(cause)),
          reason,
        ).toHaveLength(1);
      }
    }
    expect(fs.readdirSync(disk).filter((each) => each.startsWith("."))).toEqual([]);
  });
  const examples: [Record<string, "small" | "large" | "huge" | "link" | "directory">][] = [
    [{ AB: "small", Ab: "small", ab: "large", c: "huge", "d:": "directory" }],
    [{ AB: "directory", Ab: "directory", ab: "small", c: "link", "d:": "small" }],
  ];
  await fc.assert(property, { numRuns: 6, examples });
});

test("a small file that is unavailable does not take its twin with it", async () => {
  const { network, bob, disk, share } = await members();
  const { name } = await share({ A: "lost", a: bytesOf(7, MiB + 1) });
  const { fetch } = network.fetcherOf("bob");
  bob.fetcher.fetch = async (root, { into, ...rest }) => {
    if (into === undefined) return fetch(root, rest);
    const putMany: typeof into.putMany = (blocks) =>
      into.putMany(blocks.filter(({ bytes }) => bytes.length !== "lost".length));
    await fetch(root, { ...rest, into: { ...into, putMany } });
    throw new CoterieError("NOT_FOUND", "no member has it");
  };
  const got = await done(bob.files.get(name, join(disk, "copy"), signal, { partial: true }));
  expect(got).toEqual({ root: got.root, path: got.path, missing: ["A"] });
  expect(fs.readdirSync(got.path).toSorted()).toEqual(["a", "ballast"]);
});

const link = { path: "link", reason: "no links", isLink: true };
const skipping = { partial: false, links: "skip", replace: false } as const;

test("--links skip agrees only to a new copy that lacks nothing but links", () => {
  expect(acceptMissing([link], skipping)).toEqual({
    missing: ["link"],
    unwritable: [{ path: "link", reason: "no links" }],
  });
  const file = { path: "a:b", reason: "no colons", isLink: false };
  expect(() => acceptMissing([file, link], skipping)).toThrow(
    'cannot write "a:b": no colons; cannot write "link": no links',
  );
  expect(() => acceptMissing([link], { ...skipping, links: "keep" })).toThrow("no links");
  expect(() => acceptMissing([link], { ...skipping, replace: true })).toThrow(
    expect.objectContaining({ code: "BAD_FILE", hint: expect.stringMatching(/-o.*--replace/) }),
  );
});

test("a long list is cut, and unavailable files keep their error's code", () => {
  const unavailable = new CoterieError("NOT_FOUND", "gone");
  const lost = (count: number) =>
    Array.from({ length: count }, (_, at) => ({ path: `${at}`, unavailable }));
  expect(() => acceptMissing(lost(5), skipping)).toThrow(
    expect.objectContaining({
      code: "NOT_FOUND",
      message: 'cannot get "0", "1", "2", "3", "4": gone',
      hint: expect.stringMatching(/^write .*--partial$/),
    }),
  );
  expect(() => acceptMissing([...lost(6), link], skipping)).toThrow(/1 more: gone; .*no links/);
});
