import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { linkSync, mkdirSync, statfsSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DiskMeter } from "../../../src/host/disk/disk-meter.ts";
import { needsUnix } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const { signal } = new AbortController();

test("a part and the rest add up to what du says, with links and sparse files", async () => {
  needsUnix("sh");
  const [top, outside] = [temporaryFolder(), temporaryFolder()];
  const part = join(top, "pärt");
  mkdirSync(part);
  mkdirSync(join(top, "empty"));
  for (let count = 0; count < 70; count++) writeFileSync(join(part, `é${count}`), "x");
  writeFileSync(join(top, "large"), randomBytes(300_000));
  linkSync(join(top, "large"), join(top, "second name"));
  writeFileSync(join(top, "sparse"), "");
  truncateSync(join(top, "sparse"), 2 ** 24);
  writeFileSync(join(outside, "file"), randomBytes(300_000));
  symlinkSync(outside, join(top, "link"));
  const du = (path: string): number =>
    1_024 * Number.parseInt(execFileSync("du", ["-sk", path], { encoding: "utf8" }));

  const meter = new DiskMeter(signal);
  expect(await meter.measure(part, join(top, "missing"), join(top, "empty"))).toBe(du(part));
  expect(await meter.measure(top)).toBe(du(top) - du(part));
  expect(meter.problems).toEqual([]);
});

test("a path that cannot be read is reported, and an abort ends the count", async () => {
  needsUnix("special files");
  const top = temporaryFolder();
  writeFileSync(join(top, "file"), "x");
  const meter = new DiskMeter(signal);
  expect(await meter.measure(join(top, "file", "below"))).toBe(0);
  expect(meter.problems).toEqual([expect.stringContaining("below")]);
  await expect(new DiskMeter(AbortSignal.abort(new Error("gone"))).measure(top)).rejects.toThrow(
    "gone",
  );
});

test("known sizes stand in for small files, but not for sparse or unknown ones", async (context) => {
  needsUnix("sh");
  const top = temporaryFolder();
  context.skip(statfsSync(top).bsize !== 4_096, "needs a file system with blocks of 4 KiB");
  mkdirSync(join(top, "pärt"));
  for (const name of ["é", "sparse", "unknown"]) writeFileSync(join(top, "pärt", name), "x");
  truncateSync(join(top, "pärt/sparse"), 2 ** 24);
  // The wrong size of `é` shows that it was not measured.
  const known: Record<string, number> = { "pärt/é": 4_097, "pärt/sparse": 2 ** 24 };
  const sizesIn = async (directory: string) => (name: string) => known[`${directory}/${name}`];
  const exact = await new DiskMeter(signal).measure(top);
  expect(await new DiskMeter(signal).measureKnown(top, sizesIn)).toBe(exact + 4_096);
});
