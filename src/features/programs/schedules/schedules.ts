import { isDeepStrictEqual } from "node:util";
import { type Static, Type } from "typebox";
import { CommandName } from "../../../api/command-settings.ts";
import { validate } from "../../../api/validate.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { launcher, onThisNode } from "../../../host/process/launcher.ts";
import { checkProgram } from "../../../host/process/run-command.ts";
import { migrateBackupSchedule } from "../../../migrations/backup-schedule.ts";
import type { CopyNeed } from "../../../private-namespaces/copy-needs.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { CommandFile } from "../../framework/command-file.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { underWay } from "../../framework/reporting.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { fileProblems } from "../../framework/reporting.ts";
import { scheduleLimits } from "./limits.ts";
import { needsCopy } from "./needs-copy.ts";
import { type Schedule, ScheduleSettings } from "./routes.ts";
import { claimPast, removeClaims, ScheduleRunner } from "./schedule-runner.ts";
import { openTicks } from "./ticks.ts";
import { recordTimes } from "./times-records.ts";
import { unreadableError } from "./unreadable.ts";

const SchedulesFile = Type.Object({
  version: Type.Literal(1),
  schedules: Type.Array(Type.Object({ ...ScheduleSettings.properties, name: CommandName }), {
    maxItems: scheduleLimits.schedulesMax,
  }),
});

/**
 * The schedules of this node, which `schedules.json` stores. Only the control API adds and removes them: never another member, and never
 * the replicated state. An invalid file does not keep the daemon from starting; then no schedule runs.
 */
export class Schedules {
  readonly #context: FeatureContext;
  readonly #file: CommandFile<Static<typeof SchedulesFile>["schedules"][number]>;
  readonly #turns = new Semaphore(scheduleLimits.runsAtOnceMax);
  readonly #runners = new Map<string, ScheduleRunner>();

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#file = new CommandFile({
      path: context.paths.schedules,
      list: "schedules",
      schema: SchedulesFile,
      clock: context.clock,
      log: context.log,
      onChange: context.node.scopes.needs.onChange,
    });
  }

  /** Never rejects. */
  async start(): Promise<void> {
    let isOutdated = false;
    await this.#file.load(({ name, ...stored }) => {
      const settings = migrateBackupSchedule(name, stored, launcher);
      isOutdated ||= settings !== stored;
      return this.#start(name, settings);
    });
    if (!isOutdated) return;
    try {
      await this.#file.change(() => this.#file.write(this.#runners.values()));
    } catch (error) {
      // The backups run all the same, and the next start tries again.
      const reason = toCoterieError(error).message;
      this.#context.log.warn("could not save the migrated backup schedule", { reason });
    }
  }

  async stop(): Promise<void> {
    await this.#file.stop();
    await Promise.all([...this.#runners.values()].map((runner) => runner.stop()));
  }

  /** Takes no more ticks; what is missed meanwhile is late after the next start. Returns the commands that still run. */
  drain(): readonly string[] {
    const runners = [...this.#runners.values()];
    for (const runner of runners) runner.drain();
    return underWay(runners.filter(({ isRunning }) => isRunning).length, "scheduled command");
  }

  list(): Schedule[] {
    return [...this.#runners.values()].map((runner) => runner.view());
  }

  needsOf(policy: Policy): CopyNeed[] {
    return [...this.#runners.values()]
      .filter(({ settings }) => needsCopy(this.#context, settings.command, policy))
      .map(({ name }) => ({ user: `schedule ${name}`, removal: `coterie schedule rm ${name}` }));
  }

  get count(): number {
    return this.#runners.size;
  }

  /** @internal Why the stored schedules could not be read, if so. */
  get fileProblem(): string | undefined {
    return this.#file.problem;
  }

  get problems(): Problem[] {
    const fix = (name: string): string =>
      `on the machine that ran it, read the output of the command with: coterie logs; once it is repaired, run: coterie schedule run ${name}`;
    const failing = [...this.#runners.values()].flatMap(({ name, problems }) =>
      problems.map((problem) =>
        warning("SCHEDULE_FAILING", `schedule ${name}: ${problem}`, fix(name)),
      ),
    );
    return [...fileProblems("SCHEDULES_UNREADABLE", this.#file.problem), ...failing];
  }

  /**
   * Adds a schedule or replaces that of the name, whose command is ended if it runs. Rejects with `BAD_REQUEST`, `OVERLOADED`,
   * `BAD_DATA_DIR`, or the store's errors.
   */
  put(name: string, settings: ScheduleSettings): Promise<Schedule> {
    return this.#file.change(async () => {
      validate(CommandName, name, "the name");
      const { command, folder, path = process.env["PATH"] ?? "", when } = settings;
      await openTicks(when);
      await checkProgram(onThisNode(command)[0]!, folder, path);
      const known = this.#runners.get(name);
      const isUnchanged = known !== undefined && isDeepStrictEqual(known.settings, settings);
      if (isUnchanged && this.#file.isSaved) return known.view();
      if (known === undefined && this.#runners.size >= scheduleLimits.schedulesMax) {
        const most = `a node can have at most ${scheduleLimits.schedulesMax} schedules`;
        throw new CoterieError("OVERLOADED", most);
      }
      await known?.stop();
      try {
        if (!isDeepStrictEqual(known?.settings.when, when)) await claimPast(this.#context, name);
      } catch (error) {
        if (known !== undefined) await this.#start(name, known.settings);
        throw error;
      }
      const runner = await this.#start(name, settings);
      await this.#file.write(this.#runners.values());
      return runner.view();
    });
  }

  /** Starts the command. Throws `NOT_FOUND`, or `CONFLICT` if it runs already. */
  run(name: string): Schedule {
    const runner = this.#find(name);
    void runner.runNow();
    return runner.view();
  }

  /** @internal As `run`, but resolves when the command has ended. */
  async runToEnd(name: string): Promise<Schedule> {
    const runner = this.#find(name);
    await runner.runNow();
    return runner.view();
  }

  /** Rejects with `NOT_FOUND`, or if it could not be saved; then the schedule is back after a restart, unless it is removed again. */
  remove(name: string): Promise<void> {
    return this.#file.change(async () => {
      const known = this.#file.isSaved ? this.#find(name) : this.#runners.get(name);
      await known?.stop();
      this.#runners.delete(name);
      await this.#file.write(this.#runners.values());
      removeClaims(this.#context, name);
      await recordTimes(this.#context, name, undefined);
    });
  }

  #find(name: string): ScheduleRunner {
    const runner = this.#runners.get(name);
    if (runner !== undefined) return runner;
    if (this.fileProblem !== undefined) throw unreadableError(this.fileProblem);
    throw new CoterieError("NOT_FOUND", `there is no schedule ${JSON.stringify(name)}`, {
      hint: "list them with: coterie schedule ls",
    });
  }

  async #start(name: string, settings: ScheduleSettings): Promise<ScheduleRunner> {
    const ticks = await openTicks(settings.when);
    const runner = new ScheduleRunner(this.#context, this.#turns, { name, settings, ticks });
    this.#runners.set(name, runner);
    runner.start();
    return runner;
  }
}
