import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import { FolderUser, readFiles } from "../../../../testnet/judge/model/folder-user.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("a folder passes as its user left it, but not as it was earlier, or with a part of a file", () => {
  const home = temporaryFolder();
  const [root, earlier] = [join(home, "files"), join(home, "earlier")];
  mkdirSync(root);
  const user = new FolderUser(seededRandom(1), "round/");
  const kinds = (files: Map<string, string>) => new Set(user.check(files).map(({ kind }) => kind));
  for (let step = 0; step < 40; step++) {
    if (step === 20) cpSync(root, earlier, { recursive: true });
    expect(user.act(root)).toBe(true);
  }
  const files = readFiles(root);
  expect(user.check(files)).toEqual([]);
  expect(kinds(readFiles(earlier))).toEqual(new Set(["lost", "resurrected"]));
  expect(kinds(new Map([...files].slice(1)))).toEqual(new Set(["lost"]));
  expect(kinds(new Map([...files, ["part", "t000001\n"]]))).toEqual(new Set(["wrong"]));
});
