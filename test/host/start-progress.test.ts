import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import {
  recordProgress,
  reportProgress,
  StartDeadline,
} from "../../src/host/data-dir/start-progress.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a start's deadline moves with each report of its own, and passes once they stop", () => {
  const dataDir = temporaryFolder();
  const store = join(dataDir, "store");
  let nowMs = 0;
  using _ = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  using recording = recordProgress(dataDir, () => undefined);
  reportProgress("verifying", store, "by a killed start", 60_000);
  const shown: string[] = [];
  const deadline = new StartDeadline(dataDir, 5_000, (text) => shown.push(text));
  const hasPassedAfter = (ms: number): boolean => {
    deadline.hasPassed();
    nowMs += ms;
    return deadline.hasPassed();
  };

  expect(hasPassedAfter(4_000)).toBe(false);
  reportProgress("reading", store, "half");
  reportProgress("reading", store, "too soon");
  expect(hasPassedAfter(4_000)).toBe(false);
  reportProgress("verifying", store, "9 MiB", 20_000);
  expect(hasPassedAfter(24_000)).toBe(false);
  reportProgress("reading", join(`${dataDir}2`, "store"), "of another node");
  expect(hasPassedAfter(2_000)).toBe(true);

  expect(shown).toEqual(["reading store: half", "verifying store: 9 MiB"]);
  recording[Symbol.dispose]();
  expect(existsSync(join(dataDir, "starting"))).toBe(false);
});
