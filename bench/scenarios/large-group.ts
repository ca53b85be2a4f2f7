/** `npm run bench -- large-group [--nodes 120]`: real daemons join with one ticket, rest, are split in two, and lose their founder. */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { median } from "../../src/core/percentile.ts";
import {
  connectionsOf,
  cpuSecondsOf,
  formGroup,
  healingMs,
  untilListed,
  untilWritten,
  writeOn,
} from "../daemon-group.ts";
import { printLoad, requireThat, rounded, withTemporaryFolder } from "../measurement.ts";
import { withOwnLoopback } from "../own-loopback.ts";
import { timed } from "../speed/runs.ts";

const { values } = parseArgs({ options: { nodes: { type: "string", default: "120" } } });
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);

const say = (what: string, value: number): void =>
  void process.stdout.write(`${what}: ${rounded(value)}\n`);

printLoad("before");
await withTemporaryFolder(async (folder) => {
  await using stack = new AsyncDisposableStack();
  const beganMs = performance.now();
  const group = await formGroup(folder, stack, Number(values.nodes));
  const failures = (): number =>
    group.flatMap((daemon) => daemon.log()).filter((record) => record.fields["status"] === "failed")
      .length;
  const spreadMs = (readers: typeof group, ns: string): Promise<number> =>
    timed(() =>
      writeOn(group.slice(-1), ns).then(() => untilWritten(readers, group.slice(-1), ns)),
    );
  say("seconds to form", (performance.now() - beganMs) / 1_000);
  say("CPU seconds to form", cpuSecondsOf(group));

  const whileForming = failures();
  say("times that a node listed a member as failed meanwhile", whileForming);
  await sleep(60_000);
  requireThat(failures() === whileForming, "no member is declared failed in a minute of rest");
  const connections = await connectionsOf(group);
  say("median connections", median(connections));
  say("most connections", Math.max(...connections));
  say("milliseconds until a write was read on all", await spreadMs(group, "whole"));

  say("seconds to heal an even split", (await healingMs(group)) / 1_000);
  const ofOtherSide = 2 * Math.floor(group.length / 2) * Math.ceil(group.length / 2);
  say(
    "failures listed beyond one for each pair across the split",
    failures() - whileForming - ofOtherSide,
  );
  requireThat(failures() > whileForming, "the logs show the failures of the partition");

  const rest = group.slice(1);
  await group[0]!.kill();
  await untilListed(rest, "failed", 1);
  await untilListed(rest, "alive", rest.length);
  say(
    "milliseconds until a write was read on all, without the founder",
    await spreadMs(rest, "after"),
  );
});
