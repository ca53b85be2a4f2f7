/** Where a download is put, and with which mode. */
import { expect, test, vi } from "vitest";
import { SimFiles } from "../../../../sim/folders/sim-files.ts";
import type { Change } from "../../../../src/features/files/folders/disk/changes.ts";
import { FolderDisk } from "../../../../src/features/files/folders/disk/folder-disk.ts";

const temp = ".coterie/tmp/new";

function downloaded() {
  const files = new SimFiles("linux", () => 1e12);
  new FolderDisk(files).createMarker("1");
  files.mkdir("d");
  for (const path of [temp, "old"]) files.write(path, 0, Buffer.from("text"));
  const put = (rest: Partial<Extract<Change, { kind: "put" }>> = {}) => {
    const usual = { replaces: undefined, isExecutable: false, mtimeMs: 1e12, wantsBytes: false };
    return new FolderDisk(files).change([{ kind: "put", path: "d/x", temp, ...usual, ...rest }])
      .outcomes[0]!;
  };
  return { files, put };
}

test("nothing is put below a directory that became a link after it was listed", () => {
  const { files, put } = downloaded();
  const list = files.list.bind(files);
  vi.spyOn(files, "list").mockImplementation((path) => {
    const names = list(path);
    if (path !== "d") return names;
    files.rename("d", "elsewhere");
    files.symlink("elsewhere", "d");
    return names;
  });
  expect(put()).toEqual({ kind: "failed", reason: "its directory cannot be used" });
});

test.each(["former", "restored"])("the ACL of a %s file does not widen the mode", (role) => {
  const { files, put } = downloaded();
  const { access, ino } = files.stat("old")!;
  vi.spyOn(files, "inodesWithAcl").mockReturnValue([ino]);
  const copies = vi.spyOn(files, "copyAcl").mockImplementation(() => {
    files.chmod(temp, 0o666);
    return true;
  });
  const old = { access, at: "old" };
  put(role === "former" ? { former: old } : { restored: old });
  expect([copies.mock.calls.length, files.stat("d/x")!.mode]).toEqual([1, 0o644]);
});

test.each([
  [undefined, 0],
  [false, 0],
  [true, 1],
])("a new file with isExecutable %s takes %i changes of mode", (isExecutable, count) => {
  const { files, put } = downloaded();
  const changes = vi.spyOn(files, "chmod");
  expect([put({ isExecutable }).kind, changes.mock.calls.length]).toEqual(["done", count]);
});

test("an update keeps the mode of the file, unless the disk has no modes", () => {
  const modes = [false, undefined].map((isExecutable) => {
    const { files, put } = downloaded();
    files.chmod("old", 0o600);
    put({
      path: "old",
      isExecutable,
      replaces: { stat: files.stat("old")!, to: ".coterie/history/old" },
    });
    return files.stat("old")!.mode;
  });
  expect(modes).toEqual([0o600, 0o644]);
});

test.each([false, true])("the bytes are returned only on request (%s)", (wantsBytes) => {
  const outcome = downloaded().put({ wantsBytes });
  const bytes = wantsBytes ? new TextEncoder().encode("text") : undefined;
  expect(outcome).toEqual({ kind: "done", stat: expect.anything(), bytes });
});

test("a download replaces the file whose name the disk spells in another Unicode form", () => {
  const { files, put } = downloaded();
  const [path, at] = ["d/\u00e9", "d/e\u0301"];
  files.bytesPerName = 1e6;
  files.rename("old", at);
  const replaces = { stat: files.stat(at)!, to: ".coterie/history/old" };
  expect([put({ path, replaces }).kind, files.list("d")]).toEqual(["done", ["e\u0301"]]);
});

test.each([
  ["closed", 0o644],
  ["d", 0o600],
  ["missing", 0o600],
])(
  "a file that leaves a closed directory for %j becomes private unless that is closed",
  (to, mode) => {
    const { files, put } = downloaded();
    files.mkdir("closed", 0o700);
    put({ route: { leaves: [{ access: files.stat("closed")!.access }], enters: [to] } });
    expect(files.stat("d/x")!.mode).toBe(mode);
  },
);
