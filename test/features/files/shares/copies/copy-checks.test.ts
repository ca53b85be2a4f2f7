import { expect, test } from "vitest";
import { CopyChecks } from "../../../../../src/features/files/shares/copies/copy-checks.ts";
import { fileLimits } from "../../../../../src/features/files/shares/limits.ts";
import type { ProbeResult } from "../../../../../src/features/files/transfer/transfer.ts";
import { createMetrics } from "../../../../../src/host/observability/metrics.ts";
import { manualClock } from "../../../../net/fixture.ts";
import { cidOf } from "../../transfer/memory-blocks.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";

const roots = ["1", "2", "3"].map((text) => cidOf(Buffer.from(text)).toString());
const [first = "", second = "", third = ""] = roots;

/** Checks copies with members that answer as told. `check` returns false if the member was not asked. */
function checksOfTest() {
  const clock = manualClock();
  let probes = 0;
  let answer: ProbeResult = { copy: "present", detail: "", bytes: 1 };
  let done = (): void => undefined;
  const checks = new CopyChecks({
    fetcher: {
      probe: async () => {
        probes++;
        return answer;
      },
    },
    clock,
    log: silentLog,
    metrics: createMetrics(),
    onResult: () => done(),
  });
  const check = async (root: string, copy: ProbeResult["copy"], bytes = 1) => {
    answer = { copy, detail: "", bytes };
    const before = probes;
    const result = new Promise<void>((resolve) => (done = resolve));
    checks.start(root, "a");
    if (probes > before) await result;
    return probes > before;
  };
  return { clock, checks, check };
}

test("a copy counts for a week after it was verified, and a missing one not for ten minutes", async () => {
  const { clock, checks, check } = checksOfTest();
  await check(first, "present");
  await check(second, "missing");
  expect(checks.isVerified(first, "a", fileLimits.copyVerifiedMs)).toBe(true);
  expect(roots.map((root) => checks.isMissing(root, "a"))).toEqual([false, true, false]);
  clock.pass(fileLimits.copyMissingMs);
  expect(checks.isMissing(second, "a")).toBe(false);
  clock.pass(fileLimits.copyVerifiedMs);
  expect(checks.isVerified(first, "a", fileLimits.copyVerifiedMs)).toBe(false);
});

test("only verified copies of a member count once it has not answered three times", async () => {
  const { clock, checks, check } = checksOfTest();
  await check(first, "present");
  for (let tries = 0; tries < fileLimits.probeTriesMax; tries++) {
    expect(checks.isMissing(third, "a")).toBe(false);
    expect(await check(second, "unknown")).toBe(true);
    expect(await check(second, "unknown")).toBe(false);
    clock.pass(fileLimits.probeRetryMs);
  }
  expect(roots.map((root) => checks.isMissing(root, "a"))).toEqual([false, true, true]);
  await check(second, "present");
  expect(checks.isMissing(third, "a")).toBe(false);
});

test("a member is not asked for more than the mean rate of bytes after a burst", async () => {
  const { clock, check } = checksOfTest();
  const burst = (fileLimits.probeBurstMs / 1_000) * fileLimits.probeBytesPerSecond;
  expect(await check(first, "present", burst)).toBe(true);
  expect(await check(second, "present", burst)).toBe(true);
  expect(await check(third, "present")).toBe(false);
  clock.pass(fileLimits.probeBurstMs);
  expect(await check(third, "present")).toBe(true);
});

test("a waiting user ends the pauses after failed checks, but not the limit on bytes", async () => {
  const { checks, check } = checksOfTest();
  await check(first, "present");
  await check(second, "missing");
  await check(third, "unknown");
  checks.hurry();
  expect(checks.isVerified(first, "a", fileLimits.copyVerifiedMs)).toBe(true);
  expect(checks.isMissing(second, "a")).toBe(false);
  expect(await check(third, "unknown", 2 ** 30)).toBe(true);
  checks.hurry();
  expect(await check(third, "present")).toBe(false);
});
