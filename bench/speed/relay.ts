/** Blocks two machines on one LAN from each other. Measures a transfer through their server, and how fast they go direct afterwards. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { countTo } from "../../src/cli/options.ts";
import { waitUntil } from "../../src/host/wait.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";
import { serverAndLaptops } from "../../harness/roaming/worlds.ts";
import { workloadDir } from "../../testnet/lab/record/testnet.ts";
import { RoamingNet } from "../../harness/roaming/roaming-net.ts";
import { indirectPaths, verify } from "../../harness/roaming/verify.ts";
import { type Measurement, report, requireThat, rounded } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    mib: { type: "string", default: "64" },
    builds: { type: "string", default: "current" },
    json: { type: "boolean", default: false },
  },
});
const mebibytes = countTo(1_024)(values.mib);
const mebibytesPerSecondMin = 8;
const timeoutMs = 60_000;
const pair = { a: 1, b: 2 };

async function requireWorking(net: RoamingNet): Promise<void> {
  const { failures } = await verify(net, timeoutMs);
  requireThat(failures.length === 0, `the group works (${failures.join("; ")})`);
}

/** The sum of a counter over all members. */
async function total(net: RoamingNet, counter: string): Promise<number> {
  let sum = 0;
  for (const { client } of net.live()) {
    const { bytes } = await client.requestBytes("GET /v1/metrics");
    sum += Number(
      new RegExp(`^coterie_${counter}_total (\\S+)`, "m").exec(bytes.toString())?.[1] ?? 0,
    );
  }
  return sum;
}

async function* transfer(net: RoamingNet): AsyncGenerator<Measurement> {
  const content = randomBytes(mebibytes * 2 ** 20);
  const name = "large";
  const path = join(workloadDir(net.dir, pair.b), name);
  const upload = {
    query: { name, copiesMin: 1 },
    type: "application/octet-stream",
    body: Readable.from([content]),
  };
  await Array.fromAsync(net.member(pair.a).client.stream("PUT /v1/shares", upload));
  await requireWorking(net);
  const suspicionsBefore = await total(net, "membership_suspected");
  const startedAtMs = performance.now();
  await Array.fromAsync(
    net.member(pair.b).client.stream("POST /v1/files/{what}/get", { what: name, query: { path } }),
  );
  const tookMs = performance.now() - startedAtMs;
  const suspicions = (await total(net, "membership_suspected")) - suspicionsBefore;
  requireThat(readFileSync(path).equals(content), "the file arrived intact");
  requireThat((await total(net, "relay_bytes")) >= content.length, "the file was relayed");
  yield {
    what: `a relayed share get of ${mebibytes} MiB`,
    wanted: (1_000 * mebibytes) / mebibytesPerSecondMin,
    value: Math.round(tookMs),
    unit: "ms",
    details: { "MiB/s": rounded((1_000 * mebibytes) / tookMs) },
  };
  yield { what: "suspicions during it", wanted: 0, value: suspicions, unit: "times", details: {} };
}

/** No traffic prompts the pair after the block, so it has to find the direct path by itself. */
async function goDirect(net: RoamingNet): Promise<Measurement> {
  const blockedAtMs = performance.now();
  await net.take({ kind: "block", pair });
  await requireWorking(net);
  await net.take({ kind: "unblock", pair });
  const startedAtMs = performance.now();
  const isDirect = await waitUntil(async () => (await indirectPaths(net)).length === 0, {
    timeoutMs,
    everyMs: 100,
  });
  return {
    what: `a relayed pair goes direct after a block${isDirect ? "" : " (it never did)"}`,
    wanted: 20_000,
    value: Math.round(performance.now() - startedAtMs),
    unit: "ms",
    details: { "ms blocked": Math.round(startedAtMs - blockedAtMs) },
  };
}

async function* measure(): AsyncGenerator<Measurement> {
  const options = { launchers: launchersOf(values.builds), env: process.env };
  const net = await RoamingNet.create(serverAndLaptops("server", "home", "home"), options);
  try {
    await net.start();
    await requireWorking(net);
    yield await goDirect(net);
    await net.take({ kind: "block", pair });
    yield* transfer(net);
  } finally {
    await net.stop("remove");
  }
}

await report(measure(), { json: values.json });
