/** What the partitions that our jobs go to can run, according to `sinfo`. */
import { runSlurmCommand } from "./slurm-queue.ts";

type ClusterNode = { readonly cpus: number; readonly memoryBytes: number };

/** Slurm's time limit is this much longer than the job's, so that the batch script ends the job first. */
const spareMinutes = 1;
const shorterAdvice = "use a shorter --timeout";

export function minutesToRequest(timeoutMs: number): number {
  return Math.ceil(timeoutMs / 60_000) + spareMinutes;
}

export async function findNodes(): Promise<ClusterNode[]> {
  return usableNodes(await listNodes(), process.env["SBATCH_PARTITION"]);
}

export function usableNodes(lines: string, chosen: string | undefined): ClusterNode[] {
  const nodes = usedRows(lines, chosen).map(
    ([name, cpus, mebibytes]) =>
      [name, { cpus: Number(cpus), memoryBytes: Number(mebibytes) * 2 ** 20 }] as const,
  );
  return [...new Map(nodes).values()];
}

/** Says which `--timeout` would fit. Undefined unless Slurm's refusal is about the job's time limit. */
export async function timeoutAdvice(
  refusal: string,
  timeoutMs: number,
): Promise<string | undefined> {
  // `sinfo` does not show the limits of an account or a QOS.
  if (refusal.includes("MaxWallDurationPerJob")) return shorterAdvice;
  // With EnforcePartLimits, `sbatch` refuses the job instead of queueing it.
  const namesTime = /PartitionTimeLimit|time limit is invalid/.test(refusal);
  // Slurm may give this reason for any limit of a partition.
  if (!namesTime && !refusal.includes("PartitionConfig")) return undefined;
  const lines = await listNodes().catch(() => ""); // The refusal matters more than this failure.
  const rows = usedRows(lines, process.env["SBATCH_PARTITION"]);
  const exceeded = rows
    .map(([, , , , limit = ""]) => parseMinutes(limit))
    .filter((minutes) => minutes < minutesToRequest(timeoutMs));
  if (exceeded.length === 0) return namesTime ? shorterAdvice : undefined;
  // A cluster may require that a job fits every partition that it names.
  const fitting = Math.min(...new Set(exceeded)) - spareMinutes;
  if (fitting <= 0) return "the partition's time limit is too short for any job";
  return `use --timeout ${fitting}m or less`;
}

function listNodes(): Promise<string> {
  const states = "--states=idle,mixed,allocated";
  const words = ["--Node", "--noheader", "--responding", states, "--format=%N|%c|%m|%P|%l"];
  return runSlurmCommand("sinfo", words);
}

/** `sinfo` has a line for each node and partition. Jobs go to the chosen partitions, or else to the one that is marked with a star. */
function usedRows(lines: string, chosen: string | undefined): string[][] {
  const rows = lines
    .split("\n")
    .filter(Boolean)
    .map((line) => line.split("|"));
  const isUsed = ([, , , partition = ""]: readonly string[]): boolean =>
    chosen ? chosen.split(",").includes(partition.replace(/\*$/, "")) : partition.endsWith("*");
  // Without a default, a plugin of the cluster chooses the partition.
  return chosen || rows.some(isUsed) ? rows.filter(isUsed) : rows;
}

/** A limit is `[[DAYS-]HOURS:]MINUTES:SECONDS`, or a word such as `infinite`. */
function parseMinutes(limit: string): number {
  const [, minutes = Infinity, hours = 0, days = 0] = limit.split(/[-:]/).map(Number).toReversed();
  return (days * 24 + hours) * 60 + minutes;
}
