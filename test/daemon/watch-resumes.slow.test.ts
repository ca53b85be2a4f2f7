import { expect, test } from "vitest";
import { countFrom } from "../support/counts.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { watchRounds } from "./watch-rounds.ts";

test("a watcher that resumes at its cursor misses nothing and sees nothing twice, though the daemon was killed", async () => {
  const report = await watchRounds(temporaryFolder(), countFrom("CRASH_KILLS", 3));
  expect(report).toMatchObject({ missed: [], repeated: 0 });
  expect(report.events).toBeGreaterThan(40);
});
