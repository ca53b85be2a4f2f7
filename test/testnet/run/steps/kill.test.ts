import { spawn } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { identify } from "../../../../src/host/process/process-tree.ts";
import {
  changeNodes,
  changeRecord,
  createRecord,
  readRecord,
} from "../../../../testnet/lab/record/testnet.ts";
import { findCrashes } from "../../../../testnet/lab/processes/crashes.ts";
import { nodeState } from "../../../../testnet/lab/processes/nodes.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { runMain } from "../../run-command.ts";

test("a leader that is killed has ended before another one can notice it, and never looks crashed", async () => {
  const program = { command: "sleep 60", folder: "/", isAlone: true };
  const listen = ["/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/0"];
  const dir = createRecord(join(temporaryFolder(), "net"), listen, { program });
  const lead = (process: number): void => {
    const event = { process, type: "invoke", f: "lead" };
    appendFileSync(historyPath(dir), `${JSON.stringify(event)}\n`);
  };
  const leader = spawn(process.execPath, ["-e", "setTimeout(() => {}, 60000)"], {
    detached: true,
    stdio: "ignore",
  });
  changeNodes(dir, [0], { program: { ...identify(leader.pid!)!, leadsGroup: true } });
  changeRecord(dir, (record) => ({ ...record, phase: "up" }));
  lead(0);
  const ended = new Promise((resolve) => {
    leader.once("exit", () => {
      lead(1);
      const { nodes } = readRecord(dir).record;
      resolve([nodeState(nodes[0]!), findCrashes(nodes)]);
    });
  });
  await runMain(["kill", "0", "--dir", dir]);
  expect(await ended).toEqual(["stopped", []]);
  const history = readFileSync(historyPath(dir), "utf8");
  expect(checkHistory(history, "leader").problems).toEqual([]);
});
