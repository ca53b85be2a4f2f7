/** Against a mock of the output of `ls -le`, which was not recorded on a Mac. */
import { statSync } from "node:fs";
import { expect, test } from "vitest";
import { Denials } from "../../../../src/host/platform/files/macos-acls.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** A path for each entry. With extended attributes, `@` takes the place of `+`. */
function withEntries(...entries: string[]) {
  const paths = entries.map(() => temporaryFolder());
  const lines = paths.map(
    (path, at) =>
      `${statSync(path).ino} drwxr-xr-x@ 2 501 20 64 Jan  1 12:00 ${path}\n 0: ${entries[at]}\n`,
  );
  return { paths, denials: new Denials(lines.join("")) };
}

test("only entries that deny access count", () => {
  const { paths, denials } = withEntries("everyone deny delete", "eve deny read", "bob allow read");
  expect(denials.inodes).toEqual([statSync(paths[1]!).ino]);
});

test("a denial is kept only by a file that has it too", () => {
  const { paths, denials } = withEntries(
    "eve deny read",
    "eve inherited deny read",
    "bob allow read",
  );
  expect(paths.map((to) => denials.areKept(paths[0]!, to))).toEqual([true, true, false]);
});

test("directories differ by the denials that files inherit", () => {
  const denial = "eve deny list,file_inherit";
  const { paths, denials } = withEntries(denial, "eve deny list");
  expect(paths.map((path) => denials.inheritedIn(path))).toEqual([denial, undefined]);
});
