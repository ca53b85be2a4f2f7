/** The faults that a formed group is put through. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Figures, halvesOf, type SplitGroup } from "./split-group.ts";
import { type Cut, untilAllAlive, untilLogged } from "./statuses.ts";

export const toDetect = "seconds to detect";
export const toHeal = "seconds to heal";
export const falseFailures = "false failures";

/** The group's counts in each phase, per member. */
export type Work = { readonly split: Figures; readonly healing: Figures };
type Split = Cut & { readonly times: Figures; readonly work: Work };
type SplitOptions = { readonly rest?: () => Promise<unknown>; readonly apartMsMin?: number };

function mark({ events }: SplitGroup, what: string, time = Date.now()): number {
  events.push({ what, time });
  return time;
}

/**
 * Cuts the group and writes on every member. Restores the link when each lists the other half as failed.
 * The group has healed when each member has every write and lists all as alive.
 * Reading its metrics makes a daemon audit its neighbours, which `rest` keeps out of the times.
 */
export async function splitAndHeal(
  group: SplitGroup,
  { rest, apartMsMin = 0 }: SplitOptions = {},
): Promise<Split> {
  const { members, link } = group;
  const [left, right] = halvesOf(members);
  const before = await group.counts();
  await rest?.();
  const cutMs = mark(group, "cut");
  await link.cut();
  const untilWritten = await group.write();
  const leftMs = await untilLogged(left, right, "failed", cutMs);
  const rightMs = await untilLogged(right, left, "failed", cutMs);
  const detectedMs = mark(group, "detected", Math.max(leftMs, rightMs));
  const apart = await group.counts();
  await rest?.();
  await sleep(Math.max(0, cutMs + apartMsMin - Date.now()));
  const restoredMs = mark(group, "restored");
  await link.restore();
  await untilWritten();
  mark(group, "all have every write");
  const healedMs = mark(group, "healed", await untilAllAlive(members));
  const healed = await group.counts();
  const perMember = (from: Figures, to: Figures): Figures =>
    Object.fromEntries(
      Object.keys(to).map((name) => [name, (to[name]! - from[name]!) / members.length]),
    );
  return {
    cutMs,
    restoredMs,
    times: { [toDetect]: (detectedMs - cutMs) / 1_000, [toHeal]: (healedMs - restoredMs) / 1_000 },
    work: { split: perMember(before, apart), healing: perMember(apart, healed) },
  };
}

export async function interrupt(group: SplitGroup, durationMs: number): Promise<Cut> {
  const cutMs = mark(group, "outage began");
  await group.link.cut();
  await sleep(durationMs);
  const restoredMs = mark(group, "outage ended");
  await group.link.restore();
  return { cutMs, restoredMs };
}

/** Freezes one member for good. Resolves with the seconds until all others listed it as failed. */
export async function freezeOne(group: SplitGroup): Promise<number> {
  const frozen = halvesOf(group.members)[1][0]!;
  const others = group.members.filter((member) => member !== frozen);
  const frozenMs = mark(group, `froze ${frozen.id}`);
  process.kill(frozen.pid, "SIGSTOP");
  return ((await untilLogged(others, [frozen], "failed", frozenMs)) - frozenMs) / 1_000;
}
