/** Groups of 10 to 30 nodes: how fast they form, how fast a write spreads, and what they use while idle. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../../src/client/client.ts";
import { median } from "../../../src/core/percentile.ts";
import { controlSocketPath } from "../../../src/host/data-dir/data-dir.ts";
import { root } from "../../../harness/daemon-process.ts";
import { untilListed } from "../../support/daemon-group.ts";
import { requireThat } from "../../support/measurement.ts";
import { usedCpuSeconds } from "../../support/process-usage.ts";
import { mean } from "../../support/statistics.ts";
import { timed } from "../../support/runs.ts";
import {
  besideRelease,
  type Comparison,
  type Measure,
  startProgram,
  startTestnet,
} from "../../support/comparison.ts";
import { countKeys, type Seen, putTo, value } from "../../support/http.ts";
import { randomKey, watchOn } from "./writes.ts";

const firstPort = 25_000;

/** 100 writes with pauses, once the meshes have formed. */
export async function spreadMs(
  write: (key: string) => unknown,
  watchers: readonly Seen[],
): Promise<number[]> {
  await sleep(3_000);
  const taken: number[] = [];
  for (let count = 1; count <= 100; count++) {
    taken.push(
      await timed(() => Promise.all([write(randomKey()), ...watchers.map((seen) => seen(count))])),
    );
    await sleep(50);
  }
  return [median(taken)];
}

export function spreadInTestnet(build: string): Measure {
  return async (folder, stack) => {
    const nodes = await startTestnet(folder, stack, 10, build);
    const sockets = nodes.map(({ dataDir }) => controlSocketPath(dataDir));
    return spreadMs((key) => putTo(sockets[0]!, key), await Promise.all(sockets.map(watchOn)));
  };
}

export const spread: Comparison = {
  name: "spread",
  peer: "gossipsub",
  rows: [{ what: "One write to all of 10 nodes", unit: "ms" }],
  ours: spreadInTestnet(root),
  async theirs(_folder, stack) {
    const ports: string[] = [];
    const nodes: ReturnType<typeof startProgram>[] = [];
    while (nodes.length < 10) {
      ports.unshift(`${firstPort + nodes.length}`);
      const words = [join(import.meta.dirname, "gossipsub-peer.ts"), ...ports];
      nodes.push(startProgram(stack, process.execPath, words, ["pipe", "pipe", "inherit"]));
      await once(nodes.at(-1)!.stdout!, "data", { signal: AbortSignal.timeout(30_000) });
    }
    return spreadMs(
      (key) => nodes[0]!.stdin!.write(`"key":${key}${value}\n`),
      nodes.map(({ stdout }) => countKeys(stdout!)),
    );
  },
};

/** Per minute, over 30 seconds after a pause. */
export async function idleCpuSeconds(pids: readonly number[], pauseMs = 10_000): Promise<number[]> {
  const used = (): number => mean(pids.map((pid) => usedCpuSeconds(pid)));
  await sleep(pauseMs);
  const before = used();
  await sleep(30_000);
  return [2 * (used() - before)];
}

/** Until then, V8 shrinks its heap and surplus connections close. */
export const settleMs = 60_000;

export function idleInTestnet(build: string): Measure {
  return async (folder, stack) => {
    const pids = (await startTestnet(folder, stack, 20, build)).map(({ pid }) => pid);
    return idleCpuSeconds(pids, settleMs);
  };
}

const serfAddress = (index: number): string => `127.0.0.1:${firstPort + index}`;

export const idle: Comparison = {
  name: "idle",
  peer: "Serf",
  needs: ["serf", "serf"],
  rows: [{ what: "Idle CPU per minute, in a settled group of 20", unit: "s" }],
  ours: idleInTestnet(root),
  async theirs(_folder, stack) {
    const pids = Array.from({ length: 20 }, (_, index) => {
      const own = [
        `-node=n${index}`,
        `-bind=${serfAddress(index)}`,
        `-rpc-addr=${serfAddress(100 + index)}`,
      ];
      return startProgram(stack, "serf", [
        "agent",
        ...own,
        `-retry-join=${serfAddress(0)}`,
        "-retry-interval=1s",
      ]).pid!;
    });
    const figures = await idleCpuSeconds(pids, settleMs);
    const members = execFileSync("serf", ["members", `-rpc-addr=${serfAddress(100)}`], {
      encoding: "utf8",
    });
    requireThat(members.match(/alive/g)?.length === 20, "the agents are one group");
    return figures;
  },
};

export const testnet = besideRelease(
  "testnet",
  [
    {
      what: "`testnet up -n 30`, until each node lists all as alive",
      unit: "s",
    },
  ],
  (build) => async (folder, stack) => {
    const ms = await timed(async () => {
      const nodes = await startTestnet(folder, stack, 30, build);
      const clients = nodes.map(({ dataDir }) => ({
        client: createClient(controlSocketPath(dataDir)),
      }));
      await untilListed(clients, "alive", nodes.length);
    });
    return [ms / 1_000];
  },
);
