/** The shares and the jobs, which keep their content in the same block store and under the same quota. */
import { createYielder } from "../../../core/concurrency.ts";
import { apiOf } from "../../framework/feature.ts";
import type { RetainedRoot } from "../../files/shares/blocks/block-store.ts";
import { feature as files } from "../../files/shares/index.ts";
import { pathWithin } from "../../files/folders/locate.ts";
import { feature as jobs } from "../../programs/jobs/index.ts";
import { jobLimits } from "../../programs/jobs/limits.ts";
import type { JobContent, JobStorage } from "../../programs/jobs/storage.ts";
import { advice } from "./advice.ts";
import { group, part, scaleToFit, sumOf } from "./parts.ts";
import type { Group, Part } from "./schema.ts";
import type { Survey } from "./survey.ts";

type Purpose = JobContent | "shared" | "pinned" | "replica" | "incomplete" | "earlier" | "cached";

export async function blockGroups(survey: Survey): Promise<Group[]> {
  const { meter, paths } = survey;
  const { blocks, hasDamage } = apiOf(survey, files);
  const storage = apiOf(survey, jobs).storage();
  const { bytesOf, largestPin } = await countRoots(survey, blocks?.roots() ?? [], storage);
  const ofShares = [
    part("own shares", bytesOf("shared"), advice.ownShares),
    part("replicas", bytesOf("replica"), advice.replicas),
    part("earlier versions", bytesOf("earlier"), advice.earlierVersions),
    part("pins", bytesOf("pinned"), advice.pins(largestPin)),
  ];
  const ofJobs = [
    part("undelivered results", bytesOf("result"), advice.jobResults),
    part("undelivered output", bytesOf("output"), advice.jobResults),
    part("inputs", bytesOf("input"), advice.jobInputs),
    part("results for other members", bytesOf("lent"), advice.lentResults),
  ];
  const incomplete = part("incomplete replicas", bytesOf("incomplete"), advice.incompleteReplicas);
  const cache = part("cache", bytesOf("cached"), advice.cache);
  const delivered = part("delivered results", bytesOf("delivered"), advice.cache);

  const diskBytes = await meter.measure(paths.blocks);
  const usage = blocks?.usage();
  const liveBytes = Math.min(usage?.liveBytes ?? 0, diskBytes);
  const needed = [...ofShares, ...ofJobs];
  const fit = scaleToFit(needed, liveBytes);
  // Only the full size of an incomplete replica is known, so it gets what the complete copies leave.
  const fetched = scaleToFit([incomplete], liveBytes - sumOf(needed.map(fit)))(incomplete);
  // Evicting a block that something else needs frees nothing, so the caches get only the rest.
  const fitCache = scaleToFit([cache, delivered], liveBytes - sumOf([...needed.map(fit), fetched]));
  const shareParts = [...ofShares.map(fit), fetched, fitCache(cache)];
  const jobParts = [...ofJobs.map(fit), fitCache(delivered)];
  const restBytes = diskBytes - sumOf([...shareParts, ...jobParts]);
  const rest = usage
    ? part(
        "garbage and overhead",
        restBytes,
        hasDamage?.() ? advice.garbageBesideDamage : advice.garbage,
      )
    : part("blocks", restBytes);
  const quotas = usage
    ? [
        {
          name: "quota for shares and jobs (files.quota)",
          usedBytes: usage.liveBytes,
          limitBytes: usage.quotaBytes,
        },
      ]
    : [];
  const [inputs, workplaces] = await lendingParts(survey, storage);
  const inputQuota = {
    name: "quota for the input cache",
    usedBytes: inputs.bytes,
    limitBytes: jobLimits.inputCacheBytesMax,
  };
  return [
    group("shares", null, [...shareParts, rest], quotas),
    group("jobs", null, [...jobParts, inputs, workplaces], [inputQuota]),
  ];
}

async function countRoots(survey: Survey, roots: Iterable<RetainedRoot>, storage: JobStorage) {
  const { clock, signal } = survey;
  const { isEarlierVersion } = apiOf(survey, files);
  const sums = new Map<Purpose, number>();
  const bytesOf = (purpose: Purpose): number => sums.get(purpose) ?? 0;
  let largestPin: RetainedRoot | undefined;
  const breathe = createYielder(clock);
  for (const root of roots) {
    const cid = root.cid.toString();
    const isEarlier = isEarlierVersion(cid) && !root.reasons.includes("pinned");
    const purpose = isEarlier ? "earlier" : purposeOf(root, storage.content.get(cid));
    sums.set(purpose, bytesOf(purpose) + root.bytes);
    if (purpose === "pinned" && root.bytes >= (largestPin?.bytes ?? 0)) largestPin = root;
    await breathe();
    signal.throwIfAborted();
  }
  return { bytesOf, largestPin: largestPin?.cid.toString() ?? "" };
}

/** Content that is kept for several reasons counts under the first. */
function purposeOf({ reasons, complete }: RetainedRoot, ofJob: JobContent | undefined): Purpose {
  if (reasons.includes("shared")) return "shared";
  if (reasons.includes("pinned")) return "pinned";
  if (reasons.includes("kept")) return complete ? "replica" : "incomplete";
  if (reasons.includes("used")) return ofJob ?? "input";
  return ofJob === "delivered" ? ofJob : "cached";
}

async function lendingParts({ meter, paths }: Survey, storage: JobStorage): Promise<[Part, Part]> {
  const place = pathWithin(paths.root, storage.inputs) === undefined ? "lending" : "data";
  return [
    part("input cache", await meter.measure(storage.inputs), advice.inputCache, place),
    part("work directories", await meter.measure(...storage.workplaces), advice.workplaces, place),
  ];
}
