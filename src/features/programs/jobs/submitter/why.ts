/** Explains for each member why a job does not run there. */
import type { FeatureContext } from "../../../framework/feature.ts";
import { isLive, type Job } from "./job.ts";
import type { Jobs, JobsDeps } from "./jobs.ts";
import type { WhyView } from "./routes.ts";

export type WhyDeps = Pick<FeatureContext, "clock" | "members"> &
  Pick<JobsDeps, "lenders"> & { readonly jobs: Pick<Jobs, "isWanted" | "obstacle"> };

/** The members that accept jobs come first. */
export function whyNotRunning({ clock, jobs, lenders, members }: WhyDeps, job: Job): WhyView {
  const lending = new Set(lenders.list());
  const workers = new Set(job.attempts.filter(isLive).map(({ peerId }) => peerId));
  const reasonOf = (peer: string, status: string): string => {
    const attempt = job.attempts.findLast(({ peerId }) => peerId === peer);
    if (job.endedAt !== null) {
      if (attempt === undefined) return "was not needed";
      return attempt.problem ?? attempt.state;
    }
    if (attempt !== undefined && isLive(attempt)) return jobs.obstacle(job, peer) ?? attempt.state;
    if (status !== "alive") return `is ${status}`;
    if (!lending.has(peer)) return acceptsNoJobs;
    return jobs.obstacle(job, peer) ?? (workers.size === 0 ? "gets it next" : "could run it");
  };
  const isDelaying = (peer: string): boolean => {
    if (job.endedAt !== null) return false;
    if (workers.size === 0)
      return jobs.isWanted(job, peer) && (job.on !== "any" || lending.has(peer));
    return workers.has(peer) && jobs.obstacle(job, peer) !== undefined;
  };
  const reasons = members.list(clock.wallMs()).map(({ name, peer, status }) => ({
    peerId: peer,
    name: name || null,
    reason: reasonOf(peer, status),
    isDelaying: isDelaying(peer),
  }));
  const isRelevant = ({ peerId }: { readonly peerId: string }): boolean =>
    lending.has(peerId) || job.attempts.some((attempt) => attempt.peerId === peerId);
  const others = reasons.filter((one) => !isRelevant(one));
  return { state: job.state, members: [...reasons.filter(isRelevant), ...others] };
}

export const acceptsNoJobs = "accepts no jobs";
