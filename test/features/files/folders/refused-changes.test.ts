import { expect, test } from "vitest";
import { SimFiles } from "../../../../sim/folders/sim-files.ts";
import { FolderDisk } from "../../../../src/features/files/folders/disk/folder-disk.ts";

test.each([
  ["d/x", { kind: "stale" }],
  ["link/y", { kind: "failed", reason: "its directory cannot be used" }],
])("a refused change of %s says why, and leaves nothing to flush", (path, outcome) => {
  const files = new SimFiles("linux", () => 0);
  files.mkdir("d");
  files.write("d/x", 0, Buffer.from("mine"));
  files.symlink("d", "link");
  const result = new FolderDisk(files).change([{ kind: "mkdir", path }]);
  expect(result).toEqual({ outcomes: [outcome], touched: [] });
});
