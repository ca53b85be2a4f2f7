import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { freeingSpace } from "../../../core/headroom.ts";
import type { Semaphore } from "../../../core/semaphore.ts";
import { onThisNode } from "../../../host/process/launcher.ts";
import { runLoggedCommand } from "../../../host/process/logged-command.ts";
import { metaKey } from "../../../state/storage/tables.ts";
import { feature as councilFeature } from "../../data/council/index.ts";
import { readRegister, writeRegister } from "../../data/council/user-registers.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import { addClaim, type Claims } from "./claims.ts";
import { type ClaimRegister, claimTick } from "./council-claims.ts";
import { scheduleLimits } from "./limits.ts";
import type { Schedule, ScheduleSettings } from "./routes.ts";
import {
  lastFailure,
  lastRuns,
  recordInterruptedRuns,
  recordRun,
  tickText,
} from "./run-records.ts";
import { TickRunner } from "./tick-runner.ts";
import type { Ticks } from "./ticks.ts";
import { recordTimes, timesProblem } from "./times-records.ts";

/** Runs the command of a schedule at its ticks. */
export class ScheduleRunner {
  readonly name: string;
  readonly settings: ScheduleSettings;
  readonly #context: FeatureContext;
  readonly #turns: Semaphore;
  readonly #ticks: Ticks;
  readonly #runner: TickRunner;
  readonly #stopping = new AbortController();
  readonly #announcing: RetriedStart;
  #current: Promise<void> | undefined;
  #problem: string | undefined;
  /** Why the replicated state lacks the result of the last run. */
  #unrecorded: string | undefined;

  constructor(
    context: FeatureContext,
    turns: Semaphore,
    { name, settings, ticks }: Pick<ScheduleRunner, "name" | "settings"> & { ticks: Ticks },
  ) {
    this.#context = context;
    this.#turns = turns;
    this.name = name;
    this.settings = settings;
    this.#ticks = ticks;
    this.#announcing = new RetriedStart(context, {
      failure: `could not tell the members about the schedule ${name}`,
      level: "warn",
      attempt: async () => {
        // A run under way would pass for one that was interrupted.
        while (this.#current !== undefined) await this.#current;
        await recordInterruptedRuns(context, name);
        await recordTimes(context, name, settings);
      },
    });
    this.#runner = new TickRunner({
      clock: context.clock,
      ticks,
      catchUp: settings.catchUp,
      claims: readClaims(context, name) ?? withPast(context, []),
      saveClaims: (claims) => writeClaims(context, name, claims),
      take: (tick) => this.#take(tick),
      run: (tick) => this.#run(tick),
      onNotRun: (tick, reason) => this.#report(`${tickText(tick)} did not run: ${reason}`),
    });
  }

  get isRunning(): boolean {
    return this.#current !== undefined;
  }

  /** Of the last tick, on whatever machine it ran, and of the settings. */
  get problems(): string[] {
    const problem = this.#problem ?? lastFailure(this.#context, this.name);
    return [problem, this.#timesProblem].filter((one) => one !== undefined);
  }

  get #timesProblem(): string | undefined {
    return timesProblem(this.#context, this.name, this.settings, this.#ticks);
  }

  start(): void {
    void this.#announcing.run();
    this.#runner.start();
  }

  /** Takes no more ticks. The command goes on if it runs. */
  drain(): void {
    void this.#runner.stop();
  }

  /** Ends the command if it runs. */
  async stop(): Promise<void> {
    this.#stopping.abort(
      new CoterieError("ABORTED", "cancelled by a shutdown or a change to the schedule"),
    );
    await Promise.all([this.#announcing.stop(), this.#runner.stop()]);
    await this.#current;
  }

  view(): Schedule {
    const { name, settings } = this;
    return {
      name,
      ...settings,
      nextRunAt: this.#ticks.around(this.#context.clock.wallMs()).next ?? null,
      isRunning: this.isRunning,
      lastRuns: lastRuns(this.#context, name),
      problem: this.#problem ?? null,
      warning: this.#unrecorded ?? this.#timesProblem ?? null,
    };
  }

  /** Throws `CONFLICT` if it runs already. Resolves when the command has ended, and never rejects. */
  runNow(): Promise<void> {
    if (this.isRunning) {
      throw new CoterieError("CONFLICT", `${this.name} is already running`);
    }
    return this.#run(this.#context.clock.wallMs());
  }

  /** After the current run, if there is one. Never rejects. */
  async #run(tick: number): Promise<void> {
    while (this.#current !== undefined) await this.#current;
    this.#current = this.#turns
      .run(() => this.#runCommand(tick), this.#stopping.signal)
      .catch((error: Error) => this.#report(`${tickText(tick)} did not run: ${error.message}`));
    await this.#current;
    this.#current = undefined;
  }

  async #take(tick: number): Promise<boolean> {
    const { council, withoutMajority } = this.settings;
    // A missed tick is due at the start, and a command such as `coterie backup` needs this daemon.
    await raceSignal(this.#context.daemon.ready, this.#stopping.signal);
    if (council === undefined) return true;
    const register = councilRegister(this.#context, council, `schedule/${this.name}`);
    try {
      const isOurs = await claimTick(register, tick, this.#context.identity.peer);
      if (!isOurs) this.#report(undefined); // it runs elsewhere
      return isOurs;
    } catch (error) {
      const { code } = toCoterieError(error);
      if (withoutMajority === true && (code === "NO_QUORUM" || code === "UNKNOWN")) return true;
      throw error;
    }
  }

  async #runCommand(tick: number): Promise<void> {
    const { clock, log, paths } = this.#context;
    const { folder, path, timeoutMs = scheduleLimits.timeoutMs } = this.settings;
    const command = onThisNode(this.settings.command);
    const schedule = this.name;
    const began = { startedAt: Math.round(clock.wallMs()), monotonicMs: clock.monotonicMs() };
    const record = async (ms: number | null, problem: string | null): Promise<void> => {
      const run = { startedAt: began.startedAt, ms, problem };
      const reason = await this.#record(() => recordRun(this.#context, schedule, tick, run));
      this.#unrecorded = reason && `the run of ${tickText(tick)} could not be recorded: ${reason}`;
    };
    await record(null, null);
    const environment = {
      COTERIE_DATA_DIR: paths.root,
      COTERIE_SCHEDULE: schedule,
      COTERIE_TICK: tickText(tick),
    };
    const given = { command, folder, path, timeoutMs, environment, fields: { schedule } };
    let problem: string | undefined;
    try {
      await runLoggedCommand(log, { ...given, input: "" }, this.#stopping.signal);
    } catch (error) {
      problem = toCoterieError(error).message;
    }
    const ms = Math.round(clock.monotonicMs() - began.monotonicMs);
    this.#report(problem && `${tickText(tick)} failed: ${problem}`);
    log.info("a schedule ran", { schedule, tick: tickText(tick), ms, problem });
    await record(ms, problem ?? null);
  }

  /** Never rejects. Resolves with the reason if the write failed. */
  async #record(write: () => Promise<void>): Promise<string | undefined> {
    try {
      await write();
      return undefined;
    } catch (error) {
      const reason = toCoterieError(error).message;
      this.#context.log.warn("could not tell the members about a schedule", {
        schedule: this.name,
        reason,
      });
      return reason;
    }
  }

  #report(problem: string | undefined): void {
    if (problem !== undefined && problem !== this.#problem) {
      this.#context.log.warn("a schedule has a problem", { schedule: this.name, problem });
    }
    this.#problem = problem;
  }
}

/** The register can also be read with `coterie cas get`. */
function councilRegister(context: FeatureContext, council: string, key: string): ClaimRegister {
  const find = () => apiOf(context, councilFeature).councils.get(council);
  return {
    read: async () => readRegister(find(), key),
    write: async (value, ifVersion) =>
      void (await writeRegister(find(), key, { value, ifVersion })),
  };
}

/** No tick up to now will run. Resolves when that is on the disk. */
export function claimPast(context: FeatureContext, schedule: string): Promise<void> {
  const claims = readClaims(context, schedule) ?? [];
  return writeClaims(context, schedule, withPast(context, claims));
}

function withPast({ clock }: FeatureContext, claims: Claims): Claims {
  return addClaim(claims, { from: 0, to: clock.wallMs() });
}

function claimsKey(schedule: string): Uint8Array {
  return metaKey(`schedule/${schedule}`);
}

/** Undefined if the schedule is new to this store, such as after a restore from a backup. */
function readClaims({ store }: FeatureContext, schedule: string): Claims | undefined {
  const row = store.get(claimsKey(schedule));
  return row && (JSON.parse(decodeUtf8(row)) as Claims);
}

/** Resolves when they are on the disk. */
async function writeClaims({ store }: FeatureContext, schedule: string, claims: Claims) {
  const row = encodeUtf8(JSON.stringify(claims));
  store.transaction((tx) => tx.put(claimsKey(schedule), row));
  await store.flushed();
}

/** Throws the store's errors. */
export function removeClaims({ store }: FeatureContext, schedule: string): void {
  store.transaction((tx) => tx.remove(claimsKey(schedule)), freeingSpace);
}
