/** A symbolic link is neither a share nor an unchanged copy of one. */
import { readdirSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { extract } from "../../../../src/features/files/shares/dag/extract.ts";
import { systemRandom } from "../../../../src/host/system.ts";
import { codedError } from "../../../support/coded-error.ts";
import { needsSymlinks } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { idleGroup } from "./copies/idle-group.ts";
import { dagNode, unixfs } from "./dag/unixfs-fixture.ts";
import { done, options, signal } from "./member-of-test.ts";

test("a share that is only a link is not written", async () => {
  const folder = temporaryFolder();
  const { cid, bytes } = dagNode(unixfs(4, [], Buffer.from("elsewhere")), []);
  const given = { signal, random: systemRandom, onWritten() {} };
  const get = () => extract(async () => bytes, cid, join(folder, "out"), given);
  expect((await codedError(get, "BAD_DAG")).message).toContain("only a symbolic link");
  expect(readdirSync(folder)).toEqual([]);
});

test("an update does not replace a link to an unchanged copy", async () => {
  needsSymlinks();
  const { files } = await idleGroup().join("ann");
  const folder = temporaryFolder();
  const [source, link] = [join(folder, "notes"), join(folder, "link")];
  writeFileSync(source, "text");
  symlinkSync("notes", link);
  await done(files.add(source, options, signal));
  await codedError(() => done(files.get("notes", link, signal, { replace: true })), "BAD_FILE");
  expect(readlinkSync(link)).toBe("notes");
});
