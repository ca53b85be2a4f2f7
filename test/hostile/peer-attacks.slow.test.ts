/**
 * A hostile member attacks one of four honest nodes, while another waits for its writes. `COTERIE_ATTACK_MS` makes the attacks
 * longer. `COTERIE_ATTACK_REPORT=1` prints the figures, holds them against speed targets, and lets a newcomer join during each attack.
 */
import { join } from "node:path";
import { expect, test } from "vitest";
import { valueBody } from "../../src/api/client/client.ts";
import { type Client, createClient } from "../../src/client/client.ts";
import { blocksProtocol } from "../../src/features/files/transfer/frames.ts";
import { controlSocketPath } from "../../src/host/data-dir/data-dir.ts";
import { type Child, startChild } from "../support/child-process.ts";
import { until } from "../../harness/daemon-process.ts";
import { startHostileMember } from "../support/hostile-member.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { peerAttacks } from "./peer-attacks.ts";
import { answer, measure, startVictim } from "./victim.ts";

const isReport = process.env["COTERIE_ATTACK_REPORT"] === "1";
const attackMs = Number(process.env["COTERIE_ATTACK_MS"] ?? 1_000);

/** Counters of the victim that say what it refused or charged to a peer. */
const charges = [
  "bulk.refused",
  "events.author_over_rate",
  "events.peer_over_rate",
  "files.wants_absent",
  "gossip.body_requests_failed",
  "gossip.peer_over_rate",
  "membership.frames_dropped",
  "net.dials_over_budget",
  "net.dials_unwanted",
  "net.floods",
  "net.peer_records_dropped",
  "net.unidentified_closed",
  "peers.banned",
  "peers.penalized",
];

type HonestNode = { readonly child: Child; readonly peer: string; readonly client: Client };

async function startHonest(folder: string, name: string, ticket: string[]): Promise<HonestNode> {
  const dataDir = join(folder, name);
  const victim = await startVictim(dataDir, ...ticket);
  return { ...victim, client: createClient(controlSocketPath(dataDir)) };
}

async function invite({ client }: HonestNode): Promise<string> {
  return (await client.request("POST /v1/invite", { query: { uses: 30 } })).ticket;
}

async function chargesOf({ client }: HonestNode): Promise<readonly number[]> {
  const { counters } = await client.request("GET /v1/status");
  return charges.map((name) => counters[name] ?? 0);
}

/** The time in milliseconds until the other node has a write. */
async function replicate(from: HonestNode, to: HonestNode, key: string): Promise<number> {
  const at = { ns: "default", key } as const;
  const value = { kind: "text", bytes: Buffer.from("value") } as const;
  const beganMs = performance.now();
  await from.client.request("PUT /v1/kv/{ns}/{key}", { ...at, ...valueBody(value) });
  for (;;) {
    const found = await to.client.request("GET /v1/kv/{ns}/{key}", at).catch(() => undefined);
    if (found !== undefined) return performance.now() - beganMs;
    if (performance.now() - beganMs > 20_000) return Number.POSITIVE_INFINITY;
  }
}

/** The time in milliseconds until a new member is connected and has opened a channel for files. */
async function admit(dataDir: string, ticket: string, { peer }: HonestNode): Promise<number> {
  const beganMs = performance.now();
  const { net } = await startHostileMember(dataDir, ticket);
  const signal = AbortSignal.timeout(20_000);
  while (!signal.aborted) {
    const channel = await net.bulk.open(peer, blocksProtocol, signal).catch(() => undefined);
    if (channel !== undefined) break;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  const tookMs = signal.aborted ? Number.POSITIVE_INFINITY : performance.now() - beganMs;
  await net.stop();
  return tookMs;
}

test("a hostile member does not slow down an honest group", async () => {
  const folder = temporaryFolder();
  const victim = await startHonest(folder, "victim", []);
  const ticket = await invite(victim);
  const others = await Promise.all(
    ["b", "c", "d"].map((name) => startHonest(folder, name, [ticket])),
  );
  const observer = others[0]!;
  const honest = [victim, ...others].map(({ peer }) => peer);
  const wrong = async (): Promise<number> => {
    const { members } = await observer.client.request("GET /v1/members");
    const alive = members.filter(
      ({ peerId, status }) => honest.includes(peerId) && status === "alive",
    );
    return honest.length - alive.length;
  };
  await until("all see one another", async () => (await wrong()) === 0);
  const attacker = startChild("hostile/attacker.ts", [folder, ticket, victim.peer, `${attackMs}`]);
  const harmed: unknown[] = [];
  for (const [index, attack] of peerAttacks.entries()) {
    attacker.say(`${index}`);
    const attackerPeer = await answer(attacker, "connected");
    const before = await measure(victim.child);
    const chargesBefore = await chargesOf(victim);
    const signal = AbortSignal.timeout(attackMs);
    attacker.say("begin");
    const admitting = isReport ? admit(join(folder, `new ${index}`), ticket, victim) : 0;
    const delays: number[] = [];
    let looks = 0;
    let wrongLooks = 0;
    while (!signal.aborted) {
      delays.push(await replicate(victim, observer, `${index} ${delays.length}`));
      looks++;
      if ((await wrong()) > 0) wrongLooks++;
    }
    const admittedMs = await admitting;
    const achieved = await answer(attacker, "achieved");
    const { longestMs, rssMiB } = await measure(victim.child);
    const charged = (await chargesOf(victim)).flatMap((count, at) =>
      count > chargesBefore[at]! ? [`${charges[at]} ${count - chargesBefore[at]!}`] : [],
    );
    const { peers } = await victim.client.request("GET /v1/peers");
    const result = {
      attack: attack.name,
      achieved,
      longestMs: Math.round(longestMs),
      grownMiB: Math.round(rssMiB - before.rssMiB),
      replicatedMs: Math.round(delays.toSorted((a, b) => a - b)[delays.length >> 1]!),
      slowestMs: Math.round(Math.max(...delays)),
      admittedMs: Math.round(admittedMs),
      falseVerdicts: `${wrongLooks} of ${looks}`,
      charged,
      isConnected: peers.some(({ peerId }) => peerId === attackerPeer),
    };
    if (isReport) console.log(JSON.stringify(result));
    const isFast = longestMs <= 50 && result.slowestMs <= 2_000 && admittedMs <= 10_000;
    const isFine = result.grownMiB <= 150 && (isFast || !isReport);
    if (!isFine || wrongLooks > looks / 5) harmed.push(result);
    attacker.say("leave");
  }
  expect(harmed).toEqual([]);
  expect(await wrong()).toBe(0);
}, 600_000);
