/** Reports on the public DHT, which is in `net/public-dht`. A node that has it off reports nothing. */
import { type DhtCause, DhtError } from "../../../net/public-dht/causes.ts";
import type { PublicDhtReport } from "../../../net/types.ts";
import type { Feature, FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import { type Problem, warning, type WarningCode } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import { mayKnowNobodyOnline } from "./acquaintance.ts";
import { featureName, type PublicDhtSection } from "./section.ts";

const codes: Readonly<Record<DhtCause, WarningCode>> = {
  missing: "PUBLIC_DHT_UNAVAILABLE",
  unsupported: "PUBLIC_DHT_UNAVAILABLE",
  crashed: "PUBLIC_DHT_UNAVAILABLE",
  metered: "PUBLIC_DHT_PAUSED",
  unreachable: "PUBLIC_DHT_UNREACHABLE",
  absent: "PUBLIC_DHT_MEMBER_ABSENT",
  unacquainted: "PUBLIC_DHT_MEMBER_ABSENT",
  punchFailed: "PUBLIC_DHT_PUNCH_FAILED",
  sameAddress: "PUBLIC_DHT_PUNCH_FAILED",
  symmetric: "PUBLIC_DHT_SYMMETRIC_NATS",
};

export const feature: Feature = {
  name: featureName,
  start: (context) => {
    const report = context.net.publicDht;
    if (report === undefined) return {};
    return {
      status: () => sectionOf(context, report()),
      problems: () => problemsOf(context, report()),
      examine: () =>
        report().state === "starting"
          ? { skipped: "still connecting" }
          : { passed: "the public DHT answers" },
    };
  },
};

function sectionOf({ admission }: FeatureContext, report: PublicDhtReport): PublicDhtSection {
  const { state, failures, pid = null } = report;
  if (state instanceof DhtError) return { state: state.kind, pid, mayConnect: false };
  const isFutile = failures
    .values()
    .some(({ error }) => error instanceof DhtError && error.kind === "symmetric");
  return { state, pid, mayConnect: !isFutile && admission.refusal === undefined };
}

function problemsOf(context: FeatureContext, { state, failures }: PublicDhtReport): Problem[] {
  if (state instanceof DhtError) return [problemOf(state, state.message)];
  const members = context.members.list(context.clock.wallMs());
  const failed = members.flatMap((member) => {
    const { error, ageMs = 0 } = failures.get(member.peer) ?? {};
    if (member.connected || !(error instanceof DhtError)) return [];
    const failure = { name: memberName(context, member.peer), error, ageMs };
    if (error.kind !== "absent") return failure;
    if (mayKnowNobodyOnline(context, member, members))
      return { ...failure, error: new DhtError("unacquainted") };
    // A member that has said goodbye, or that others reach, need not be on the DHT.
    return member.status === "failed" ? failure : [];
  });
  return Array.from(Map.groupBy(failed, ({ error }) => error.kind).values(), (group) => {
    const { error } = group[0]!;
    const minutes = Math.floor(Math.max(...group.map(({ ageMs }) => ageMs)) / 60_000);
    const age = minutes > 0 ? ` (tried ${minutes} min ago; coterie ping tries again)` : "";
    return problemOf(error, `${namesText(group.map(({ name }) => name))}: ${error.message}${age}`);
  });
}

function problemOf({ kind, hint = "" }: DhtError, message: string): Problem {
  return warning(codes[kind], message, hint);
}
