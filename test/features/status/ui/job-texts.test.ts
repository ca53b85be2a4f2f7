import { expect, test } from "vitest";
import { commandText, intervalText } from "../../../../src/features/status/ui/page/job-texts.ts";

test.each([
  [0.5, "every 30 seconds"],
  [1, "every minute"],
  [60, "every hour"],
  [90, "every 90 minutes"],
  [1_440, "every day"],
  [2_160, "every 36 hours"],
  [10_080, "every week"],
  [43_200, "every 30 days"],
])("an interval of %d minutes reads as %s", (minutes, text) => {
  expect(intervalText(minutes * 60_000)).toBe(text);
});

test("a command shows where its words end", () => {
  expect(commandText(["sh", "-c", "echo it's > a", ""])).toBe(`sh -c 'echo it'\\''s > a' ''`);
});
