/** Seeds keep their faults. These lists are from the JSON output of 0.8.0. */
import { expect, test } from "vitest";
import { partitionKinds } from "../../../testnet/commands/partition-test/partitions.ts";
import { drawRounds } from "../../../testnet/commands/partition-test/rounds.ts";
import { soakFaults } from "../../../testnet/commands/soak/faults.ts";
import {
  faultCommandText,
  possibleFaultKinds,
  randomFaults,
} from "../../../testnet/lab/faults/random-faults.ts";
import { needsUnix } from "../../support/skipping.ts";

test("partition-test --seed 11", () => {
  needsUnix("signals");
  const options = { seed: 11, nodes: 5, rounds: 9, kinds: partitionKinds, forMs: 300, writes: 4 };
  const rounds = drawRounds(options).map(
    ({ kind, words, outage }) => `${kind}: ${words.join(" ")}${outage ? ` with ${outage}` : ""}`,
  );
  expect(rounds).toEqual([
    "full: 0-1 2-3 4",
    "majority: 0,3 1-2,4",
    "isolated: 3 0-2,4 with pause",
    "bridge: 0,2,4 1-3 with kill and pause",
    "ring: 2,4 2-3 1,3 0-1 0,4 with kill and pause",
    "one-way: 1-2,4>0,3",
    "flapping: 0,2 1,3-4 with kill",
    "full: 0,4 2-3 1",
    "majority: 1,3 0,2,4",
  ]);
});

test("chaos --seed 7 --for 6s --rate 120", () => {
  needsUnix("signals");
  const faults = randomFaults({ seed: 7, nodes: 3, forMs: 6_000, perMinute: 120 });
  expect(faults.map(({ atMs, command }) => `${atMs} ${faultCommandText(command)}`)).toEqual([
    "6 kill 2",
    "606 partition 0,2 1",
    "755 start 2",
    "1121 pause 1",
    "1294 heal",
    "1470 link '2>0' --stall",
    "1642 partition 0-1 2",
    "2212 link '2>0' --clear",
    "3482 link '0>1' --stall",
    "3528 link 0 1 --latency 138ms --jitter 23ms --rate 1472kbit",
    "3603 resume 1",
    "3798 pause 1",
    "4003 resume 1",
    "5274 heal",
  ]);
});

test("soak --seed 4 --nodes 4 --for 20s --faults-per-hour 3000", () => {
  needsUnix("signals");
  const options = { seed: 4, nodes: 4, forMs: 20_000, perHour: 3_000, kinds: possibleFaultKinds };
  expect(soakFaults(options).map(({ command }) => faultCommandText(command))).toEqual([
    "pause 0",
    "resume 0",
    "link 3 0 --latency 106ms --jitter 40ms --rate 1728kbit",
    "link 3 2 --reset 0.7",
    "pause 1",
    "partition 0,2 1-3",
    "resume 1",
    "heal",
    "link 3 2 --clear",
    "pause 0",
    "partition 0,3 1-2",
    "heal",
    "resume 0",
    "partition 1-3 0",
    "partition 0,2-3 1",
    "link 3 0 --clear",
    "link '0>3' --stall",
    "kill 2",
    "link '0>3' --clear",
  ]);
});
