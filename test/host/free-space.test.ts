import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { diskProblems } from "../../src/features/status/health/disk-problems.ts";
import { freeBytesOf } from "../../src/features/status/health/doctor.ts";
import { roomOnDisk } from "../../src/features/programs/jobs/executors/usage.ts";
import { collectMetrics } from "../../src/features/status/metrics/collect.ts";
import { freeBytesOn } from "../../src/host/files.ts";
import { createFeatureContext } from "../support/feature-context.ts";

const MiB = 1024 * 1024;

test("every check finds the 10 MiB that are free on virtiofs", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    return context.stop();
  });
  const disk = { bsize: MiB, frsize: 4_096, blocks: 1_000_000, bavail: 2_560 } as fs.StatsFs;
  vi.spyOn(fs, "statfsSync").mockReturnValue(disk);
  vi.spyOn(fs.promises, "statfs").mockResolvedValue(disk);
  syncBuiltinESMExports();
  const { paths } = context;
  expect.soft(freeBytesOn(disk)).toBe(10 * MiB);
  expect.soft(await freeBytesOf(paths.root)).toBe(10 * MiB);
  expect.soft(diskProblems(paths)).toMatchObject([{ code: "DISK_NEARLY_FULL" }]);
  expect.soft(() => roomOnDisk(paths.root)).toThrow("short of disk space");
  const [, metric] = /^coterie_disk_free_bytes (\d+)$/m.exec(await collectMetrics(context))!;
  expect(Number(metric)).toBe(10 * MiB);
});
