/** Changes of a real directory, for what the simulated one lacks. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { fail } from "../../../../sim/folders/sim-files.ts";
import type { Change } from "../../../../src/features/files/folders/disk/changes.ts";
import {
  type Access,
  nodeFileSystem,
} from "../../../../src/features/files/folders/disk/file-system.ts";
import { FolderDisk } from "../../../../src/features/files/folders/disk/folder-disk.ts";
import { needsLinux, needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const temp = ".coterie/tmp/new";

/** Has the file `d/x`. Owners are kept in memory, since only root may change them. */
function directory() {
  const root = temporaryFolder();
  const real = nodeFileSystem(root);
  const owners = new Map<number, Partial<Access>>();
  const files = { ...real };
  files.chown = (path, uid, gid) => void owners.set(real.stat(path)!.ino, { uid, gid });
  files.stat = (path) => {
    const found = real.stat(path);
    return found && { ...found, access: { ...found.access, ...owners.get(found.ino) } };
  };
  new FolderDisk(files).createMarker("1");
  files.mkdir("d");
  files.write("d/x", 0, Buffer.from("old"));
  const apply = (change: Change) => new FolderDisk(files).change([change]).outcomes[0]!.kind;
  const put = (path: string) => {
    files.write(temp, 0, Buffer.from("new"));
    const stat = files.stat(path);
    const replaces = stat && { stat, to: `.coterie/history/${stat.ino}` };
    const rest = { isExecutable: false, mtimeMs: 1e12, wantsBytes: false };
    expect(apply({ kind: "put", path, temp, replaces, ...rest })).toBe("done");
    return files.stat(path)!.access;
  };
  return { files, apply, put, at: (path: string) => join(root, path) };
}

const python = (code: string, path: string) =>
  execFileSync("python3", ["-c", `import os, struct, sys; p = sys.argv[1]; ${code}`, path], {
    encoding: "utf8",
  });

/** Grants access to the owner and to one named user, and none to the group. */
function setAcl(path: string, kind = "access") {
  const rights = fs.statSync(path).isDirectory() ? 7 : 6;
  const entries = `(1, ${rights}, 0), (2, ${rights}, os.getuid()), (4, 0, 0), (16, ${rights}, 0), (32, 0, 0)`;
  const value = `struct.pack('<I', 2) + b''.join(struct.pack('<HHI', *e) for e in [${entries}])`;
  python(`os.setxattr(p, 'system.posix_acl_${kind}', ${value})`, path);
}

const aclOf = (path: string) =>
  python("print([os.getxattr(p, n) for n in os.listxattr(p) if 'acl' in n])", path);

describe("on Linux", () => {
  beforeEach(({ skip }) => {
    needsLinux({ skip });
    needsProgram({ skip }, "python3");
  });

  test("an update keeps owner and group", () => {
    const { files, put } = directory();
    files.chown("d/x", 1234, 4321);
    files.chmod("d/x", 0o640);
    expect(put("d/x")).toEqual({ uid: 1234, gid: 4321, mode: 0o640 });
  });

  test("the rights of a group that cannot be kept go to no other", () => {
    const { files, put } = directory();
    files.chown("d/x", 1234, 4321);
    files.chmod("d/x", 0o660);
    files.chown = () => fail("EPERM");
    put("d/x");
    expect(files.stat("d/x")!.mode).toBe(0o600);
  });

  test("groups that a user namespace hides are not taken for the same", () => {
    const { files, put } = directory();
    files.chmod("d/x", 0o660);
    files.unknownGid = files.stat("d/x")!.access.gid;
    expect(put("d/x").mode).toBe(0o600);
  });

  test("a new file gets the group of a setgid directory, and starts no program", () => {
    const { files, put } = directory();
    files.chown("d", 1234, 4321);
    files.chmod("d", 0o2775);
    const asks = vi.spyOn(files, "inodesWithAcl");
    expect(put("d/new").gid).toBe(4321);
    expect(asks).not.toHaveBeenCalled();
  });

  test.each([
    ["keeps an ACL", "d/x", "access"],
    ["adds no inherited ACL", ".coterie/tmp", "default"],
  ])("an update %s", (_name, path, kind) => {
    const { put, at } = directory();
    setAcl(at(path), kind);
    const before = aclOf(at("d/x"));
    put("d/x");
    expect([aclOf(at("d/x")), fs.readFileSync(at("d/x"), "utf8")]).toEqual([before, "new"]);
  });

  test("a new file gets the default ACL of its directory", () => {
    const { files, put, at } = directory();
    setAcl(at("d"), "default");
    files.write("d/local", 0, Buffer.from("local"));
    expect([put("d/new").mode, aclOf(at("d/new"))]).toEqual([0o660, aclOf(at("d/local"))]);
  });

  test("further updates start no program, until the file gets an ACL", () => {
    const { files, put, at } = directory();
    files.chmod("d/x", 0o644);
    put("d/x");
    const asks = vi.spyOn(files, "inodesWithAcl");
    put("d/x");
    expect(asks).not.toHaveBeenCalled();
    setAcl(at("d/x"));
    files.chmod("d/x", 0o644);
    const before = aclOf(at("d/x"));
    put("d/x");
    expect(aclOf(at("d/x"))).toBe(before);
  });

  test("a renamed directory with an ACL is not opened to its group", () => {
    const { files, apply, at } = directory();
    setAcl(at("d"));
    files.mkdir("e");
    const route = {
      leaves: [{ access: files.stat("d")!.access, at: "d", heir: "e" }],
      enters: ["e"],
    };
    apply({ kind: "move", path: "e/x", from: "d/x", stat: files.stat("d/x")!, route });
    expect(files.stat("e")!.mode).toBe(0o700);
  });

  test("chunks of zeros take no space, but do overwrite other bytes", () => {
    const { files, at } = directory();
    const MiB = 2 ** 20;
    for (const chunk of [3, 1, 0, 2, 7, 4, 5, 6])
      files.write("d/x", chunk * MiB, new Uint8Array(MiB));
    expect(fs.readFileSync(at("d/x")).equals(Buffer.alloc(8 * MiB))).toBe(true);
    expect(fs.statSync(at("d/x")).blocks * 512).toBeLessThan(2 * MiB);
  });
});

test("a move does not overwrite a file whose inode number rounds to its own", () => {
  const { files, apply } = directory();
  files.write("d/y", 0, Buffer.from("other"));
  const exact = { ...files };
  files.stat = (path) => exact.stat(path) && { ...exact.stat(path)!, ino: 2 ** 60 };
  expect(apply({ kind: "move", path: "d/y", from: "d/x", stat: files.stat("d/x")! })).toBe("stale");
});
