/**
 * What a built-in feature consists of; plugins get a part of it (plugin-interface.ts). A module exports `feature`, the
 * daemon starts it with a `FeatureContext`, and everything users see of it is in what `start` returns. Its command-line
 * verbs are in a module of their own, which imports only types from the daemon's side.
 */
import type { Reply, Route } from "../../api/route.ts";
import type { Config, LoadedConfig } from "../../config/config.ts";
import { CoterieError } from "../../core/errors.ts";
import type { Identity } from "../../core/identity.ts";
import type {
  Clock,
  Log,
  Machine,
  Metrics,
  NetworkKeys,
  PeerId,
  Random,
  Store,
} from "../../core/ports.ts";
import type { Answerer, DataSet } from "../../durability/data-set.ts";
import type { StateWithHistory } from "../../history/state-with-history.ts";
import type { DataDirPaths } from "../../host/data-dir/data-dir.ts";
import type { DaemonLog } from "../../host/observability/log.ts";
import type { ProcessStats } from "../../host/observability/metrics.ts";
import type { RunningNet } from "../../net/types.ts";
import type { Admission } from "../../membership/admission.ts";
import type { MemberList } from "../../membership/members.ts";
import type { Membership } from "../../membership/membership.ts";
import type { Node } from "../../node.ts";
import type { Joins } from "./join-schema.ts";
import type { Mention, Succession } from "./succession.ts";
import type { Problem } from "./problem.ts";

export type Feature<Api = unknown> = {
  /** Names its section in `coterie status` and its log records. */
  readonly name: string;
  /** Features that start before it and stop after it; see `apiOf`. */
  readonly needs?: readonly Feature[];
  start(context: FeatureContext): RunningFeature<Api> | Promise<RunningFeature<Api>>;
};

export type RunningFeature<Api = unknown> = {
  /** What other features may call. */
  readonly api?: Api;
  /** Its part of the control API. */
  readonly routes?: readonly Route[];
  /** Sees each request for a route with `{ns}`, of any feature, and may answer it instead. `route` is the original. */
  intercept?(route: Route, request: Parameters<Route["handle"]>[0]): Promise<Reply> | undefined;
  /** Its section of `coterie status`: JSON, small, and cheap to compute. */
  status?(): unknown;
  /** Its measurements in `GET /v1/metrics`: few, and cheap to compute. */
  gauges?(): readonly Gauge[];
  /** @internal Gets the names of its gauges that the metrics have left out as duplicates. */
  onDuplicateGauges?(names: readonly string[]): void;
  /** What is wrong now, for all verdicts. Cheap to compute, and without I/O: health hooks poll it. */
  problems?(): readonly Problem[];
  /** @internal Its check in `coterie doctor`. Without it, `doctor` lists only its problems, under the feature's name. */
  examine?(): Examination | Promise<Examination>;
  /** The data that it replicates and that this node has, for `coterie sync` and all verdicts. Cheap to compute. */
  dataSets?(): readonly DataSet[];
  /** @internal Sees each data set of any feature, and may add holders to it. */
  readonly extendData?: (data: DataSet) => DataSet;
  /** @internal For the commands that change access, or give data up. */
  readonly sealedCopies?: SealedCopies;
  /** @internal For hooks, which cannot import it. */
  readonly health?: NodeHealth;
  /** @internal Takes the questions of audits that are addressed to none of its data sets. */
  answerers?(): readonly Answerer[];
  /** What only some members keep, whether or not this node does, for farewells. Namespaces and folders are covered already. */
  holdings?(): Iterable<Holding>;
  /** @internal What names a member that is about to be removed, for `members remove`. */
  mentions?(succession: Succession): readonly Mention[];
  /** @internal What no data set covers, and would be lost with this machine, for a `coterie sync` of all data. */
  wipeRisks?(): readonly WipeRisk[];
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

/** @internal The verdict of `coterie status --check`. */
export type NodeHealth = {
  /** Cheap enough to poll. */
  isHealthy(): boolean;
  read(): Promise<{ readonly healthy: boolean; readonly copies?: unknown }>;
};

/** @internal What other features may ask of keepers (features/files/keepers), which import them. Namespaces are given by their ids. */
export type SealedCopies = {
  /** The namespaces of which this node has a sealed copy on its disk. */
  keptHere(): string[];
  /** Deletes this node's sealed copy of a removed namespace, if it has one. */
  purge(scope: string): Promise<void>;
  /** True if this node knows that each member with access can open the keeper's copy. */
  isResealed(scope: string, keeper: PeerId): boolean;
  /**
   * Takes in what the keeper has now. Resolves with why it could not, if so, and never rejects. `withFiles` also waits for a folder's
   * downloads.
   */
  read(
    scope: string,
    keeper: PeerId,
    options: { readonly withinMs: number; readonly withFiles: boolean },
  ): Promise<string | undefined>;
  /** What the keeper has that this node does not, as of the last reading. */
  onlyThere(scope: string, keeper: PeerId): Promise<OnlySealed>;
};

export type OnlySealed = {
  /** The paths of current files. */
  readonly files: readonly string[];
  readonly hasHistory: boolean;
  /** True if a damaged part of the log may have further changes. */
  readonly isUnreadable: boolean;
};

export type Holding = {
  readonly kind: string;
  readonly name: string;
  readonly holders: readonly PeerId[];
  /** False or absent if one holder is enough. */
  readonly needsMajority?: boolean;
};

/** @internal With a fix, `sync` fails until that is done. Without one, it lists the message as not covered. */
export type WipeRisk = { readonly message: string; readonly fix?: string };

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
  readonly state: StateWithHistory;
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
  /** @internal Resolves once the control socket answers. */
  readonly ready: Promise<void>;
  readonly logs: DaemonLog;
  readonly processStats: () => ProcessStats;
  readonly faultsEnabled: boolean;
  /** Addresses from a ticket or the address book. */
  readonly bootstrap: readonly string[];
  settings(): LoadedConfig;
  /** @internal The settings that the last reload found changed, and that need a restart. */
  pendingSettings?(): readonly string[];
  reloadConfig(): Promise<{
    changed: { key: string; from: unknown; to: unknown }[];
    needRestart: string[];
  }>;
  /** Waits up to `drainMs` for work that is under way, then tells the other members and ends the process. */
  shutdown(drainMs: number): void;
  /** As `shutdown`, but then starts the program again. Rejects if this process cannot do that. */
  restart(drainMs: number): Promise<void>;
  /** @internal False for a node inside another program. */
  readonly canRestart?: boolean;
  /** Moves the node into the network of a ticket; absent if this process cannot do that. */
  readonly joins?: Joins;
  /** What a shutdown waits for. */
  waitingFor(): readonly string[];
  /** @internal The streams of the control API that are open. */
  openStreams?(): number;
  features(): ReadonlyMap<string, RunningFeature>;
};

/** What another feature offers. Name it in `needs`, so that it runs. */
export function apiOf<Api>({ daemon }: Pick<FeatureContext, "daemon">, feature: Feature<Api>): Api {
  const api = daemon.features().get(feature.name)?.api;
  if (api === undefined)
    throw new CoterieError("INTERNAL", `feature ${feature.name} is not running`);
  return api as Api; // its `start` has returned it
}

/** The routes of the features that have started so far. */
export function routesOf(daemon: Pick<DaemonControl, "features">): Route[] {
  return [...daemon.features().values()].flatMap(({ routes = [] }) => routes);
}

/** @internal */
export type Examination = {
  /** The name of the check, if it is not the feature's. */
  readonly name?: string;
  /** Replaces `problems()`, for a feature that finds out more by asking other members. */
  readonly problems?: readonly Problem[];
  /** What `doctor --all` says if there is no problem. With neither of these, it leaves the check out. */
  readonly passed?: string | undefined;
  readonly skipped?: string;
};
