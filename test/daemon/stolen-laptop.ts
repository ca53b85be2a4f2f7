/**
 * A laptop is stolen while the group is partitioned, and an owner removes it. Every half second the thief and all others write
 * a key, and it is noted who can read which of them. The thief runs changed code, see stolen-laptop-thief.ts.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, createClient } from "../../src/client/client.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../harness/daemon-process.ts";

export type TheftOptions = {
  readonly folder: string;
  /** Duration of each phase. The last one takes longer if the thief is not shut out by then. */
  readonly phaseMs: number;
};

/** `partitioned`: two sides, and nobody was removed yet. `removed`: on one side. `healed`: all hear of it. */
export const phases = ["stolen", "partitioned", "removed", "healed"] as const;

export type Tick = {
  readonly phase: (typeof phases)[number];
  /** Since the phase began. */
  readonly atMs: number;
  /** Members that have what the thief wrote last. */
  readonly readBy: readonly string[];
  /** Members whose last write the thief has. */
  readonly readFrom: readonly string[];
};

const tickMs = 500;
/** A phase lasts until the thief reaches so many members, or until the deadline. */
const reach = { stolen: 4, partitioned: 2, removed: 2, healed: 0 };
const settledWithinMs = 30_000;
const names = ["ann", "ben", "cat", "dan"] as const;
/** The side with the owner, who removes the laptop. */
const ownersSide = 2;

export async function theft({ folder, phaseMs }: TheftOptions): Promise<Tick[]> {
  const daemons: DaemonProcess[] = [];
  let thief: ChildProcess | undefined;
  try {
    const start = async (name: string, words: readonly string[]): Promise<DaemonProcess> => {
      const faults = ["--name", name, "--enable-faults"];
      const daemon = await launchDaemon({
        dataDir: join(folder, name),
        words: [...faults, ...words],
      });
      daemons.push(daemon);
      return daemon;
    };
    const owner = await start(names[0], []);
    const ticket = await joining(owner);
    for (const name of names.slice(1)) await start(name, ticket);
    const laptop = await start("laptop", ticket);
    await until("all five see each other", async () => {
      const lists = await Promise.all(
        daemons.map(({ client }) => client.request("GET /v1/members")),
      );
      return lists.every(({ members }) => {
        return members.filter(({ status }) => status === "alive").length === daemons.length;
      });
    });
    const { peerId } = laptop.info;
    await laptop.kill();
    daemons.pop();
    const changed = await startThief(join(folder, "laptop"));
    thief = changed.child;
    const ticks: Tick[] = [];
    const run = async (phase: Tick["phase"]): Promise<void> => {
      for (const tick of await watch(daemons, changed.client, phase, phaseMs)) {
        ticks.push(tick);
      }
    };
    await run("stolen");
    await partition(daemons, peerId);
    await run("partitioned");
    await owner.client.request("POST /v1/members/remove", { json: { member: "laptop" } });
    await run("removed");
    for (const { client } of daemons) {
      await client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
    }
    await run("healed");
    return ticks;
  } finally {
    thief?.kill("SIGKILL");
    for (const daemon of daemons) await daemon.kill();
  }
}

async function startThief(dataDir: string): Promise<{ child: ChildProcess; client: Client }> {
  const program = join(import.meta.dirname, "stolen-laptop-thief.ts");
  const child = spawn(process.execPath, [program, dataDir], { stdio: ["pipe", "pipe", "inherit"] });
  for await (const socketPath of createInterface({ input: child.stdout })) {
    return { child, client: createClient(socketPath) };
  }
  throw new Error("the thief ended before it was ready");
}

/** The laptop is on the side without the owner. */
async function partition(daemons: readonly DaemonProcess[], laptop: string): Promise<void> {
  const ids = daemons.map(({ info }) => info.peerId);
  const sides = [ids.slice(0, ownersSide), [...ids.slice(ownersSide), laptop]];
  for (const { client, info } of daemons) {
    const blockedPeers = sides.find((side) => !side.includes(info.peerId)) ?? [];
    await client.request("PUT /v1/faults", { json: { blockedPeers } });
  }
}

async function watch(
  daemons: readonly DaemonProcess[],
  thief: Client,
  phase: Tick["phase"],
  phaseMs: number,
): Promise<Tick[]> {
  const ticks: Tick[] = [];
  const startedMs = performance.now();
  const isOver = (): boolean => {
    const passedMs = performance.now() - startedMs;
    const { readBy, readFrom } = ticks.at(-1) ?? {};
    const isSettled = readBy?.length === reach[phase] && readFrom?.length === reach[phase];
    return passedMs > phaseMs && (isSettled || passedMs > settledWithinMs);
  };
  while (!isOver()) {
    const atMs = Math.round(performance.now() - startedMs);
    const key = (name: string): string => `${name}/${phase}/${atMs}`;
    const put = (client: Client, name: string): Promise<unknown> =>
      client.request("POST /v1/counter/{ns}/{key}", {
        ns: "default",
        key: key(name),
        json: { by: 1 },
      });
    await Promise.all([
      put(thief, "laptop"),
      ...daemons.map(({ client }, index) => put(client, names[index]!)),
    ]);
    await sleep(tickMs);
    const [readBy, readFrom] = await Promise.all([
      namesWhere((index) => has(daemons[index]!.client, key("laptop"))),
      namesWhere((index) => has(thief, key(names[index]!))),
    ]);
    const tick = { phase, atMs, readBy, readFrom };
    ticks.push(tick);
  }
  return ticks;
}

async function namesWhere(holds: (index: number) => Promise<boolean>): Promise<string[]> {
  const results = await Promise.all(names.map((_, index) => holds(index)));
  return names.filter((_, index) => results[index]);
}

async function has(client: Client, key: string): Promise<boolean> {
  const { items } = await client.request("GET /v1/counter/{ns}", {
    ns: "default",
    query: { prefix: key },
  });
  return items.length > 0;
}
