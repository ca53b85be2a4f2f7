/** What a node tells a member about its health. The format is in docs/reference/formats/wire.md. */
import { Check } from "typebox/schema";
import { badFormat, decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import type { PeerId } from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import { platformName } from "../../../host/platform/os.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import type { Problem } from "../../framework/problem.ts";
import { freeBytesOf } from "./doctor.ts";
import { healthFacts } from "./health-facts.ts";
import { allProblems, verdictOf } from "./health.ts";
import { healthLimits } from "./limits.ts";
import { MemberReport } from "./schema.ts";
import { problemView } from "./status-problems.ts";

export const reportProtocol = { purpose: "/coterie/health/1.0.0" };

const fixElsewhere = "on that machine, run: coterie status";

/** Returns the function that stops it. */
export function serveReports(context: FeatureContext): () => void {
  const { clock } = context;
  const rates = new TokenBuckets(healthLimits.reportRate);
  return memberCalls(context, reportProtocol).serve(async (peer, _request, signal) => {
    const waitMs = rates.borrow(peer, clock.monotonicMs(), 1);
    if (waitMs > 0) await clock.sleep(waitMs, signal);
    return encodeUtf8(JSON.stringify(await reportFor(context, peer)));
  });
}

export async function reportFor(context: FeatureContext, peer: PeerId): Promise<MemberReport> {
  const { clock, net, node, paths } = context;
  const facts = healthFacts(context, await node.durability.refresh());
  const all = allProblems(facts).map((each) => (peer === net.self ? each : redact(each, peer)));
  const { healthy, summary } = verdictOf(facts, all);
  const { onlyHere } = facts.copies;
  const otherwise = onlyHere.length > 0 ? "unconfirmed" : "copied";
  return {
    healthy,
    summary: cut(summary),
    system: platformName,
    freeBytes: await freeBytesOf(paths.root).catch(() => null),
    uptimeMs: Math.round(clock.monotonicMs()),
    data: onlyHere.some(({ amount }) => amount.items > 0) ? "onlyThere" : otherwise,
    problems: all.slice(0, healthLimits.reportedProblemsMax).map((each) => ({
      ...problemView(each),
      code: cut(each.code),
      message: cut(each.message),
      fix: cut(each.fix),
    })),
  };
}

function redact(problem: Problem, peer: PeerId): Problem {
  const message = problem.messageFor?.(peer) ?? problem.code.toLowerCase().replaceAll("_", " ");
  return { ...problem, message, fix: fixElsewhere };
}

function cut(text: string): string {
  const max = healthLimits.reportedCharsMax;
  return text.length <= max ? text : `${text.slice(0, max - 1).toWellFormed()}…`;
}

/** Drops unknown fields, and the fixes: a member must not suggest commands to this user. Throws if it is invalid. */
export function decodeReport(bytes: Uint8Array): MemberReport {
  const report: unknown = JSON.parse(decodeUtf8(bytes));
  if (!Check(MemberReport, report)) return badFormat("the report is invalid");
  const { healthy, summary, system, freeBytes, uptimeMs, data } = report;
  const problems = report.problems.map((each) => ({ ...problemView(each), fix: fixElsewhere }));
  return { healthy, summary, system, freeBytes, uptimeMs, data, problems };
}
