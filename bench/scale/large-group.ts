/**
 * `npm run bench -- large-group [--nodes 120] [--builds current,serf]`: real daemons join with one ticket, rest, are split in two, and lose
 * their founder. It counts what each does during the split and its healing. A build is `current`, a commit, the path of a built
 * checkout, or `serf`. Both options take lists.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import { checkoutOf } from "../../harness/roaming/builds.ts";
import {
  connectionsOf,
  formGroup,
  untilListed,
  untilWritten,
  writeOn,
} from "../support/daemon-group.ts";
import { splitDaemons } from "../support/healing/daemons.ts";
import { splitAndHeal, toDetect, toHeal } from "../support/healing/faults.ts";
import { printWork } from "../support/healing/results.ts";
import { formSerf } from "../support/healing/serf.ts";
import { cpuSeconds, type SplitGroup } from "../support/healing/split-group.ts";
import { countFalse } from "../support/healing/statuses.ts";
import { printLoad, requireThat, rounded, withTemporaryFolder } from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { timed } from "../support/runs.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  lists: ["nodes"],
  options: {
    nodes: { type: "string", default: "120" },
    builds: { type: "string", default: "current,serf" },
    "rest-seconds": { type: "string", default: "60" },
  },
});
// A release is built first, since the namespace has no registry.
const builds = values.builds
  .split(",")
  .map((name) => ({ name, checkout: name === "serf" ? undefined : checkoutOf(name) }));
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);

const say = (what: string, value: number): void =>
  void process.stdout.write(`${what}: ${rounded(value)}\n`);

const failuresIn = ({ members }: SplitGroup): number =>
  members.flatMap((member) => member.changes()).filter(({ status }) => status === "failed").length;

async function restAndSplit(group: SplitGroup): Promise<void> {
  say("CPU seconds to form", (await group.counts())[cpuSeconds]!);
  const whileForming = failuresIn(group);
  say("times that a node listed a member as failed meanwhile", whileForming);
  await sleep(1_000 * Number(values["rest-seconds"]));
  requireThat(failuresIn(group) === whileForming, "no member is declared failed at rest");
  const { times, work, ...cut } = await splitAndHeal(group);
  say("seconds until each half lists the other as failed", times[toDetect]!);
  say(toHeal, times[toHeal]!);
  say("false failures in all", countFalse(group.members, "failed", cut));
  printWork(work);
}

async function runDaemons(
  folder: string,
  stack: AsyncDisposableStack,
  size: number,
  checkout: string,
): Promise<void> {
  const group = await formGroup(folder, stack, size, checkout);
  await restAndSplit(splitDaemons(group));
  const connections = await connectionsOf(group);
  say("median connections afterwards", median(connections));
  const rest = group.slice(1);
  await group[0]!.kill();
  await untilListed(rest, "failed", 1);
  await untilListed(rest, "alive", rest.length);
  const last = group.slice(-1);
  const spreadMs = await timed(() =>
    writeOn(last, "after").then(() => untilWritten(rest, last, "after")),
  );
  say("milliseconds until a write was read on all, without the founder", spreadMs);
}

for (const size of values.nodes.split(",").map(Number)) {
  for (const { name, checkout } of builds) {
    process.stdout.write(`${size} members of ${name}\n`);
    printLoad("before");
    await withTemporaryFolder(async (folder) => {
      await using stack = new AsyncDisposableStack();
      if (checkout !== undefined) return await runDaemons(folder, stack, size, checkout);
      await restAndSplit(await formSerf(stack, size));
    });
  }
}
