import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PartialTarget } from "../../../src/features/files/shares/download/partial-target.ts";
import { prepareDataDir } from "../../../src/host/data-dir/data-dir.ts";
import { isOnOpenDisk } from "../../../src/host/data-dir/secret-paths.ts";
import { linuxAccess, macOsAccess } from "../../../src/host/platform/files/mount-access.ts";
import { runPiped } from "../../../harness/cli-terminal.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { needsLinux, skipAllFor, unixOnly } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

skipAllFor(unixOnly("modes"));

const stranger = 12_345;
type Shown = { readonly uid?: number; readonly gid?: number; readonly mode?: number };

/** A disk that shows `files` for each new file. Every directory is open, except that the one above the disk shows `above`. */
function disk(files: Shown, above: Shown = {}): string {
  const top = temporaryFolder();
  fs.mkdirSync(join(top, "disk"));
  const { fstatSync, statSync } = fs;
  replaceBuiltins(fs, {
    fstatSync: (file: number) => Object.assign(fstatSync(file), files),
    statSync: (path: string, options) => {
      const found = statSync(path, options) as fs.Stats | undefined;
      if (!found?.isDirectory()) return found;
      const shown = path === top ? above : {};
      return Object.assign(found, shown, { mode: fs.constants.S_IFDIR | (shown.mode ?? 0o755) });
    },
  });
  return join(top, "disk");
}

test.each<[string, boolean, Shown, Shown?]>([
  ["keeps modes", false, {}],
  ["shows files to all", true, { mode: 0o644 }],
  ["shows files to a group", true, { mode: 0o660 }],
  ["gives files to another user", true, { uid: stranger }],
  ["gives private files to root", false, { uid: 0 }],
  ["is in a private directory", false, { mode: 0o777 }, { mode: 0o700 }],
  ["is in /media/USER", false, { mode: 0o755 }, { uid: 0, gid: 0, mode: 0o750 }],
  ["is in a group's directory", true, { mode: 0o755 }, { gid: stranger, mode: 0o750 }],
  ["is in a directory that all can pass", true, { mode: 0o755 }, { gid: 0, mode: 0o701 }],
  ["is in another user's directory", true, { mode: 0o755 }, { uid: stranger, mode: 0o700 }],
])("a disk that %s is open: %s", (_, isOpen, files, above) => {
  const path = disk(files, above);
  expect(isOnOpenDisk(join(path, "missing/secret"))).toBe(isOpen);
  expect(isOnOpenDisk(path)).toBe(isOpen);
  expect(fs.readdirSync(path)).toEqual([]);
});

test("a file that exists is judged by its disk, and a device never is open", () => {
  const path = join(disk({ mode: 0o644 }), "old");
  fs.writeFileSync(path, "");
  expect([isOnOpenDisk(path), isOnOpenDisk("/dev/null")]).toEqual([true, false]);
});

test("the options of a mount overrule the modes", (context) => {
  needsLinux(context);
  let table = "";
  replaceBuiltins(fs, { readFileSync: () => table });
  const open = disk({ mode: 0o644 });
  table = `drive: ${open} fuse rw,user_id=1000 0 0`;
  expect(isOnOpenDisk(open)).toBe(false);
  const closed = disk({ mode: 0o600 }, { mode: 0o700 });
  table = `//nas/a ${join(closed, "..")} cifs rw,noperm 0 0`;
  expect(isOnOpenDisk(closed)).toBe(true);
});

test("mount tables are read by their innermost and last entry", () => {
  const linux = [
    "/dev/sda / ext4 rw 0 0",
    "drive: /mnt/my\\040cloud fuse.rclone rw,user_id=1000 0 0",
    "//nas/a /mnt/a cifs rw,noperm 0 0",
    "//nas/b /mnt/b cifs rw,noperm 0 0",
    "//nas/b /mnt/b cifs rw,multiuser,noperm 0 0",
    "/dev/sdb /mnt/c fuseblk rw,user_id=0,allow_other 0 0",
    "none /mnt tmpfs rw 0 0",
  ].join("\n");
  const paths = ["my cloud/x", "a", "ab", "b", "c"];
  expect(paths.map((path) => linuxAccess(linux, `/mnt/${path}`) ?? "modes")).toEqual([
    "user",
    "everyone",
    "modes",
    "modes",
    "modes",
  ]);
  expect(linuxAccess("//nas/root / cifs rw,noperm 0 0", "/home")).toBe("everyone");
  const macOs =
    "/dev/disk3s1 on / (apfs, local)\n/dev/disk4s1 on /Volumes/USB (1) (exfat, local, noowners)\n";
  expect(macOsAccess(macOs, "/Volumes/USB (1)/x")).toBe("everyone");
  expect(macOsAccess(macOs, "/Users/ann")).toBeUndefined();
});

test("a secret is refused on an open disk with the way on, and other files are not", async () => {
  const path = disk({ mode: 0o644 });
  const cli = (line: string) => runPiped([...line.split(" "), join(path, "out")], join(path, "n"));
  expect(await cli("backup")).toMatchObject({
    code: 1,
    err: expect.stringMatching(/other users.*--recipient.*another disk/s),
  });
  expect(await cli("kv get -n @pay key -o")).toMatchObject({ code: 1 });
  // No daemon runs, so a command that passes the check ends with 3.
  expect(await cli("kv get key -o")).toMatchObject({ code: 3 });
});

test.each([
  ["other users", { mode: 0o755 }, {}, undefined],
  ["file permissions", { mode: 0o755 }, { mode: 0o700 }, undefined],
  ["hard links", {}, {}, "EPERM"],
])("no node is created on a disk that fails it: %s", (why, files, above, code) => {
  const path = disk(files, above);
  const linkSync = (): never => {
    throw Object.assign(new Error(code), { code });
  };
  if (code) replaceBuiltins(fs, { linkSync });
  expect(() => prepareDataDir(join(path, "node"))).toThrow(
    expect.objectContaining({
      message: expect.stringContaining(why),
      hint: expect.stringMatching(/^choose a path on another disk/),
    }),
  );
  expect(fs.readdirSync(path)).toEqual([]);
});

test.each([
  [true, stranger],
  [false, process.getuid?.()],
])(
  "another owner's partial directory is used only if new files get that owner: %s",
  async (isUsed, uid) => {
    const target = join(disk({ uid: uid! }), "copy");
    const open = () => PartialTarget.open(target, "node", new AbortController().signal);
    const first = await open();
    first.hasContent = true;
    await first.close();
    const { lstat } = fs.promises;
    replaceBuiltins(fs.promises, {
      lstat: async (path: string) => Object.assign(await lstat(path), { uid: stranger }),
    });
    if (isUsed) await (await open()).close();
    else await expect(open()).rejects.toThrow("not a directory of this user");
    expect(fs.existsSync(first.directory)).toBe(!isUsed);
  },
);

test.each(["openSync", "linkSync"] as const)("a passing error of %s refuses no node", (call) => {
  const root = join(disk({}), "node");
  const fail = (): never => {
    throw Object.assign(new Error("full"), { code: "ENOSPC" });
  };
  replaceBuiltins(fs, { [call]: fail });
  prepareDataDir(root);
  expect(fs.readdirSync(root)).toEqual([]);
});
