import { expect, test } from "vitest";
import { unitWarnings } from "../../src/compat/words.ts";
import { Testnet } from "../support/testnet.ts";

test("link warns that a plain latency is in seconds", async () => {
  const { err } = await new Testnet().run("link", "0", "1", "--latency", "80");
  expect(err).toContain("warning: --latency 80 means 80 s; write 80ms or 80s\n");
});

test.each([
  ["--jitter=5", "--jitter 5 means 5 s; write 5ms or 5s"],
  ["--loss 1", "--loss 1 means 100%; write 1% or 100%"],
  ["--timeout 5000", "--timeout 5000 means 5000 s; write 5000ms or 5000s"],
  ["--latency 80s --jitter 0.05 --loss 1% --timeout 30", undefined],
])("link %s warns only of a doubtful unit", (options, warning) => {
  const words = ["testnet", "link", "0", "1", ...options.split(" ")];
  expect(unitWarnings(words)).toEqual(warning === undefined ? [] : [`warning: ${warning}`]);
});
