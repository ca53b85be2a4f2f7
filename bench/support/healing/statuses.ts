/** Reads from their logs how members list one another. That costs them nothing, and no time depends on polling. */
import { waitUntil } from "../../../src/host/wait.ts";
import { requireThat } from "../measurement.ts";
import { halvesOf, type Member } from "./split-group.ts";

type Members = readonly Member[];

/** Returns the first time from `sinceMs` on at which the observer listed all peers with the status. */
function firstListedMs(
  observer: Member,
  peers: Members,
  wanted: string,
  sinceMs: number,
): number | undefined {
  const ids = new Set(peers.filter((peer) => peer !== observer).map(({ id }) => id));
  const missing = new Set(ids);
  let atMs = sinceMs;
  for (const { time, peer, status } of observer.changes()) {
    if (time > sinceMs && missing.size === 0) break;
    atMs = Math.max(atMs, time);
    if (status === wanted) missing.delete(peer);
    else if (ids.has(peer)) missing.add(peer);
  }
  return missing.size === 0 ? atMs : undefined;
}

/** Resolves with the time at which the last observer came to list all peers with the status. */
export async function untilLogged(
  observers: Members,
  peers: Members,
  status: "alive" | "failed",
  sinceMs: number,
): Promise<number> {
  const times: number[] = [];
  for (const observer of observers) {
    const listedMs = (): number | undefined => firstListedMs(observer, peers, status, sinceMs);
    requireThat(
      await waitUntil(() => listedMs() !== undefined, { timeoutMs: 900_000, everyMs: 500 }),
      `${observer.id} lists ${peers.length} as ${status}`,
    );
    times.push(listedMs()!);
  }
  return Math.max(...times);
}

export const untilAllAlive = (members: Members): Promise<number> =>
  untilLogged(members, members, "alive", Date.now());

export type Cut = { readonly cutMs: number; readonly restoredMs: number };

/** `returned` counts those of the other half that the accuser had seen alive since the link was restored. */
type Accusations = { own: number; other: number; returned: number };

/** Counts how often members have given the status to their own half and to the other half since the cut. */
export function countAccusations(
  members: Members,
  counted: "suspect" | "failed",
  { cutMs, restoredMs }: Cut,
): Accusations {
  const counts = { own: 0, other: 0, returned: 0 };
  for (const half of halvesOf(members)) {
    const own = new Set(half.map(({ id }) => id));
    for (const member of half) {
      const returned = new Set<string>();
      for (const { time, peer, status } of member.changes()) {
        if (status === "alive" && time >= restoredMs && !own.has(peer)) returned.add(peer);
        if (status !== counted || time < cutMs) continue;
        counts[own.has(peer) ? "own" : "other"]++;
        if (returned.has(peer)) counts.returned++;
      }
    }
  }
  return counts;
}

export function countFalse(members: Members, status: "suspect" | "failed", cut: Cut): number {
  const { own, returned } = countAccusations(members, status, cut);
  return own + returned;
}
