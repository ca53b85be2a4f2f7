import fs from "node:fs";
import { expect, test } from "vitest";
import { journalLimiter, readJournal } from "../../../../testnet/run/maelstrom/message-journal.ts";
import { journalPath } from "../../../../testnet/lab/record/history-file.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("a full journal stays JSON, says that it was cut, and keeps its beginning", async () => {
  const dir = temporaryFolder();
  const times = Array.from({ length: 7_000 }, (_, at) => at);
  const lines = times.map(
    (ms) => `{"sentMs":${ms},"endMs":${ms},"text":"${"x".repeat(10_000)}"}\n`,
  );
  fs.writeFileSync(journalPath(dir), lines.slice(0, -1).join(""));
  await journalLimiter(dir)();
  fs.appendFileSync(journalPath(dir), lines.at(-1)!);
  const kept = fs.readFileSync(journalPath(dir), "utf8").trimEnd().split("\n");
  expect(kept.map((line) => JSON.parse(line))[0].note).toContain("was cut");
  expect(await Array.fromAsync(readJournal(dir), ({ endMs }) => endMs)).toEqual(times);
});
