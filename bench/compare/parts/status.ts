import { spawnSync } from "node:child_process";
import { median } from "../../../src/core/percentile.ts";
import { launchDaemon, plainEnvironment, program } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { times } from "../../support/runs.ts";
import type { Comparison } from "../../support/comparison.ts";

async function runMs(...words: string[]): Promise<number[]> {
  const run = async (): Promise<void> => {
    requireThat(
      spawnSync(process.execPath, words, { env: plainEnvironment() }).status === 0,
      "the command succeeds",
    );
  };
  return [median(await times(20, run))];
}

export const status: Comparison = {
  name: "status",
  peer: "`node -e 0`",
  rows: [{ what: "`status`", unit: "ms" }],
  async ours(dataDir, stack) {
    stack.adopt(await launchDaemon({ dataDir }), ({ kill }) => kill());
    return runMs(program, "status", "--data-dir", dataDir);
  },
  theirs: () => runMs("-e", "0"),
};
