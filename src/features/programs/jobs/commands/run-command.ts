/** `coterie run`: submits jobs, waits for them, and brings back what they wrote. */
import { randomBytes } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { resolve } from "node:path";
import { Help } from "commander";
import { closedOutputCode } from "../../../../cli/closed-output.ts";
import type { Command } from "../../../../cli/command.ts";
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, plural } from "../../../../cli/format.ts";
import {
  choiceOption,
  collectOption,
  countTo,
  parseBytesOption,
  parseCountOption,
  parseDurationOption,
} from "../../../../cli/options.ts";
import { ProgressLine } from "../../../../cli/output.ts";
import { stopSignals } from "../../../../cli/stop-signals.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../../core/errors.ts";
import { refuseDataDir } from "../../../../host/data-dir/guard.ts";
import { quote } from "../../../../host/platform/shell.ts";
import { leftOutNotes } from "../../../files/shares/left-out.ts";
import { jobLimits } from "../limits.ts";
import { stdinName } from "../protocol.ts";
import { BatchRecord } from "./batch-record.ts";
import { type InputChoices, type RequestOptions, requestsOf, saveStdin } from "./job-requests.ts";
import { openBatch } from "./open-batch.ts";
import { type OutFolder, removeLeftovers } from "./place-files.ts";
import { checkNamedFiles, watchUnsentStdin } from "./unsent-input.ts";
import { batchExitCode, type Delivery, Waiter } from "./waiter.ts";
import type { JobView } from "../submitter/routes.ts";
import type { JobRequest } from "../submitter/submit.ts";

export function runCommand(command: Command): void {
  command.configureHelp({
    ...command.configureHelp(),
    optionDescription: (option) =>
      option.long === "--timeout"
        ? "how long the program may run, once it has started (10m)"
        : new Help().optionDescription(option),
  });
  command
    .argument("<command...>", "the program and its arguments, after --")
    .option("--on <member>", "a name, a peer id, tag:KEY, tag:KEY=VALUE, or any (any)")
    .option("--in <path|cid>", "read-only input; - is stdin (repeatable)", collectOption)
    .addOption(
      choiceOption("--links <action>", "symbolic links out of an input directory (refuse)", [
        "refuse",
        "skip",
        "follow",
      ]),
    )
    .option("--include-ignored", "also send what git or a synchronized folder ignores")
    .option("--out <dir>", "where to put the files that it writes")
    .option("--replace", "replace files of the same names in that directory")
    .option("--each <dir>", "run the command once for each file of this directory")
    .option("--resume", "with --each: run only what is missing, failed or changed")
    .option("--only-failed", "with --resume: repeat no successful job, whatever has changed")
    .option("--label", "with --each: begin each line of output with the name of the file")
    .option("--keep-order", "with --each: print the output in the order of the files")
    .option("--cpus <n>", "CPU limit (1)", countTo(jobLimits.cpusMax))
    .option("--memory <size>", "memory limit (1GiB)", parseBytesOption)
    .option("--retries <n>", "retries on other members after a failure (3)", parseCountOption)
    .option(
      "--queue-timeout <time>",
      "how long to wait for a lender; then the job fails with exit code 4 (no limit)",
      parseDurationOption,
    )
    .option("-d, --detach", "print the id of the job, and do not wait for it")
    .description(
      "Runs a program on a member whose owner allows it with coterie lend. It runs in an empty directory and without network. Files and directories given by --in are in that directory, and can only be read. Piped input needs --in -. --timeout limits how long the program runs (10m), and --queue-timeout how long the job waits for a lender. With --each, {} is the name of the file and {.} the same without its extension. The exit code is that of the program. Ctrl-C cancels it. With --resume, the same command continues a batch that was interrupted or detached, and collects what has finished meanwhile.",
    )
    .examples(
      "coterie run --in report.csv -- sort report.csv",
      "coterie run --queue-timeout 30s --in report.csv -- sort report.csv",
      "cat *.csv | coterie run --in - -- sort",
      "coterie run --each photos --out small -- convert {} -resize 50% {.}.jpg",
      "coterie run --on tag:gpu --memory 8GiB --timeout 2h --in model -- model/train",
    )
    .run(run);
}

type RunOptions = RequestOptions &
  Pick<Delivery, "label" | "keepOrder"> & {
    readonly out?: string;
    readonly replace?: boolean;
    readonly resume?: boolean;
    readonly onlyFailed?: boolean;
    readonly detach?: boolean;
  };

async function run(
  call: CommandContext,
  words: readonly string[],
  options: RunOptions,
): Promise<number> {
  checkOptions(options);
  const { in: inputs = [] } = options;
  checkNamedFiles(words, inputs);
  using watch = inputs.includes(stdinName) ? undefined : await watchUnsentStdin(call.io);
  const unsent = watch?.signal;
  await using stdin = await saveStdin(call, inputs);
  const { requests, refused } = await requestsOf(call, words, { ...options, stdin: stdin.path });
  const folder = await openOutFolder(call, options); // before anything runs
  if (options.each === undefined)
    return await runJobs(call, requests, { ...options, folder, batch: undefined, unsent });
  const batch = await openBatch(call, requests, {
    each: options.each,
    target: folder?.record,
    resume: options.resume === true,
    nowMs: Date.now(),
    choices: options,
  });
  const resume = resumeWords(call, words, options);
  const adviseAppending = (): void => {
    if (!call.out.tty && !options.detach)
      call.out.noteUnlessJson(
        "--resume prints only the remaining output; append it to a file with >>",
      );
  };
  const code = await runJobs(call, batch.requests, {
    ...options,
    folder,
    batch,
    refused,
    unsent,
  }).catch((cause: unknown) => {
    const { code: reason, message, hint } = toCoterieError(call.errorToReport(cause));
    adviseAppending();
    throw new CoterieError(reason, message, {
      hint: `${hint ? `${hint}; then ` : ""}continue with: coterie run ${resume}`,
    });
  });
  const isOpen = code !== exitCodes.ok || options.detach === true;
  if (isOpen) adviseAppending();
  // It is one line, so that it can be copied.
  if (isOpen && !call.out.json)
    call.io.stderr.write(`continue with: ${call.commandLine("run")} ${escapeText(resume)}\n`);
  return code;
}

function checkOptions({
  detach,
  each,
  keepOrder,
  label,
  onlyFailed,
  out,
  queueTimeout = Infinity,
  resume,
}: RunOptions): void {
  if (queueTimeout < jobLimits.queueTimeoutMsMin)
    throw new CoterieError("USAGE", "--queue-timeout must be at least 1s");
  if (onlyFailed && !resume) throw new CoterieError("USAGE", "--only-failed needs --resume");
  if (each === undefined && (resume || label || keepOrder))
    throw new CoterieError("USAGE", "--resume, --label and --keep-order need --each");
  if (each === undefined && detach === true && out !== undefined) {
    throw new CoterieError("USAGE", "--out needs a command that waits for the job", {
      hint: "leave out --detach; or get the files later with the CID that coterie jobs show prints",
    });
  }
  if (out !== undefined) refuseDataDir("write", out);
}

async function openOutFolder(
  { dataDir }: CommandContext,
  { out, replace, resume }: RunOptions,
): Promise<OutFolder | undefined> {
  if (out === undefined) return undefined;
  await mkdir(out, { recursive: true });
  await removeLeftovers(out);
  const record = await BatchRecord.open(dataDir, out, Date.now());
  const unasked = resume ? "own" : "none";
  const replaces = replace ? "all" : unasked;
  return { path: resolve(out), record, replaces, isResumed: resume === true };
}

function resumeWords(call: CommandContext, words: readonly string[], options: RunOptions): string {
  const { timeout } = call.options;
  const values = {
    each: options.each,
    out: options.out,
    on: options.on,
    links: options.links,
    cpus: options.cpus,
    memory: options.memory && `${options.memory}B`,
    retries: options.retries,
    "queue-timeout": options.queueTimeout && `${options.queueTimeout}ms`,
    timeout: timeout && `${timeout}ms`,
  };
  const flags = {
    replace: options.replace,
    label: options.label,
    "include-ignored": options.includeIgnored,
    "keep-order": options.keepOrder,
    "only-failed": options.onlyFailed,
  };
  const given = [
    ...Object.entries(values).flatMap(([name, value]) =>
      value === undefined ? [] : [`--${name}`, `${value}`],
    ),
    ...(options.in ?? []).flatMap((input) => ["--in", input]),
    ...Object.entries(flags).flatMap(([name, isSet]) => (isSet ? `--${name}` : [])),
  ];
  return `--resume ${[...given, "--", ...words].map(quote).join(" ")}`;
}

async function runJobs(
  call: CommandContext,
  all: readonly JobRequest[],
  options: RunOptions & Delivery & { readonly unsent: AbortSignal | undefined },
): Promise<number> {
  const { client, out } = call;
  const { batch, unsent } = options;
  const { earlier, requests } =
    batch && options.resume
      ? await batch.remaining(client, options.onlyFailed)
      : { earlier: [], requests: all };
  const doneBefore = all.length - earlier.length - requests.length;
  if (options.resume)
    out.noteUnlessJson(
      `${doneBefore} done, ${earlier.length} to collect, ${requests.length} to run`,
    );
  if (doneBefore > 0 && options.folder === undefined && !out.tty)
    out.noteUnlessJson(
      `the output of ${plural(doneBefore, "finished job")} is not printed again; append to a file with >>, or leave out --resume`,
    );
  const stopped = AbortSignal.any(unsent ? [stopSignals(), unsent] : [stopSignals()]);
  const group = randomBytes(16).toString("hex");
  const cancel = async (others: readonly JobView[] = []): Promise<void> => {
    let { cancelled } = await client.request("DELETE /v1/job-groups/{group}", { group });
    for (const { id } of others.filter((job) => job.group !== group)) {
      const { state } = await client.request("DELETE /v1/jobs/{id}", { id });
      if (state === "cancelled") cancelled++;
    }
    if (cancelled > 0) out.note(`cancelled ${plural(cancelled, "job")}`);
  };
  const jobs = [...earlier];
  batch?.onSubmitting(group, requests);
  try {
    for await (const job of submit(call, { ...options, group, requests }, stopped)) jobs.push(job);
  } catch (error) {
    await cancel();
    unsent?.throwIfAborted();
    if (stopped.aborted) return Number(stopped.reason);
    throw error;
  }
  if (options.detach === true) {
    if (out.json) await out.printJson({ jobs });
    else for (const { id } of jobs) await out.printLine(id);
    const failed = jobs.filter(({ state }) => state === "failed");
    for (const { name, problem } of failed) out.note(`error: ${name}: ${problem}`);
    const { refused = 0 } = options;
    return batchExitCode(failed.length + refused, all.length + refused);
  }
  const waiter = new Waiter(
    call,
    jobs.toSorted((a, b) => (a.name! < b.name! ? -1 : 1)),
    options,
  );
  await waiter.wait(stopped).catch((error: unknown) => {
    if (batch === undefined)
      out.note(
        `the job is not lost; see: ${call.commandLine(`jobs show ${jobs[0]!.id.slice(0, 8)}`)}`,
      );
    throw error;
  });
  if (!stopped.aborted && !waiter.isPointless) return waiter.finish(doneBefore);
  await cancel(waiter.unfinished());
  unsent?.throwIfAborted();
  return stopped.aborted ? Number(stopped.reason) : closedOutputCode;
}

type Submission = InputChoices & {
  readonly group: string;
  readonly requests: readonly JobRequest[];
};

async function* submit(
  { client, io, out }: CommandContext,
  { group, requests, links, includeIgnored }: Submission,
  signal: AbortSignal,
): AsyncGenerator<JobView, void> {
  using progress = new ProgressLine(io.stderr);
  let count = 0;
  for (let at = 0; at < requests.length; at += jobLimits.submittedMax) {
    const jobs = requests.slice(at, at + jobLimits.submittedMax);
    const json = {
      group,
      jobs,
      ...(links && { links }),
      ...(includeIgnored && { includeIgnored }),
    };
    for await (const job of client.stream("POST /v1/jobs", { json, signal })) {
      for (const note of leftOutNotes(job)) {
        progress.clear();
        out.note(note);
      }
      yield job;
      count++;
      if (requests.length > 1) progress.show(() => `${count} of ${requests.length} jobs submitted`);
    }
  }
}
