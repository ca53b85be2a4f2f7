import type { Route } from "../api/route.ts";
import type {
  Feature,
  RunningFeature,
  FeatureContext,
  DaemonControl,
} from "../features/feature.ts";

const withNeeded = (feature: Feature): Feature[] => [
  ...(feature.needs ?? []).flatMap(withNeeded),
  feature,
];

/** Starts features in order, each after those that it needs. `stop` stops them in reverse; one that fails to stop does not keep the others from it. */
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
    for (const feature of new Set(features.flatMap(withNeeded))) {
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
