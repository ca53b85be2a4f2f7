/** What a plugin gets and gives (docs/reference/plugins.md). It is small, since a release keeps whatever it has offered. */
import type { Route } from "../../api/route.ts";
import type { Config } from "../../config/config.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import type { MemberStatus } from "../../membership/effects.ts";
import type { Entry } from "../../state/format/entry.ts";
import type { KeyRef } from "../../state/storage/tables.ts";
import type { FeatureContext, Gauge } from "./feature.ts";
import type { Problem } from "./problem.ts";

export type PluginFeature = {
  /** Names its section in `coterie status` and its log records. */
  readonly name: string;
  start(context: PluginContext): RunningPlugin | Promise<RunningPlugin>;
};

declare const opaque: unique symbol;

/** The replicated state, for `getRegister` and `listRegisters`. */
export type PluginState = { readonly [opaque]: "state" };

export type PluginContext = {
  readonly identity: { readonly peer: PeerId };
  readonly node: {
    /** Resolves with the timestamp of the entries once they are on disk. */
    write(namespace: string, entries: readonly Entry[]): Promise<bigint>;
    /** Returns a function that unsubscribes. */
    onChange(listener: (keys: readonly KeyRef[]) => void, namespace?: string): () => void;
  };
  readonly state: PluginState;
  readonly members: {
    list(wallMs: number): { peer: PeerId; name: string; status: MemberStatus }[];
    name(peer: PeerId): string | undefined;
  };
  readonly clock: Pick<Clock, "after" | "wallMs">;
  readonly log: Pick<Log, "debug" | "info" | "warn" | "error">;
  readonly metrics: Pick<Metrics, "count">;
  readonly paths: { readonly root: string };
  /** The settings in force; some change while the daemon runs. */
  config(): Config;
};

export type RunningPlugin = {
  readonly routes?: readonly Route[];
  /** Its section of `coterie status --json`. Like `problems` and `gauges`, it must be quick and synchronous. */
  status?(): unknown;
  problems?(): readonly Problem[];
  gauges?(): readonly Gauge[];
  stop?(): void | Promise<void>;
};

/** @internal */
export function pluginContext(
  context: Omit<FeatureContext, "daemon">,
  metrics: PluginContext["metrics"],
): PluginContext {
  const { clock, config, identity, log, members, node, paths, state } = context;
  return {
    identity: { peer: identity.peer },
    node: {
      write: (namespace, entries) => node.write(namespace, entries),
      onChange: (listener, namespace) => node.onChange(listener, namespace),
    },
    // A plugin's own copy of `getRegister` reads it, so it cannot be a mere handle.
    state: state as object as PluginState,
    members: {
      list: (wallMs) =>
        members.list(wallMs).map(({ peer, name, status }) => ({ peer, name, status })),
      name: (peer) => members.name(peer),
    },
    clock: { after: (ms, run) => clock.after(ms, run), wallMs: () => clock.wallMs() },
    log,
    metrics,
    paths: { root: paths.root },
    config,
  };
}
