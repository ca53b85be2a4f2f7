/** Makes jobs of what a user asks for, and stores their inputs. */
import { stat } from "node:fs/promises";
import { basename, isAbsolute } from "node:path";
import { type Static, Type } from "typebox";
import { encodeJsonLine } from "../../../../api/json-lines.ts";
import { CoterieError, quotePath, toCoterieError } from "../../../../core/errors.ts";
import { parseByteSize } from "../../../../core/units.ts";
import {
  allowRuleText,
  resolveAllowRule,
  untrustedRuleError,
} from "../../../../membership/access.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { Content } from "../../../files/content-store.ts";
import { addLeftOut, type LeftOutPaths } from "../../../files/shares/left-out.ts";
import { includeIgnored } from "../../../files/shares/schemas.ts";
import { type Job, QueueTimeout, Retries } from "./job.ts";
import type { JobsDeps } from "./jobs.ts";
import { jobLimits } from "../limits.ts";
import { Command, FileName, Id, type JobSpec, Limits } from "../protocol.ts";

const Path = Type.String({
  maxLength: 4_096,
  description: "absolute path on the host of the daemon",
});
const name = Type.Optional({ ...FileName, description: "in the working directory of the job" });

export const JobRequest = Type.Object(
  {
    command: Command,
    inputs: Type.Optional(
      Type.Array(
        Type.Union([
          Type.Object({ path: Path, name }, { additionalProperties: false }),
          Type.Object(
            { share: Type.String({ description: "name or CID" }), name },
            { additionalProperties: false },
          ),
        ]),
        { maxItems: jobLimits.inputsMax },
      ),
    ),
    name: Type.Optional(Type.String({ maxLength: 1_024, description: "shown to the user" })),
    on: Type.Optional(
      Type.String({ description: "any, tag:KEY, tag:KEY=VALUE, a name or a peer id (any)" }),
    ),
    cpus: Type.Optional(Limits.cpus),
    memoryBytes: Type.Optional(Limits.memoryBytes),
    timeoutMs: Type.Optional(Limits.timeoutMs),
    queueTimeoutMs: Type.Optional(QueueTimeout),
    retries: Type.Optional(Retries),
  },
  { title: "JobRequest", additionalProperties: false },
);
export type JobRequest = Static<typeof JobRequest>;

export const SubmitRequest = Type.Object(
  {
    jobs: Type.Array(JobRequest, { minItems: 1, maxItems: jobLimits.submittedMax }),
    group: Type.Optional({ ...Id, description: "that of earlier jobs, to follow them together" }),
    links: Type.Optional(
      Type.Enum(["refuse", "skip", "follow"], {
        description: "what to do with symbolic links that lead out of an input directory (refuse)",
      }),
    ),
    includeIgnored,
  },
  { title: "SubmitRequest", additionalProperties: false },
);
export type SubmitRequest = Static<typeof SubmitRequest>;

type SubmitDeps = Pick<JobsDeps, "clock" | "config" | "content" | "members" | "random" | "uses"> & {
  add(jobs: readonly Job[]): Promise<void>;
};
type Input = NonNullable<JobRequest["inputs"]>[number];

/**
 * Yields the jobs once they are on the disk. Inputs that several jobs have in common are stored once, and what is left out of them is
 * reported once. A job of a batch whose own file cannot be stored has failed from the start, and the others run.
 */
export async function* submitJobs(
  deps: SubmitDeps,
  { group = deps.random.bytes(16).toHex(), jobs, links = "refuse", ...choices }: SubmitRequest,
  signal: AbortSignal,
): AsyncGenerator<Job & LeftOutPaths, void> {
  let leftOut: LeftOutPaths = {};
  const stored = new Map<string, Promise<Content>>();
  const targets = jobs.map(({ on = "any" }) => targetOf(on, deps));
  const ownPaths = ownPathsOf(jobs);
  const store = async (path: string): Promise<Content> => {
    if (!isAbsolute(path) || path.includes("\0")) {
      throw new CoterieError("BAD_REQUEST", `${quotePath(path)} is not an absolute path`);
    }
    const content = await deps.content.add(path, signal, {
      links,
      includeIgnored: choices.includeIgnored,
      keepsMetadata: true,
      onLeftOut: (each) => addLeftOut(leftOut, each, "private"),
      onIgnored: (each) => addLeftOut(leftOut, each, "ignored"),
    });
    deps.uses.add([content]);
    return content;
  };
  const contentOf = (path: string): Promise<Content> => {
    return stored.getOrInsertComputed(path, () => store(path));
  };
  const inputOf = async (input: Input) => {
    const content =
      "share" in input ? deps.content.resolve(input.share) : await contentOf(input.path);
    return { name: nameOf(input), ...content };
  };
  /** A file that was too large may have taken the room of those beside it, so each gets a second try, alone. */
  const problemOf = async (path: string): Promise<string | undefined> => {
    try {
      await contentOf(path).catch(() => {
        stored.delete(path);
        return contentOf(path);
      });
      return undefined;
    } catch (thrown) {
      const error = toCoterieError(thrown);
      if (!ownPaths.has(path) || !(await isFaultOfFile(error, path, deps))) throw error;
      return error.message;
    }
  };
  const jobFor = async (request: JobRequest, on: string): Promise<Job> => {
    const { inputs = [] } = request;
    const isInBatch = jobs.length > 1 || request.name !== undefined;
    let problem = new Set(inputs.map(nameOf)).size < inputs.length ? sameNames : undefined;
    if (problem !== undefined && !isInBatch) throw new CoterieError("BAD_REQUEST", problem);
    if (isInBatch) for (const path of pathsOf(request)) problem ??= await problemOf(path);
    const ready = problem === undefined ? await Promise.all(inputs.map(inputOf)) : [];
    const job = jobOf(request, { group, inputs: ready, on }, deps);
    return problem === undefined
      ? job
      : { ...job, state: "failed", endedAt: job.submittedAt, problem };
  };
  try {
    for (let at = 0; at < jobs.length; at += jobLimits.storedAtOnce) {
      const requests = jobs.slice(at, at + jobLimits.storedAtOnce);
      await Promise.allSettled(requests.flatMap(pathsOf).map(contentOf));
      const made: Job[] = [];
      for (const [index, request] of requests.entries())
        made.push(await jobFor(request, targets[at + index]!));
      signal.throwIfAborted();
      await deps.add(made);
      for (const job of made) {
        yield { ...job, ...leftOut };
        leftOut = {};
      }
    }
  } finally {
    // the jobs have their own uses by now; what only a refused job needed is released
    for (const content of stored.values()) {
      content.then(
        (one) => deps.uses.remove([one]),
        () => undefined, // it was not stored
      );
    }
  }
}

const sameNames = "two inputs of a job have the same name";

function pathsOf({ inputs = [] }: JobRequest): string[] {
  return inputs.flatMap((input) => ("path" in input ? input.path : []));
}

/** Returns the paths that only one of the jobs needs. */
function ownPathsOf(jobs: readonly JobRequest[]): Set<string> {
  const uses = Map.groupBy(jobs.flatMap(pathsOf), (path) => path);
  return new Set([...uses].flatMap(([path, { length }]) => (length === 1 ? path : [])));
}

/** A small file that finds no room shows that the node is full. Then no result would fit either. */
async function isFaultOfFile(
  { code }: CoterieError,
  path: string,
  { config }: Pick<SubmitDeps, "config">,
): Promise<boolean> {
  if (code !== "FILES_QUOTA") return code === "BAD_FILE" || code === "FILE_CHANGED";
  const found = await stat(path).catch(() => undefined);
  return (found?.size ?? 0) > (parseByteSize(config().files.quota) ?? 0) / 2;
}

function targetOf(on: string, { members }: Pick<FeatureContext, "members">): string {
  if (on === "all") {
    throw new CoterieError("BAD_REQUEST", "a job runs on one member, not on all", {
      hint: "use --on any, or submit one job for each member with --on NAME",
    });
  }
  if (on === "any") return on;
  const rule = resolveAllowRule(on, { members });
  if (rule.kind === "member" && members.isUntrusted(rule.peer))
    throw untrustedRuleError(on, "run jobs");
  return allowRuleText(rule);
}

function nameOf(input: Input): string {
  return input.name ?? (basename("share" in input ? input.share : input.path) || "input");
}

function jobOf(
  request: JobRequest,
  { group, inputs, on }: Pick<Job, "group" | "on"> & Pick<JobSpec, "inputs">,
  { clock, random }: Pick<FeatureContext, "clock" | "random">,
): Job {
  const spec: JobSpec = {
    command: request.command,
    inputs,
    cpus: request.cpus ?? 1,
    memoryBytes: request.memoryBytes ?? jobLimits.memoryBytesDefault,
    timeoutMs: request.timeoutMs ?? jobLimits.timeoutMsDefault,
  };
  if (encodeJsonLine(spec).length > jobLimits.specBytesMax) {
    throw new CoterieError("BAD_REQUEST", "the arguments of the program are too long", {
      hint: "put them into a file, and add that with --in",
    });
  }
  return {
    id: random.bytes(16).toHex(),
    group,
    name: request.name ?? null,
    spec,
    on,
    retries: request.retries ?? jobLimits.retriesDefault,
    ...(request.queueTimeoutMs !== undefined && { queueTimeoutMs: request.queueTimeoutMs }),
    state: "queued",
    submittedAt: clock.wallMs(),
    endedAt: null,
    attempts: [],
    outcome: null,
    problem: null,
  };
}
