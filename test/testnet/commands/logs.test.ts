import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { logPath } from "../../../testnet/lab/processes/launch.ts";
import { nodeDir } from "../../../testnet/lab/record/testnet.ts";
import { runMain } from "../run-command.ts";
import { stoppedTestnet } from "../stopped-testnet.ts";

const large = '{"id":12345678901234567890}';

function logs(...words: string[]): ReturnType<typeof runMain> {
  const dir = stoppedTestnet(3);
  for (const [index, text] of ["a\n{unfinished", `${large}\r\n`].entries()) {
    mkdirSync(nodeDir(dir, index));
    writeFileSync(logPath(nodeDir(dir, index)), text);
  }
  return runMain(["logs", "--dir", dir, ...words]);
}

test("one node's log has no labels", async () => {
  expect(await logs("node-0")).toEqual({ code: 0, out: "a\n{unfinished\n", err: "" });
});

test("several logs are labelled, and a missing one is named", async () => {
  expect(await logs("all")).toEqual({
    code: 5,
    out: expect.stringContaining(`node-0: a\nnode-0: {unfinished\nnode-1: ${large}`),
    err: "coterie: node-2 has no log yet\n",
  });
});

test("with --json, each line is JSON and keeps its numbers", async () => {
  expect((await logs("0", "node-1", "--json")).out.trimEnd().split("\n")).toEqual([
    '{"node":"node-0","text":"a"}',
    '{"node":"node-0","text":"{unfinished"}',
    `{"node":"node-1","json":${large}}`,
  ]);
});
