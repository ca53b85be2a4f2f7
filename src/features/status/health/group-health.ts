/** Asks members how they are, and judges the group. */
import { plural } from "../../../cli/format.ts";
import { memberNames } from "../../../cli/member-names.ts";
import { raceSignal, withDeadline } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { MemberCalls } from "../../../core/ports.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import type { MemberView } from "../../../membership/members.ts";
import { dialTimeMs } from "../../../membership/dial-time.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { namesText } from "../../safety/sync/text.ts";
import { healthLimits } from "./limits.ts";
import { conditionOf, type MemberCondition, needsAttention } from "./member-condition.ts";
import { decodeReport, reportFor } from "./member-report.ts";
import type { GroupHealth, GroupQuery, MemberHealth } from "./schema.ts";

type Answer = Pick<MemberHealth, "contact" | "report">;

export async function groupHealth(
  context: FeatureContext,
  calls: Pick<MemberCalls, "call">,
  { member: wanted, timeoutMs }: GroupQuery,
  given: AbortSignal,
): Promise<GroupHealth> {
  const { clock, log, members } = context;
  const only = wanted === undefined ? undefined : members.find(wanted);
  // those that are likely to answer get the first turns
  const asked = members
    .list(clock.wallMs())
    .filter(({ peer }) => only === undefined || peer === only)
    .toSorted((a, b) => Number(b.connected) - Number(a.connected));
  const turns = new Semaphore(healthLimits.askedAtOnceMax);
  const ask = async (member: MemberView, signal: AbortSignal): Promise<Answer> => {
    const { peer } = member;
    if (member.self) return { contact: "online", report: await reportFor(context, peer) };
    if (members.isDown(peer) && !member.connected) return { contact: "offline", report: null };
    try {
      const answer = turns.run(() => calls.call(peer, new Uint8Array(0), signal), signal);
      return { contact: "online", report: decodeReport(await raceSignal(answer, signal)) };
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      log.debug("a member did not report its health", { peer, code, reason });
      if (members.isDown(peer)) return { contact: "offline", report: null }; // it was just leaving
      return { contact: "silent", report: null };
    }
  };
  const others = asked.flatMap(({ peer, self }) => (self ? [] : peer));
  const withinMs = timeoutMs ?? healthLimits.askMs + dialTimeMs(members, others);
  const all = await withDeadline(clock, withinMs, given, (signal) =>
    Promise.all(
      asked.map(async (member) => {
        const answer = await ask(member, signal);
        return viewOf(members.get(member.peer, clock.wallMs()) ?? member, answer);
      }),
    ),
  );
  return { ...judgeGroup(all), members: all };
}

function viewOf(member: MemberView, answer: Answer): MemberHealth {
  const { peer, name, self, status, version, lastHeardAt = null } = member;
  return { peerId: peer, name, self, status, version: version || null, lastHeardAt, ...answer };
}

const predicates: Readonly<Record<MemberCondition, readonly [one: string, many: string]>> = {
  unhealthy: ["is unhealthy", "are unhealthy"],
  failed: ["has failed", "have failed"],
  silent: ["does not answer", "do not answer"],
  offline: ["is offline", "are offline"],
  healthy: ["is healthy", "are healthy"],
};

/** A sleeping laptop or a rolling upgrade leaves a group healthy, but at least one of those asked must have answered. */
export function judgeGroup(
  members: readonly MemberHealth[],
): Pick<GroupHealth, "healthy" | "summary"> {
  const groups = Map.groupBy<string, MemberHealth>(members, conditionOf);
  const [well, total] = [groups.get("healthy")?.length ?? 0, members.length];
  const nameOf = memberNames(members, Infinity);
  const clauses = Object.entries(predicates).flatMap(([condition, [one, many]]) => {
    const names = groups.get(condition)?.map(({ peerId }) => nameOf(peerId));
    if (names === undefined || (condition === "healthy" && total > 1)) return [];
    return `${namesText(names.toSorted())} ${names.length === 1 ? one : many}`;
  });
  if (total !== 1) {
    const everyone = total === 2 ? "Both members" : `All ${total} members`;
    const who = well === total && well > 0 ? everyone : `${well} of ${plural(total, "member")}`;
    clauses.unshift(`${who} ${well === 1 ? "is" : "are"} healthy`);
  }
  const healthy = well > 0 && !members.some(needsAttention);
  return { healthy, summary: `${clauses.join("; ")}.` };
}
