/**
 * Keeps the faults of one plugin out of the metrics, `status` and `doctor`. What a callback fails to deliver is left out, and the
 * problem `PLUGIN_FAULTY` names the plugin until that callback works again.
 */
import { inspect } from "node:util";
import { raceSignal, withDeadline } from "../core/concurrency.ts";
import { nothing } from "../durability/amount.ts";
import { type DataSet, Obstacle } from "../durability/data-set.ts";
import type { DoctorCheckResult, FeatureContext, RunningFeature } from "../features/feature.ts";
import { Status } from "../features/health/schema.ts";
import { failure, type Problem, warning } from "../features/problem.ts";
import { checksOf } from "../features/reporting.ts";
import { quote } from "../host/platform/shell.ts";
import {
  demand,
  notPromised,
  validCheck,
  validGauge,
  validProblem,
  validStatus,
} from "./plugin-results.ts";

const checksMsMax = 8_000;
const faultCharsMax = 200;

type GuardDeps = Pick<FeatureContext, "clock" | "config" | "identity" | "log" | "metrics">;

export class PluginGuard {
  readonly #name: string;
  readonly #path: string;
  readonly #deps: GuardDeps;
  /** The last outcome of each part that has been used; null if it worked. */
  readonly #faults = new Map<string, string | null>();
  readonly #logged = new Set<string>();

  constructor(name: string, path: string, deps: GuardDeps) {
    this.#name = name;
    this.#path = path;
    this.#deps = deps;
  }

  /** The plugin's counters end up on the metrics page too. */
  get metrics(): GuardDeps["metrics"] {
    const { metrics } = this.#deps;
    return overlay(metrics, {
      count: (name, by = 1) => {
        if (typeof name === "string" && Number.isFinite(by)) metrics.count(name, by);
        else this.#fail("metrics.count()", "it takes a name and a finite number");
      },
    });
  }

  guard(plugin: RunningFeature, isNameTaken: boolean): RunningFeature {
    const clashes =
      isNameTaken || (plugin.status !== undefined && Object.hasOwn(Status.properties, this.#name));
    if (clashes) this.#fail("name", "it is already in use");
    const status = (): unknown =>
      clashes
        ? undefined
        : this.#call("status()", () => validStatus(notPromised(plugin.status?.())));
    const gauges = () => this.#list("gauges()", () => plugin.gauges?.(), validGauge);
    const ownProblems = (): Problem[] => {
      // A verdict must not depend on whether something has read these since the start, or since they failed.
      if (this.#faults.get("status()") !== null) status();
      if (this.#faults.get("gauges()") !== null) gauges();
      return this.#list(
        "problems()",
        () => plugin.problems?.(),
        (each) => this.#problem(each),
      );
    };
    return overlay(plugin, {
      status,
      gauges,
      onDuplicateGauges: (names) =>
        this.#call("metrics", () =>
          demand(names.length === 0, `${names.join(", ")} already in use`),
        ),
      problems: () => [...ownProblems(), ...this.#faultProblems()],
      checks: async () => {
        const problems = ownProblems();
        const own = (await this.#checks(plugin)) ?? checksOf(this.#name, problems);
        return [...own, ...checksOf("plugins", this.#faultProblems())];
      },
      dataSets: () => {
        const all = this.#list(
          "dataSets()",
          () => plugin.dataSets?.(),
          (each) => this.#data(each),
        );
        return this.#faults.get("dataSets()") === null ? all : [...all, this.#unknownData()];
      },
    });
  }

  #problem(given: Problem): Problem {
    const messageFor: Problem["messageFor"] = (peer) =>
      this.#call("messageFor()", () => notPromised(given.messageFor?.(peer))?.toWellFormed());
    return { ...validProblem(given), messageFor };
  }

  async #checks(plugin: RunningFeature): Promise<DoctorCheckResult[] | undefined> {
    try {
      const checks = await withDeadline(this.#deps.clock, checksMsMax, undefined, (signal) =>
        raceSignal(Promise.resolve(plugin.checks?.()), signal),
      );
      const valid = this.#list("checks()", () => checks, validCheck);
      return checks ? valid : undefined;
    } catch (error) {
      return this.#fail("checks()", error);
    }
  }

  /** Guards the methods that verdicts call. Audits handle the failures of the others. */
  #data(data: DataSet): DataSet {
    const isNamed = [data.id, data.kind, data.name].every((each) => typeof each === "string");
    demand(isNamed, "a data set needs an id, a kind and a name");
    const unknown = this.#unknownData();
    const call = <T>(method: string, run: () => T) =>
      this.#call(`${method}() of ${data.name}`, run);
    return overlay(data, {
      holders: () => call("holders", () => new Map(data.holders())) ?? unknown.holders(),
      changesSince: (...since) =>
        call("changesSince", () => new Map(data.changesSince(...since))) ??
        unknown.changesSince(...since),
      withheld: () => call("withheld", () => data.withheld?.() ?? nothing) ?? unknown.withheld!(),
      incoming: () => call("incoming", () => data.incoming?.()) ?? nothing,
      isBusy: () => call("isBusy", () => data.isBusy?.()) ?? false,
      catchUp: () =>
        call("catchUp", () => ({ done: Promise.resolve(data.catchUp?.()) }))?.done.catch(
          (error: unknown) => this.#fail(`catchUp() of ${data.name}`, error),
        ) ?? Promise.resolve(),
    });
  }

  /** Stands for data that the plugin cannot describe, so that no verdict calls it copied. */
  #unknownData(): DataSet {
    const reason = "its plugin is faulty";
    const refuse = () => Promise.reject(new Obstacle(reason));
    return {
      id: `plugin/${this.#name}`,
      kind: "plugin",
      name: this.#name,
      holders: () => new Map(),
      changesSince: () => new Map([[this.#deps.identity.peer, { items: 1, bytes: 0 }]]),
      withheld: () => ({ ...nothing, reason }),
      mayAsk: () => false,
      snapshot: refuse,
      answer: refuse,
    };
  }

  /** An invalid item does not take the valid ones with it. */
  #list<T>(part: string, read: () => readonly T[] | undefined, valid: (item: T) => T): T[] {
    const items = ([] as T[]).concat(this.#call(part, read) ?? []);
    return items.flatMap((item) => {
      try {
        return [valid(item)];
      } catch (error) {
        this.#fail(part, error);
        return [];
      }
    });
  }

  #call<T>(part: string, run: () => T): T | undefined {
    this.#faults.set(part, null);
    try {
      return notPromised(run());
    } catch (error) {
      return this.#fail(part, error);
    }
  }

  /** Logs only the first fault of each part, since they are polled. */
  #fail(part: string, error: unknown): undefined {
    const said = error instanceof Error ? error.message : error;
    const [line = ""] = (typeof said === "string" ? said : inspect(said)).split("\n");
    this.#faults.set(part, line.slice(0, faultCharsMax).toWellFormed());
    if (this.#logged.has(part)) return;
    this.#logged.add(part);
    this.#deps.log.warn("a plugin is faulty", { plugin: this.#path, part, reason: inspect(error) });
  }

  #faultProblems(): Problem[] {
    const faults = [...this.#faults].filter(([, fault]) => fault !== null);
    if (faults.length === 0) return [];
    const others = this.#deps.config().plugins.filter((path) => path !== this.#path);
    const change =
      others.length === 0
        ? "coterie config unset plugins"
        : `coterie config set plugins ${quote(others.join(","))}`;
    const message = `plugin ${this.#name} is faulty: ${faults.map((each) => each.join(": ")).join("; ")}`;
    const fix = `repair ${this.#path} and restart the daemon; to remove it, run: ${change}; coterie restart`;
    // The problems that were left out may include an error.
    const report = faults.some(([part]) => part === "problems()") ? failure : warning;
    return [report("PLUGIN_FAULTY", message, fix)];
  }
}

/** Replaces some members. The other methods stay bound to the original, which may have private fields. */
function overlay<T extends object>(original: T, replaced: Partial<T>): T {
  return new Proxy(replaced, {
    get(_, key) {
      if (Object.hasOwn(replaced, key)) return Reflect.get(replaced, key);
      const member: unknown = Reflect.get(original, key);
      return typeof member === "function" && key !== "api" ? member.bind(original) : member;
    },
  }) as T;
}
