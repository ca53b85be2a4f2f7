/** The new command line meets a daemon that has not been restarted. */
import { expect, test } from "vitest";
import { coterie } from "../support/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "./build.ts";

const newerLines = [
  "namespace undo @pay",
  "peers --gossip",
  "peers --providers notes",
  "service accept notes",
  "service expose notes --tcp 3000 --allow all --pool",
];

test("what the last release lacks is refused with the advice to restart", async () => {
  const dataDir = temporaryFolder();
  await daemonOfTest({ build: buildRelease(lastRelease), dataDir, words: ["--name", "ann"] });
  const run = (line: string) => coterie(line.split(" "), { dataDir });
  await run("namespace create @pay");
  for (const line of newerLines) {
    const { code, err } = await run(line);
    expect.soft(code, line).not.toBe(0);
    expect.soft(err, line).toMatch(/the running daemon .*old.*to upgrade it, run: .* restart\n$/);
  }
  expect((await run("kv get missing")).err).not.toContain("upgrade");
});
