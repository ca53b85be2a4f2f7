/** Makes jobs of what a user asks for, and stores their inputs. */
import { basename, isAbsolute } from "node:path";
import { type Static, Type } from "typebox";
import { encodeJsonLine } from "../../../api/json-lines.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { toHex } from "../../../core/hex.ts";
import { allowRuleText, resolveAllowRule } from "../../../membership/access.ts";
import type { FeatureContext } from "../../feature.ts";
import type { Content } from "../../content-store.ts";
import { type Job, Retries } from "./job.ts";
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
    retries: Type.Optional(Retries),
  },
  { title: "JobRequest", additionalProperties: false },
);
export type JobRequest = Static<typeof JobRequest>;

export const SubmitRequest = Type.Object(
  {
    jobs: Type.Array(JobRequest, { minItems: 1, maxItems: jobLimits.submittedMax }),
    group: Type.Optional({ ...Id, description: "that of earlier jobs, to follow them together" }),
  },
  { title: "SubmitRequest", additionalProperties: false },
);
export type SubmitRequest = Static<typeof SubmitRequest>;

type SubmitDeps = Pick<JobsDeps, "clock" | "content" | "members" | "random" | "uses"> & {
  add(jobs: readonly Job[]): Promise<void>;
};

/**
 * Yields the jobs once they are on the disk. Inputs that several jobs have in common are stored once, and what is left out of them is
 * reported once.
 */
export async function* submitJobs(
  deps: SubmitDeps,
  { group = toHex(deps.random.bytes(16)), jobs }: SubmitRequest,
  signal: AbortSignal,
): AsyncGenerator<Job & { readonly leftOut?: string[] }, void> {
  const leftOut: string[] = [];
  const onLeftOut = (path: string): void => void leftOut.push(path);
  const stored = new Map<string, Promise<Content>>();
  const targets = jobs.map(({ on = "any" }) => targetOf(on, deps));
  const store = async (path: string): Promise<Content> => {
    if (!isAbsolute(path) || path.includes("\0")) {
      throw new CoterieError("BAD_REQUEST", `${quotePath(path)} is not an absolute path`);
    }
    const content = await deps.content.add(path, signal, {
      followsLinks: true,
      keepsMetadata: true,
      onLeftOut,
    });
    deps.uses.add([content]);
    return content;
  };
  const inputOf = async (input: NonNullable<JobRequest["inputs"]>[number]) => {
    if ("share" in input) {
      return { name: input.name ?? defaultName(input.share), ...deps.content.resolve(input.share) };
    }
    const { path } = input;
    const content = stored.get(path) ?? store(path);
    stored.set(path, content);
    return { name: input.name ?? defaultName(path), ...(await content) };
  };
  try {
    for (let at = 0; at < jobs.length; at += jobLimits.storedAtOnce) {
      const batch = jobs.slice(at, at + jobLimits.storedAtOnce).map(async (request, index) => {
        const inputs = await Promise.all((request.inputs ?? []).map(inputOf));
        return jobOf(request, { group, inputs, on: targets[at + index]! }, deps);
      });
      const made = await Promise.all(batch);
      signal.throwIfAborted();
      await deps.add(made);
      for (const job of made)
        yield leftOut.length > 0 ? { ...job, leftOut: leftOut.splice(0) } : job;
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

function targetOf(on: string, { members }: Pick<FeatureContext, "members">): string {
  return on === "any" ? on : allowRuleText(resolveAllowRule(on, { members }));
}

function defaultName(path: string): string {
  return basename(path) || "input";
}

function jobOf(
  request: JobRequest,
  { group, inputs, on }: Pick<Job, "group" | "on"> & Pick<JobSpec, "inputs">,
  { clock, random }: Pick<FeatureContext, "clock" | "random">,
): Job {
  const names = new Set(inputs.map((input) => input.name));
  if (names.size < inputs.length) {
    throw new CoterieError("BAD_REQUEST", "two inputs of a job have the same name");
  }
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
    id: toHex(random.bytes(16)),
    group,
    name: request.name ?? null,
    spec,
    on,
    retries: request.retries ?? jobLimits.retriesDefault,
    state: "queued",
    submittedAt: clock.wallMs(),
    endedAt: null,
    attempts: [],
    outcome: null,
    problem: null,
  };
}
