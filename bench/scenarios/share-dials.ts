/**
 * `npm run bench -- share-dials [--nodes 28] [--shares 34] [--rounds 1]`: the TCP connections that
 * a group opens for new shares, as the kernel counts them, beside release 6784030. Up to eleven
 * members are all connected anyway, so the target holds only for larger groups.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { median } from "../../src/core/percentile.ts";
import { resultOf } from "../../test/daemon/shared-files.ts";
import { buildRelease } from "../../test/releases/build.ts";
import { type DaemonProcess, root } from "../../test/support/daemon-process.ts";
import { formGroup, untilEach } from "../daemon-group.ts";
import { type Measurement, report, requireThat, withTemporaryFolder } from "../measurement.ts";
import { hasOwnLoopback, withOwnLoopback } from "../own-loopback.ts";
import { takeTurns } from "../taking-turns.ts";

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "28" },
    shares: { type: "string", default: "34" },
    rounds: { type: "string", default: "1" },
  },
});
const release = buildRelease("6784030");
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
requireThat(hasOwnLoopback, "the benchmark has a network namespace of its own");

/** Time for surplus links to close before the count, and for background work at its end. */
const settleMs = 10_000;
const counters = ["net.dials_ok", "bulk.channels_direct", "files.repaired", "files.copies_checked"];

function activeOpens(): number {
  const [names = [], counts = []] = readFileSync("/proc/net/snmp", "utf8")
    .split("\n")
    .filter((line) => line.startsWith("Tcp:"))
    .map((line) => line.split(" "));
  return Number(counts[names.indexOf("ActiveOpens")]);
}

async function totalsOf(group: readonly DaemonProcess[]): Promise<number[]> {
  const statuses = await Promise.all(group.map(({ client }) => client.status()));
  return counters.map((name) => statuses.reduce((sum, one) => sum + (one.counters[name] ?? 0), 0));
}

async function connectionsOpened(build: string, folder: string): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const group = await formGroup(folder, stack, Number(values.nodes), build);
  const [, owner, ...others] = group;
  if (owner === undefined) throw new Error("--nodes must be at least 2");
  const add = async (name: string): Promise<string> => {
    writeFileSync(join(folder, name), name);
    const query = { path: join(folder, name) };
    return (await resultOf(owner.client.stream("POST /v1/shares", { query }))).root;
  };
  await sleep(settleMs);
  const totals = await totalsOf(group);
  const before = activeOpens();
  const beganMs = performance.now();
  for (let index = 0; index < Number(values.shares); index++) await add(`share-${index}`);
  const addMs = Math.round((performance.now() - beganMs) / Number(values.shares));
  await untilEach([owner], "each share has its copies", async ({ client }) => {
    const { shares } = await client.request("GET /v1/shares");
    return shares.every(({ copies, copiesMin }) => copies >= copiesMin);
  });
  await sleep(settleMs);
  const opened = activeOpens() - before;
  const counted = (await totalsOf(group)).map(
    (sum, at) => `${counters[at]} ${sum - (totals[at] ?? 0)}`,
  );
  const title = build === root ? "this build" : "6784030";
  process.stdout.write(
    `${title}: ${opened} connections, ${addMs} ms per add; ${counted.join(", ")}\n`,
  );

  for (const [index, { client }] of others.slice(-3).entries()) {
    const name = `fresh-${index}`;
    const path = join(folder, `${name}.got`);
    const what = await add(name);
    await resultOf(client.stream("POST /v1/files/{what}/get", { what, query: { path } }));
    requireThat(readFileSync(path, "utf8") === name, "a new share is found at once by its id");
  }
  return opened;
}

async function* measure(): AsyncGenerator<Measurement> {
  const [ours, theirs] = await takeTurns([root, release], Number(values.rounds), (build) =>
    withTemporaryFolder((folder) => connectionsOpened(build, folder)),
  );
  yield {
    what: `connections for ${values.shares} shares among ${values.nodes}, to 6784030`,
    wanted: 0.25,
    value: Number((median(ours) / median(theirs)).toFixed(3)),
    unit: "times",
    details: { now: median(ours), before: median(theirs) },
  };
}

await report(measure(), { json: false });
