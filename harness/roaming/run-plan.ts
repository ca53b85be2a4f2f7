/** Runs a plan on real daemons, and verifies the group after each step. */
import { setTimeout as delay } from "node:timers/promises";
import { plural } from "../../src/cli/format.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { slowestOf, trafficName } from "../../testnet/judge/traffic/traffic-check.ts";
import type { Plan } from "./plan.ts";
import { outageMs, RoamingNet, type RoamingOptions } from "./roaming-net.ts";
import { stepText } from "./steps.ts";
import { type Verification, verify } from "./verify.ts";
import { worldLines } from "./world.ts";

export type RunOptions = RoamingOptions & {
  readonly timeoutMs: number;
  readonly print: (line: string) => void;
  /** Waits this long after each step and checks again, so that timeouts and back-offs take effect. */
  readonly holdMs?: number | undefined;
  /** Keeps the logs of a run that passes, too. */
  readonly keepsLogs?: boolean;
};

export type PlanResult = {
  /** The time of the check itself, before any step. */
  undisturbedMs: number | undefined;
  /** The time until all traffic was back, for each passed step that required a pair. */
  readonly recoveriesMs: number[];
  failure: string | undefined;
};

/** Stops at the first check that fails, and then keeps the logs. */
export async function runPlan({ world, steps }: Plan, options: RunOptions): Promise<PlanResult> {
  const { timeoutMs, print } = options;
  const result: PlanResult = { undisturbedMs: undefined, recoveriesMs: [], failure: undefined };
  const net = await RoamingNet.create(world, options);
  const check = async (label: string): Promise<number | undefined> => {
    const clock = new Date().toISOString().slice(11, 21);
    const found = await verify(net, timeoutMs);
    print(`${clock} ${label.padEnd(22)} ${outcomeText(net, found)}`);
    if (found.failures.length > 0)
      throw new Error([`after ${label}:`, ...found.failures].join("\n"));
    return slowestOf(found.traffic)?.tookMs;
  };
  try {
    for (const line of worldLines(world)) print(line);
    await net.start();
    await check("set-up");
    result.undisturbedMs = await check("no change");
    for (const step of steps) {
      await net.take(step);
      const tookMs = await check(stepText(world, step));
      // With no pair to check, the fault would be over before a daemon could notice it.
      if (tookMs === undefined) await delay(outageMs);
      else result.recoveriesMs.push(tookMs);
      if (options.holdMs === undefined) continue;
      await delay(options.holdMs);
      await check("no change");
    }
    if (result.recoveriesMs.length === 0) throw new Error("no step required a pair to work");
  } catch (error) {
    result.failure = toCoterieError(error).message;
    for (const line of [...result.failure.split("\n"), ...(await stateLines(net))]) print(line);
  }
  const keepsLogs = options.keepsLogs === true || result.failure !== undefined;
  await net.stop(keepsLogs ? "keep" : "remove");
  if (keepsLogs) print(`debug logs: ${net.dir}/node-*/daemon.log`);
  return result;
}

function outcomeText(net: RoamingNet, { traffic, settledMs, failures }: Verification): string {
  if (failures.length > 0) return "FAILED";
  const slowest = slowestOf(traffic);
  if (slowest === undefined) return "no pair is required";
  const pairs = plural(net.expected.working.length, "pair");
  return `${seconds(slowest.tookMs)}, slowest ${trafficName(slowest)}; ${pairs}; settled after ${seconds(settledMs)}`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

/** The topology as it is now, and the peers of each running member. */
export async function stateLines(net: RoamingNet): Promise<string[]> {
  const lines = net.live().map(async ({ node, client }) => {
    try {
      const { peers } = await client.request("GET /v1/peers", { timeoutMs: 5_000 });
      const texts = peers.map(
        ({ name, path, direction, relay, address }) =>
          `${name} ${path} ${direction} ${relay === null ? address.split("/p2p/")[0] : `via ${relay.name}`}`,
      );
      return `peers of ${node.name}: ${texts.join("; ") || "none"}`;
    } catch (error) {
      return `peers of ${node.name}: ${toCoterieError(error).message}`;
    }
  });
  return [...worldLines(net.world), ...(await Promise.all(lines))];
}
