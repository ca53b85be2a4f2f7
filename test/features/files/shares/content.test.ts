import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { codedError } from "../../../support/coded-error.ts";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { member, plant, signal } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";
import { hasModes } from "../../../../src/host/platform/files/private-files.ts";
import { needsUnix } from "../../../support/skipping.ts";

test("content goes to another member without a name, stays until it is released, and can be run", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b")];
  const added = await a.content.add(plant(a.folder, 1), signal);
  await b.content.keep(added, ["a"], signal);
  expect([await a.files.list(), [...b.content.kept()]]).toEqual([[], [added.cid]]);
  const path = join(b.folder, "out");
  await b.content.write(added.cid, path, { holders: ["a"], signal });
  if (hasModes) expect(statSync(join(path, "large")).mode & 0o111).not.toBe(0);
  b.content.release(added.cid);
  expect([...b.content.kept()]).toEqual([]);
});

test("what a program leaves besides files does not cost its result", async () => {
  needsUnix("special files");
  const { content, folder } = await member(new Network(), "a");
  const work = join(folder, "work");
  mkdirSync(work);
  writeFileSync(join(work, "result"), "x");
  symlinkSync("/etc/passwd", join(work, "link"));
  execFileSync("mkfifo", [join(work, "pipe")]);
  const { cid } = await content.add(work, signal);
  await content.write(cid, join(folder, "out"), { holders: [], signal });
  expect(readdirSync(join(folder, "out"))).toEqual(["result"]);
});

test("content that is larger than announced is refused", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b")];
  writeFileSync(join(a.folder, "large"), bytesOf(1, 3 * MiB));
  const { cid } = await a.content.add(join(a.folder, "large"), signal);
  const keeping = () => b.content.keep({ cid, bytes: 1_000 }, ["a"], signal);
  expect((await codedError(keeping, "CORRUPT")).message).toContain("more than 1000 bytes");
});
