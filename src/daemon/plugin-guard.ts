/**
 * Keeps the faults of one plugin out of the metrics, `status` and `doctor`. What a callback fails to deliver is left out, and the
 * problem `PLUGIN_FAULTY` names the plugin until that callback works again.
 */
import { inspect } from "node:util";
import type { FeatureContext, RunningFeature } from "../features/framework/feature.ts";
import { Status } from "../features/status/health/schema.ts";
import type { PluginContext, RunningPlugin } from "../features/framework/plugin-interface.ts";
import { failure, type Problem, warning } from "../features/framework/problem.ts";
import { quote } from "../host/platform/shell.ts";
import { demand, notPromised, validGauge, validProblem, validStatus } from "./plugin-results.ts";

const faultCharsMax = 200;
/** Only built-in features have these. A plugin that relies on one, such as for its backups, must not be ignored silently. */
const builtInMembers = [
  "backupFiles",
  "checks",
  "dataSets",
  "drain",
  "examine",
  "holdings",
  "intercept",
];

type GuardDeps = Pick<FeatureContext, "config" | "log" | "metrics">;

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
  get metrics(): PluginContext["metrics"] {
    const { metrics } = this.#deps;
    return {
      count: (name, by = 1) => {
        if (typeof name === "string" && Number.isFinite(by)) metrics.count(name, by);
        else this.#fail("metrics.count()", "it takes a name and a finite number");
      },
    };
  }

  guard(plugin: RunningPlugin, isNameTaken: boolean): RunningFeature {
    const clashes =
      isNameTaken || (plugin.status !== undefined && Object.hasOwn(Status.properties, this.#name));
    if (clashes) this.#fail("name", "it is already in use");
    for (const member of builtInMembers)
      if (member in plugin) this.#fail(member, "plugins cannot have it, so it is ignored");
    const status = (): unknown =>
      clashes
        ? undefined
        : this.#call("status()", () => validStatus(notPromised(plugin.status?.())));
    const gauges = () => this.#list("gauges()", () => plugin.gauges?.(), validGauge);
    const ownProblems = (): Problem[] => {
      // A verdict must not depend on whether something has read these since the start, or since they failed.
      if (this.#faults.get("status()") !== null) status();
      if (this.#faults.get("gauges()") !== null) gauges();
      return this.#list("problems()", () => plugin.problems?.(), validProblem);
    };
    return {
      routes: plugin.routes ?? [],
      status,
      gauges,
      onDuplicateGauges: (names) =>
        this.#call("metrics", () =>
          demand(names.length === 0, `${names.join(", ")} already in use`),
        ),
      problems: () => [...ownProblems(), ...this.#faultProblems()],
      stop: () => plugin.stop?.(),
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
