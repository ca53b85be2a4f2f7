/** `coterie lend`: lets members run programs on this machine. */
import { resolve } from "node:path";
import { fullNames } from "../../../../cli/author-names.ts";
import { quote } from "../../../../host/platform/shell.ts";
import type { Command } from "../../../../cli/command.ts";
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes, plural } from "../../../../cli/format.ts";
import { listRules, type NameOf } from "../../../../cli/member-names.ts";
import { choiceOption, collectOption, countTo, parseBytesOption } from "../../../../cli/options.ts";
import { CoterieError } from "../../../../core/errors.ts";
import type { LendingSettings } from "../worker/lending.ts";
import type { LendingView } from "../worker/lending-routes.ts";
import { jobLimits } from "../limits.ts";

export function lendCommand(command: Command): void {
  command
    .option(
      "--to <member>",
      "a name, a peer id, tag:KEY, tag:KEY=VALUE, or all (repeatable)",
      collectOption,
    )
    .option("--cpus <n>", "total CPUs for jobs (all)", countTo(jobLimits.cpusMax))
    .option("--memory <size>", "total memory for jobs (half)", parseBytesOption)
    .addOption(
      choiceOption("--when <rule>", "when jobs run; otherwise they pause (idle)", [
        "idle",
        "plugged-in",
        "always",
      ]),
    )
    .option(
      "--programs <dir>",
      "programs that jobs can use, besides those in /usr (repeatable)",
      collectOption,
    )
    .addOption(
      choiceOption("--executor <kind>", "what runs the jobs (process)", ["process", "slurm"]),
    )
    .option("--folder <path>", "where jobs run; for slurm, on a disk that all nodes share")
    .option(
      "--unsandboxed <member>",
      "accept jobs of this member where there is no sandbox (repeatable)",
      collectOption,
    )
    .option("--off", "accept no more jobs, and end those that run here")
    .description(
      "Without options, it shows the CPUs and memory that this machine offers, which limits are enforced, and the jobs that run here. Options that are not given stay as they are. Jobs run in a sandbox, without network and with the lowest priority. Limits that are `watched` can be exceeded for a moment, until the job is ended. With --when idle jobs pause while other programs use the processor, and on battery.",
    )
    .examples(
      "coterie lend --to tag:team --cpus 4 --memory 8GiB --when idle",
      "coterie lend",
      "coterie lend --off",
    )
    .run(lend);
}

type LendOptions = {
  readonly to?: readonly string[];
  readonly cpus?: number;
  readonly memory?: number;
  readonly when?: LendingSettings["when"];
  readonly programs?: readonly string[];
  readonly executor?: LendingSettings["executor"];
  readonly folder?: string;
  readonly unsandboxed?: readonly string[];
  readonly off?: boolean;
};

async function lend(call: CommandContext, options: LendOptions): Promise<void> {
  const { client, out } = call;
  const { cpus, executor, folder, memory, off, programs, to, unsandboxed, when } = options;
  const changes = {
    ...(to === undefined ? {} : { to: [...to] }),
    ...(cpus === undefined ? {} : { cpus }),
    ...(memory === undefined ? {} : { memoryBytes: memory }),
    ...(when === undefined ? {} : { when }),
    ...(executor === undefined ? {} : { executor }),
    ...(folder === undefined ? {} : { folder: resolve(folder) }),
    ...(programs === undefined ? {} : { programs: programs.map((path) => resolve(path)) }),
    ...(unsandboxed === undefined ? {} : { unsandboxed: [...unsandboxed] }),
  };
  const hasChanges = Object.keys(changes).length > 0;
  if (off === true && hasChanges) {
    throw new CoterieError("USAGE", "--off cannot be combined with other options");
  }
  let view = await client.request(off === true ? "DELETE /v1/lending" : "GET /v1/lending");
  if (hasChanges) {
    const json = { ...(view.settings ?? defaults()), ...changes };
    view = await client.request("PUT /v1/lending", { json });
  }
  if (out.json) return out.printJson(view);
  for (const [label = "", text = ""] of linesOf(view, await fullNames(call))) {
    await out.printWrapped(`${label.padEnd(11)}${escapeText(text)}`);
  }
}

function defaults(): LendingSettings {
  return {
    to: [],
    when: "idle",
    executor: "process",
    programs: [],
    unsandboxed: [],
  };
}

function linesOf(
  { cpus, jobs, limits, memoryBytes, pause, problem, settings }: LendingView,
  nameOf: NameOf,
): string[][] {
  const offered =
    settings === null ? "nothing" : `${plural(cpus, "CPU")} and ${humanBytes(memoryBytes)}`;
  const borrowers = listRules(nameOf, settings?.to ?? []) || "this node only";
  return [
    ["offers", offered],
    ...(settings === null
      ? []
      : [
          ["to", borrowers],
          ["when", settings.when],
        ]),
    ...(problem === null ? [] : [["problem", problem]]),
    ...(pause === null ? [] : [["paused", `${pause}; coterie lend --when always ignores that`]]),
    ...limits.map(({ detail, holds, limit }) => {
      const how = holds === "no" ? "unlimited" : holds;
      return [limit, `${how.padEnd(11)}${detail}`];
    }),
    ...jobs.map(({ command, name, submitter }) => [
      "job",
      `${nameOf(submitter, name || submitter)}: ${command.map(quote).join(" ")}`,
    ]),
  ];
}
