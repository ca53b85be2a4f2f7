import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openOutputFile } from "../../src/cli/output-file.ts";
import { startChild } from "../support/child-process.ts";
import { temporaryFolder } from "../support/cli-process.ts";
import { needsSymlinks, needsUnix } from "../support/skipping.ts";

test("a file that was there stays until the new one is whole", async () => {
  using folder = temporaryFolder();
  const path = join(folder.path, "backup.jsonl");
  writeFileSync(path, "old");
  const broken = await openOutputFile(path);
  await broken.write(Buffer.from("ne"));
  expect(readFileSync(path, "utf8")).toBe("old");
  await broken.abort();
  expect([readdirSync(folder.path), readFileSync(path, "utf8")]).toEqual([["backup.jsonl"], "old"]);

  const whole = await openOutputFile(path);
  await whole.write(Buffer.from("ne"));
  await whole.write(Buffer.from("w"));
  await whole.finish();
  expect([readdirSync(folder.path), readFileSync(path, "utf8")]).toEqual([["backup.jsonl"], "new"]);
});

test("behind a symbolic link, the file is replaced and not the link", async () => {
  needsSymlinks();
  using folder = temporaryFolder();
  const [link, target] = [join(folder.path, "link"), join(folder.path, "notes")];
  symlinkSync("notes", link);
  for (const text of ["created", "replaced"]) {
    const sink = await openOutputFile(link);
    await sink.write(Buffer.from(text));
    await sink.finish();
    expect([readlinkSync(link), readFileSync(target, "utf8")]).toEqual(["notes", text]);
  }
});

test("what a killed one left is not written into, so a private file is nobody else's at any time", async () => {
  needsUnix("modes");
  using folder = temporaryFolder();
  const path = join(folder.path, "secret");
  const left = `${path}.${process.pid}.partial`;
  writeFileSync(left, "", { mode: 0o644 });
  const reader = openSync(left, "r");
  const sink = await openOutputFile(path, 0o600);
  await sink.write(Buffer.from("secret"));
  expect([statSync(left).mode & 0o777, readFileSync(reader, "utf8")]).toEqual([0o600, ""]);
  closeSync(reader);
  await sink.finish();
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("one that is interrupted leaves nothing, and ends as who is interrupted does", async () => {
  needsUnix("signals");
  using folder = temporaryFolder();
  const child = startChild("cli/output-file-child.ts", [join(folder.path, "large")]);
  await child.line((line) => line === "written");
  expect(readdirSync(folder.path)).toHaveLength(1);
  await child.kill("SIGINT");
  expect([await child.exited, readdirSync(folder.path)]).toEqual([null, []]);
});

test("a device is written in place", async () => {
  needsUnix("special files");
  const sink = await openOutputFile("/dev/null");
  await sink.write(Buffer.from("x"));
  await sink.finish();
  const full = openOutputFile("/dev/full").then((opened) => {
    onTestFinished(() => opened.abort());
    return opened.write(Buffer.from("x"));
  });
  if (process.platform === "linux")
    await expect(full).rejects.toMatchObject({ code: "STORE_FULL" });
  else await full.catch(() => undefined);
});
