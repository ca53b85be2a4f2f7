/** A short run of `coterie testnet partition-test`. */
import { expect, test } from "vitest";
import { CommandContext } from "../../../../src/cli/context.ts";
import { processIo } from "../../../../src/cli/output.ts";
import { TemporaryTestnet } from "../../../../testnet/run/steps/temporary-testnet.ts";
import {
  type PartitionKind,
  randomPartition,
} from "../../../../testnet/commands/partition-test/partitions.ts";
import type { Outage } from "../../../../testnet/commands/partition-test/rounds.ts";
import { runRound } from "../../../../testnet/commands/partition-test/rounds.ts";
import { findingText } from "../../../../testnet/judge/model/check-history.ts";
import { dataKinds } from "../../../../testnet/judge/model/load.ts";
import { openSpaces } from "../../../../testnet/judge/model/spaces.ts";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import { launcher, patient, startTestnet } from "../../../support/testnet.ts";

const count = 4;
const rounds: readonly { readonly kind: PartitionKind; readonly outage?: Outage }[] = [
  { kind: "full", outage: "kill" },
  { kind: "asymmetric" },
  { kind: "bridge" },
];

test(
  "after each kind of partition all exports are equal, and nothing acknowledged is lost or back",
  patient,
  async () => {
    const { dir } = await startTestnet(count);
    const context = new CommandContext({ ...processIo(), script: launcher }, {});
    const testnet = new TemporaryTestnet(context, dir);
    const spaces = await openSpaces(testnet, "partition");
    const random = seededRandom(1);
    for (const [at, { kind, outage }] of rounds.entries()) {
      const round = await runRound({
        testnet,
        spaces,
        prefix: `r${at}/`,
        plan: randomPartition(kind, count, random),
        outage,
        forMs: 1_000,
        writes: 60,
        random,
        heal: () => testnet.run("heal"),
      });
      expect(round.findings.map(findingText)).toEqual([]);
      expect(round.difference).toBeUndefined();
      for (const data of dataKinds) expect(round.data[data], data).toBeGreaterThan(10);
      expect(round.equalMs).toBeTypeOf("number");
      expect(round.acknowledged).toBeGreaterThan(60);
      expect(await round.check()).toEqual([]);
    }
  },
);
