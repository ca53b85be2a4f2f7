import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { originalOf } from "../../../../src/features/files/folders/model/paths.ts";
import { collect } from "../../../support/api-server.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { settled, treeOf, write } from "../../../../harness/folder-of-test.ts";

const name = "notes";
const top = realpathSync.native(mkdtempSync(join(tmpdir(), "coterie-test-")));
const root = join(top, name);
let daemon: DaemonProcess;

const resolve = (path: string, keep: "original" | "copy") =>
  daemon.client.request("POST /v1/folders/{name}/resolve", { name, json: { path, keep } });
const restore = (path: string) =>
  collect(daemon.client.stream("POST /v1/folders/{name}/restore", { name, json: { path } }));

beforeAll(async () => {
  daemon = await launchDaemon({ dataDir: join(top, "data") });
  write(root, {
    "a.bin": "a wins",
    "a.conflict-0123abcd.bin": "a loses",
    "b.bin": "b wins",
    "b.conflict-0123abcd-2.bin": "b loses",
    "d/inner": "in a directory",
    "d.conflict-0123abcd": "a file",
  });
  await daemon.client.request("POST /v1/folders/{name}", { name, json: { path: root } });
});
beforeEach(async () => void (await settled(daemon, name)));
afterAll(async () => {
  await daemon.kill();
  rmSync(top, { recursive: true });
});

test("a copy that is discarded can be restored, although no other member has it", async () => {
  const copy = "a.conflict-0123abcd.bin";
  await resolve(copy, "original");
  expect(Object.keys(treeOf(root))).not.toContain(copy);
  await settled(daemon, name);
  await restore(copy);
  expect(treeOf(root)).toMatchObject({ "a.bin": "a wins", [copy]: "a loses" });
});

test("an original that the copy replaces can be restored", async () => {
  await resolve("b.conflict-0123abcd-2.bin", "copy");
  expect(Object.entries(treeOf(root)).filter(([path]) => path.startsWith("b"))).toEqual([
    ["b.bin", "b loses"],
  ]);
  await settled(daemon, name);
  await restore("b.bin");
  expect(treeOf(root)).toMatchObject({ "b.bin": "b wins" });
});

test.each([
  ["a.bin", "NOT_FOUND"],
  ["c.conflict-0123abcd", "NOT_FOUND"],
  ["../a.conflict-0123abcd", "BAD_REQUEST"],
  ["d.conflict-0123abcd", "CONFLICT"],
])("resolving %s is refused, and changes nothing", async (path, code) => {
  const before = treeOf(root);
  await expect(resolve(path, "copy")).rejects.toMatchObject({ code });
  expect(treeOf(root)).toEqual(before);
});

test("the copy of a copy loses only its last tag", () => {
  expect(originalOf("a.conflict-00000000.conflict-11111111.md")).toBe("a.conflict-00000000.md");
});
