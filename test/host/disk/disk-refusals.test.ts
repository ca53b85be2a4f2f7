import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { copyFileNow } from "../../../src/host/disk/copy-file.ts";
import { whyDiskRefuses } from "../../../src/host/disk/disk-refusals.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const failure = (fields: object): Error => Object.assign(new Error("failed"), fields);

test.each([
  ["ENOENT", "open", "/a/b:c", 'does not allow ":"'],
  ["EINVAL", "mkdir", "/a/b?", 'does not allow "?"'],
  ["EILSEQ", "open", "/a/照片", "that name"],
  ["ENAMETOOLONG", "open", "/a/b", "too long"],
  ["EFBIG", "write", undefined, "too large"],
  ["ENOSYS", "symlink", "/a/b", "symbolic links"],
])("%s from %s of %s is the disk's refusal", (code, syscall, path, reason) => {
  expect(whyDiskRefuses(failure({ code, syscall, path }))).toContain(reason);
});

test.each([
  ["ENOENT", "open", "/a:b/c"],
  ["ENOENT", "lstat", "/a/b:c"],
  ["EACCES", "open", "/a/b:c"],
  ["EPERM", "open", "/a/b"],
  ["ENOSPC", "symlink", "/a/b"],
  ["EFBIG", "fsync", undefined],
])("%s from %s of %s is not", (code, syscall, path) => {
  expect(whyDiskRefuses(failure({ code, syscall, path }))).toBeUndefined();
});

test("a file is copied although the disk refuses its mode, but a full disk stays an error", () => {
  const [from, to] = [join(temporaryFolder(), "from"), join(temporaryFolder(), "to")];
  fs.writeFileSync(from, randomBytes(2 ** 20 + 1), { mode: 0o600 });
  let code = "ENOSPC";
  replaceBuiltins(fs, {
    copyFileSync: () => {
      throw failure({ code });
    },
  });
  expect(() => copyFileNow(from, to)).toThrow("failed");
  code = "EPERM";
  copyFileNow(from, to);
  expect(fs.readFileSync(to).equals(fs.readFileSync(from))).toBe(true);
  expect(fs.statSync(to).mode).toBe(fs.statSync(from).mode);
});
