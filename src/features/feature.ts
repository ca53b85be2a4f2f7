/**
 * What a feature consists of. Built-in features and plugins use the same interface: a module exports `feature`, the
 * daemon starts it with a `FeatureContext`, and everything users see of it is in what `start` returns. Its command-line
 * verbs are in a module of their own, which imports only types from the daemon's side.
 */
import type { LocalPort } from "../api/local-port.ts";
import type { Reply, Route } from "../api/route.ts";
import { plural } from "../cli/format.ts";
import type { Config, LoadedConfig } from "../config/config.ts";
import { CoterieError } from "../core/errors.ts";
import type { Identity } from "../core/identity.ts";
import type {
  Clock,
  Log,
  Machine,
  Metrics,
  NetworkKeys,
  PeerId,
  Random,
  Store,
} from "../core/ports.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import type { DaemonLog } from "../host/log.ts";
import type { ProcessStats } from "../host/metrics.ts";
import type { RunningNet } from "../host/net/types.ts";
import type { Admission } from "../membership/admission.ts";
import type { MemberList } from "../membership/members.ts";
import type { Membership } from "../membership/membership.ts";
import type { Node } from "../node.ts";
import type { State } from "../state/state.ts";
import type { DoctorCheckResult } from "./health/doctor.ts";

export type { DoctorCheckResult } from "./health/doctor.ts";

export type Feature = {
  /** Names its section in `coterie status` and its log records. */
  readonly name: string;
  /** What the feature needs of the others may be missing: it is started alone in tests. */
  start(context: FeatureContext): RunningFeature | Promise<RunningFeature>;
};

export type RunningFeature = {
  /** Its part of the control API. */
  readonly routes?: readonly Route[];
  /** Its section of `coterie status`: JSON, small, and cheap to compute. */
  status?(): unknown;
  /** Its measurements in `GET /v1/metrics`: few, and cheap to compute. */
  gauges?(): readonly Gauge[];
  /** Its checks of `coterie doctor`. */
  checks?(): Promise<readonly DoctorCheckResult[]>;
  /** Files and folders by their CIDs, for other features. */
  readonly content?: ContentStore;
  /** Names of its files in the data directory that a backup holds, such as `services.json`. They must be text. */
  readonly backupFiles?: readonly string[];
  /**
   * Accepts no more work, since the daemon is about to stop. Returns what is under way, such as `2 service connections`; called
   * again until that has ended.
   */
  drain?(): readonly string[];
  /** Called in reverse order of the starts, while the node still runs. */
  stop?(): void | Promise<void>;
};

/** A file or folder, without a name. `bytes` counts all blocks. */
export type Content = { readonly cid: string; readonly bytes: number };

/** Content that another feature uses stays on this node until it is released. Errors are those of shared files. */
export interface ContentStore {
  /** Finds a share by its name, or takes any CID; then `bytes` may be 0. Throws `NOT_FOUND` or `CONFLICT`. */
  resolve(nameOrCid: string): Content;
  /** Members that report a copy because it is shared. */
  holders(cid: string): readonly PeerId[];
  /** Adds a file or folder of this host and keeps it, without special files and links that point outside. */
  add(path: string, signal: AbortSignal): Promise<Content>;
  /** Fetches what is missing, from these members first, and keeps it. Rejects with `CORRUPT` if it is larger than `bytes`. */
  keep(content: Content, holders: readonly PeerId[], signal: AbortSignal): Promise<void>;
  release(cid: string): void;
  /** CIDs of all that is kept for other features. */
  kept(): Iterable<string>;
  /**
   * Writes it to a path that does not exist yet, and fetches what is missing. All files are executable, since shares keep no modes. If
   * `onWritten` throws, nothing is left. It gets the number of bytes since the last call.
   */
  write(cid: string, path: string, options: WriteOptions): Promise<void>;
  read(cid: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export type WriteOptions = {
  /** Members that are asked first. */
  readonly holders: readonly PeerId[];
  readonly signal: AbortSignal;
  onWritten?(bytes: number): void;
};

/** A value that goes up and down. */
export type Gauge = {
  /** Such as `coterie_files_disk_bytes`; see https://prometheus.io/docs/practices/naming/. */
  readonly name: string;
  /** One sentence. */
  readonly help: string;
  /** One number, or several by the value of a label, of which there must be few. Undefined if it is not known. */
  readonly value: number | undefined | { readonly label: string; readonly values: LabelledValues };
};
type LabelledValues = Readonly<Record<string, number>>;

export type FeatureContext = {
  readonly clock: Clock;
  readonly random: Random;
  /** Records carry the feature's name. */
  readonly log: Log;
  readonly metrics: Metrics;
  readonly store: Store;
  readonly identity: Identity;
  readonly network: NetworkKeys;
  readonly net: RunningNet;
  /** Writes to the replicated state, and tells of its changes. */
  readonly node: Node;
  readonly state: State;
  readonly members: MemberList;
  readonly membership: Membership;
  /** Decides who is a member, and signs for it. */
  readonly admission: Admission;
  readonly machine: Machine;
  readonly paths: DataDirPaths;
  /** The settings in force; some change while the daemon runs. */
  config(): Config;
  readonly daemon: DaemonControl;
};

/** The process around the node. */
export type DaemonControl = {
  readonly logs: DaemonLog;
  readonly processStats: () => ProcessStats;
  readonly faultsEnabled: boolean;
  /** Addresses from a ticket or the address book. */
  readonly bootstrap: readonly string[];
  settings(): LoadedConfig;
  reloadConfig(): Promise<{
    changed: { key: string; from: unknown; to: unknown }[];
    needRestart: string[];
  }>;
  /** Waits up to `drainMs` for work that is under way, then tells the other members and ends the process. */
  shutdown(drainMs: number): void;
  /** As `shutdown`, but then starts the program again. Rejects if this process cannot do that. */
  restart(drainMs: number): Promise<void>;
  /** What a shutdown waits for. */
  waitingFor(): readonly string[];
  features(): ReadonlyMap<string, RunningFeature>;
};

type GivenToRoute = {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: object;
  readonly json?: unknown;
  readonly signal?: AbortSignal;
};

/** Calls a route of another feature. Features do not import each other; this is how they work together. */
export async function callRoute(
  { daemon }: Pick<FeatureContext, "daemon">,
  name: string,
  given: GivenToRoute,
): Promise<Reply> {
  const routes = [...daemon.features().values()].flatMap((feature) => feature.routes ?? []);
  const route = routes.find((candidate) => candidate.name === name);
  if (route === undefined) throw new CoterieError("NO_ROUTE", `there is no route ${name}`);
  const { params = {}, query = {}, json, signal = new AbortController().signal } = given;
  const body = json === undefined ? undefined : { value: json, text: JSON.stringify(json) };
  return route.handle({ params, query, body, headers: {}, signal });
}

/** The same for a route that replies with JSON, which has the shape of its schema. */
export async function callJsonRoute<Result>(
  context: Pick<FeatureContext, "daemon">,
  name: string,
  given: GivenToRoute,
): Promise<Result> {
  const reply = await callRoute(context, name, given);
  if (reply.kind !== "json") throw new CoterieError("NO_ROUTE", `${name} has no JSON reply`);
  return JSON.parse(reply.text) as Result;
}

/** The check for the port that a setting opens. While another program uses the port, the node runs without it. */
export function checkPort(
  setting: "metrics.listen" | "web.listen",
  { problem }: Pick<LocalPort, "problem">,
): DoctorCheckResult[] {
  if (problem === undefined) return [];
  const remedy = `free the port, or change ${setting} and restart the daemon`;
  return [{ name: setting, verdict: "fail", detail: problem, remedy }];
}

/** The result of `drain` for a number of things. */
export function underWay(count: number, one: string): string[] {
  return count === 0 ? [] : [plural(count, one)];
}

/** Starts features in order. `stop` stops them in reverse; one that fails to stop does not keep the others from it. */
export async function startFeatures(
  features: readonly Feature[],
  context: Omit<FeatureContext, "daemon"> & { readonly daemon: Omit<DaemonControl, "features"> },
): Promise<{
  readonly running: ReadonlyMap<string, RunningFeature>;
  readonly routes: readonly Route[];
  drain(): readonly string[];
  stop(): Promise<void>;
}> {
  const running = new Map<string, RunningFeature>();
  const daemon = { ...context.daemon, features: () => running };
  const stop = async (): Promise<void> => {
    for (const [name, feature] of [...running].toReversed()) {
      try {
        await feature.stop?.();
      } catch (error) {
        context.log.warn("a feature did not stop cleanly", { name, reason: String(error) });
      }
    }
  };
  try {
    for (const feature of features) {
      const log = context.log.child(feature.name);
      running.set(feature.name, await feature.start({ ...context, log, daemon }));
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const all = [...running.values()];
  return {
    running,
    routes: all.flatMap(({ routes = [] }) => routes),
    drain: () => all.flatMap((feature) => feature.drain?.() ?? []),
    stop,
  };
}
