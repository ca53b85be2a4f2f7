import { appendFileSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { limitLogFile } from "../../../../src/host/observability/log-file.ts";
import { logPath } from "../../../../testnet/lab/processes/launch.ts";
import { lastLogLine } from "../../../../testnet/lab/processes/log-end.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("a log that grows without end keeps its end, and programs go on writing to it", () => {
  const node = { dataDir: temporaryFolder() };
  const log = logPath(node.dataDir);
  writeFileSync(log, "first\n");
  limitLogFile(log);
  expect(readFileSync(log, "utf8")).toBe("first\n");
  truncateSync(log, 70 * 1024 * 1024);
  appendFileSync(log, "\nlast\n");
  limitLogFile(log);
  expect(readFileSync(log, "utf8")).toMatch(/^coterie: the log reached 64 MiB.*\0\nlast\n$/s);
  expect(readFileSync(log).length).toBeLessThan(100_000);
  expect(lastLogLine(node)).toBe("last");
});
