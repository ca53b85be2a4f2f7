/**
 * What `status`, `sync` and idling cost on a settled group of three with 100,000 keys and a folder of 20,000 files on two of them. A group
 * of release 4a53f3e runs at the same time, and the commands alternate. Needs Linux.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import { buildRelease } from "../../test/releases/build.ts";
import { untilEqual } from "../../test/releases/network.ts";
import { joining } from "../../test/support/daemon-pair.ts";
import {
  type DaemonProcess,
  launchDaemon,
  root,
  until,
} from "../../test/support/daemon-process.ts";
import { plant } from "../compare/folders.ts";
import { randomKey, value } from "../compare/writes.ts";
import { printLoad, withTemporaryFolder } from "../measurement.ts";
import { withOwnLoopback } from "../own-loopback.ts";
import { coterieOf, cpuMs, timed } from "../speed/runs.ts";

const [keys, files, name] = [100_000, 20_000, "notes"];

type Group = { readonly daemons: DaemonProcess[]; run(...words: string[]): Promise<void> };

async function settledGroup(
  build: string,
  folder: string,
  stack: AsyncDisposableStack,
): Promise<Group> {
  const daemons: DaemonProcess[] = [];
  for (const member of ["ann", "bob", "cat"]) {
    const words = ["--name", member, ...(daemons[0] ? await joining(daemons[0]) : [])];
    daemons.push(
      stack.adopt(await launchDaemon({ build, dataDir: join(folder, member), words }), ({ kill }) =>
        kill(),
      ),
    );
  }
  const run = (...words: string[]): Promise<void> =>
    coterieOf(build, ...words, "--data-dir", join(folder, "ann"));
  const lines = Array.from({ length: keys }, () => JSON.stringify({ key: randomKey(), value }));
  writeFileSync(join(folder, "keys.jsonl"), lines.join("\n"));
  plant(join(folder, name), files);
  await run("kv", "import", join(folder, "keys.jsonl"));
  await run("folder", "add", join(folder, name));
  await untilEqual(daemons);
  await daemons[1]!.client.request("PUT /v1/folders/{name}", {
    name,
    json: { path: join(folder, "copy") },
  });
  await Promise.all(daemons.slice(0, 2).map(untilIdle));
  return { daemons, run };
}

async function untilIdle({ client }: DaemonProcess): Promise<void> {
  const isIdle = async (): Promise<boolean> => {
    const [folder] = (await client.request("GET /v1/folders")).folders;
    return folder?.state === "idle" && folder.files === files;
  };
  await until("the folder is idle", isIdle, 600_000);
}

/** A `sync` scans here, and then on the other member. */
async function scanMs({ daemons }: Group): Promise<number> {
  const all = await Promise.all(daemons.map(({ client }) => client.status()));
  return all.reduce(
    (sum, { counters }) => sum + 1_000 * (counters["durability.scan_seconds"] ?? 0),
    0,
  );
}

async function printMedians(
  count: number,
  round: () => Promise<Record<string, number>>,
): Promise<void> {
  const rounds: Record<string, number>[] = [];
  while (rounds.length < count) rounds.push(await round());
  for (const what of Object.keys(rounds[0]!))
    console.log(`${what}: ${median(rounds.map((each) => each[what]!)).toFixed(1)} ms`);
}

const release = buildRelease("4a53f3e"); // while the registry is in reach
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
printLoad("before");
await withTemporaryFolder(async (folder) => {
  await using stack = new AsyncDisposableStack();
  const [ours, theirs] = await Promise.all([
    settledGroup(root, join(folder, "ours"), stack),
    settledGroup(release, join(folder, "theirs"), stack),
  ]);
  await ours.run("sync", "--all");
  await printMedians(40, async () => ({
    status: await timed(() => ours.run("status")),
    "status of 4a53f3e": await timed(() => theirs.run("status")),
  }));
  await printMedians(9, async () => {
    const scanned = await scanMs(ours);
    const sync = await timed(() => ours.run("sync"));
    return { sync, "sync apart from its scans": sync - ((await scanMs(ours)) - scanned) };
  });
  await sleep(60_000); // until the heaps have shrunk
  const used = (): Promise<number[]> =>
    Promise.all([ours, theirs].map(({ daemons }) => cpuMs(daemons)));
  const before = await used();
  await sleep(120_000);
  const [now, then] = (await used()).map((ms, at) => ((ms - before[at]!) / 3 / 2).toFixed(0));
  console.log(`idle CPU per member and minute: ${now} ms; 4a53f3e: ${then} ms`);
});
