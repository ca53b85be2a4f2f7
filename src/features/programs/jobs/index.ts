/**
 * Jobs: runs programs on other members whose owners accept them, and theirs on this machine. See
 * docs/internals/coordination.md, "Jobs".
 */
import { mkdir } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import { rulesText } from "../../../membership/access.ts";
import { lendingMentions } from "./succession.ts";
import { BackgroundTask } from "../../../core/background-task.ts";
import { onTick } from "../../../core/ticks.ts";
import { feature as council } from "../../data/council/index.ts";
import {
  type Examination,
  type Feature,
  type FeatureContext,
  type Gauge,
  type RunningFeature,
  apiOf,
} from "../../framework/feature.ts";
import { feature as files } from "../../files/shares/index.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { underWay } from "../../framework/reporting.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import { ContentUses } from "./content-uses.ts";
import { createProcessExecutor } from "./executors/process.ts";
import { createSlurmExecutor } from "./executors/slurm.ts";
import { type JobStorage, storageOf } from "./storage.ts";
import { Jobs } from "./submitter/jobs.ts";
import { RowWriter } from "./json-rows.ts";
import { Lenders } from "./lenders.ts";
import { Lending, type LendingSettings } from "./worker/lending.ts";
import { lendingRoutes } from "./worker/lending-routes.ts";
import { LocalWorker } from "./worker/local-worker.ts";
import { OwnerUse } from "./worker/owner-use.ts";
import { deliveredBy, evictionError } from "./submitter/results.ts";
import { jobRoutes } from "./submitter/routes.ts";
import { jobWipeRisks } from "./submitter/wipe-risks.ts";
import { WorkerLease } from "./worker/worker-lease.ts";
import { serveSubmitters } from "./worker/worker-server.ts";
import { Workplace } from "./worker/workplace.ts";
import { checkClaim } from "../../../host/data-dir/claim.ts";

type JobsApi = { storage(): JobStorage };

export const feature: Feature<JobsApi> = { name: "jobs", needs: [council, files], start };

async function start(context: FeatureContext): Promise<RunningFeature<JobsApi>> {
  const { clock, log, machine, paths } = context;
  const content = apiOf(context, files);
  const { cache } = content;
  const uses = new ContentUses(clock, content);
  const rows = new RowWriter(context);
  const lenders = new Lenders(context);
  const lending = new Lending(context);
  const started = Promise.withResolvers<void>();
  await lending.load(() => started.promise.then(applySettings));
  const makingFolder = new RetriedStart(context, {
    failure: "jobs have no folder",
    attempt: async () => {
      checkClaim(paths.jobs);
      await mkdir(paths.jobs, { recursive: true, mode: 0o700 });
    },
  });
  await makingFolder.run();
  let placed = placeSettings(lending.settings);
  const stopping = new AbortController();
  const placeOf = async (settings: LendingSettings | undefined): Promise<Workplace> => {
    const folder = settings?.folder ?? paths.jobs;
    checkClaim(folder);
    placed = placeSettings(settings);
    const programFolders = settings?.programs ?? [];
    const executor =
      settings?.executor === "slurm"
        ? createSlurmExecutor({ clock, log, programFolders, stopped: stopping.signal })
        : createProcessExecutor({ clock, folder, programFolders });
    return new Workplace({ clock, content, executor, folder, log });
  };
  const localWorker = new LocalWorker(
    {
      ...context,
      lending,
      rows,
      uses,
      lease: new WorkerLease(context),
      ownerUse: new OwnerUse(clock, machine),
    },
    await placeOf(lending.settings),
  );
  await localWorker.start();
  const jobs = new Jobs({ ...context, cache, content, lenders, localWorker, rows, uses });
  cache.explainEvictions((cid) => {
    const job = deliveredBy(jobs.list(), cid);
    return job && evictionError(job);
  });
  async function applySettings(): Promise<void> {
    const samePlace = isDeepStrictEqual(placed, placeSettings(lending.settings));
    if (!samePlace) await localWorker.moveTo(() => placeOf(lending.settings));
    await localWorker.tick();
    await lenders.publish(lending.settings !== undefined);
  }
  const change = async (settings: LendingSettings | undefined): Promise<void> => {
    if (settings === undefined) await lending.end();
    else await lending.change(settings);
    log.info("lending changed", { to: rulesText(lending.settings?.to ?? [], context.members) });
    await applySettings();
  };
  const stopServing = serveSubmitters(context, localWorker);
  jobs.start();
  content.whenStarted(() => uses.releaseOthers());
  started.resolve();
  const isBusy = (): boolean =>
    lending.settings !== undefined || lenders.includesSelf || localWorker.isBusy || jobs.isBusy;
  const stopTicking = tickWhileBusy(context, isBusy, async () => {
    await lenders.publish(lending.settings !== undefined);
    await localWorker.tick();
    jobs.tick();
  });
  return {
    api: {
      storage: () => storageOf(jobs.list(), localWorker, lending.settings?.folder ?? paths.jobs),
    },
    routes: [
      ...jobRoutes({ ...context, cache, content, jobs, lenders, localWorker, uses }),
      ...lendingRoutes(context, { change, lending, localWorker }),
    ],
    status: () => ({ unfinished: jobs.unfinished, lent: localWorker.running().length }),
    gauges: () => gaugesOf(jobs, localWorker),
    problems: () => problemsOf(lending, localWorker),
    examine: () => examine(context, lending, localWorker),
    mentions: (succession) => lendingMentions(lending.settings, succession),
    wipeRisks: () => jobWipeRisks(jobs.list()),
    backupFiles: ["lending.json"],
    drain: () => underWay(localWorker.drain(), "job"),
    stop: async () => {
      await Promise.all([lending.stopLoading(), makingFolder.stop()]);
      stopTicking();
      stopServing();
      jobs.stop();
      await localWorker.stop();
      stopping.abort();
      await rows.stop();
    },
  };
}

/** Jobs do not go on when these change. */
function placeSettings(settings: LendingSettings | undefined) {
  const { executor = "process", folder, programs = [] } = settings ?? {};
  return { executor, folder, programs };
}

/** Without work, a tick only removes old jobs. */
const quietTicks = 60;

/** Ticks every second while there is work, and once more to close its connections. */
function tickWhileBusy(
  context: FeatureContext,
  isBusy: () => boolean,
  tick: () => Promise<void>,
): () => void {
  let ticksToSkip = 0;
  const task = new BackgroundTask(context, { failure: "could not update the jobs", work: tick });
  return onTick(context.clock, () => {
    if (task.isBusy || (!isBusy() && ticksToSkip-- > 0)) return;
    ticksToSkip = isBusy() ? 0 : quietTicks;
    void task.run();
  });
}

function gaugesOf(jobs: Jobs, localWorker: LocalWorker): Gauge[] {
  return [
    {
      name: "coterie_jobs_unfinished",
      help: "Jobs of this node that have not ended.",
      value: jobs.unfinished,
    },
    {
      name: "coterie_jobs_lent",
      help: "Jobs that run on this machine now.",
      value: localWorker.running().length,
    },
  ];
}

const lendAgain = "accept jobs again with: coterie lend --to MEMBER";
const seeDetails = "coterie lend shows the details";

function problemsOf(lending: Lending, { problem }: LocalWorker): Problem[] {
  if (lending.problem !== undefined)
    return [warning("JOBS_UNAVAILABLE", lending.problem, lendAgain)];
  const { namedInVain, settings } = lending;
  if (namedInVain !== undefined) {
    const message = `${namedInVain} is untrusted, so it neither runs nor submits jobs, whatever this node lends`;
    const fix =
      "name only trusted members with: coterie lend --to MEMBER; or run: coterie lend --off";
    return [warning("UNTRUSTED_RULE", message, fix)];
  }
  // An owner who allows jobs without a sandbox knows that there is none.
  if (settings === undefined || problem === null || settings.unsandboxed.length > 0) return [];
  return [warning("JOBS_UNAVAILABLE", `jobs cannot run here: ${problem}`, seeDetails)];
}

async function examine(
  { members }: FeatureContext,
  { settings }: Lending,
  localWorker: LocalWorker,
): Promise<Examination> {
  if (settings === undefined) return { passed: "this node accepts no jobs" };
  await localWorker.examine(); // This updates the worker's problem.
  return { passed: `accepted from ${rulesText(settings.to, members) || "this node"}` };
}
