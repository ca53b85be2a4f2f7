import type { Route } from "../api/route.ts";
import { withRetries } from "../features/framework/absent-members.ts";
import {
  type DaemonControl,
  type Feature,
  type FeatureContext,
  routesOf,
  type RunningFeature,
} from "../features/framework/feature.ts";
import { afterFirstSync, needsFirstSync } from "../features/framework/first-sync.ts";
import { pluginContext, type PluginFeature } from "../features/framework/plugin-interface.ts";
import { withRefusals } from "../features/framework/refused-routes.ts";
import { PluginGuard } from "./plugin-guard.ts";

export type StartContext = Omit<FeatureContext, "daemon"> & {
  readonly daemon: Omit<DaemonControl, "features">;
};

const withNeeded = (feature: Feature): Feature[] => [
  ...(feature.needs ?? []).flatMap(withNeeded),
  feature,
];

const isAboutNamespace = ({ path }: Route): boolean => path.includes("{ns}");
const isWrapped = (route: Route): boolean => isAboutNamespace(route) || needsFirstSync(route);

function withRoutes(feature: RunningFeature, wrap: (route: Route) => Route): RunningFeature {
  if (feature.routes?.some(isWrapped) !== true) return feature;
  return Object.create(feature, { routes: { value: feature.routes.map(wrap) } }) as RunningFeature;
}

/** Starts features in order, each after those that it needs. `stop` stops them in reverse; one that fails to stop does not keep the others from it. */
export async function startFeatures(
  features: readonly Feature[],
  context: StartContext,
  plugins: readonly { readonly feature: PluginFeature; readonly path: string }[] = [],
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
  const interceptors: RunningFeature[] = [];
  const intercepted = (route: Route): Route => {
    if (!isAboutNamespace(route)) return route;
    const handle: Route["handle"] = (request) => {
      for (const feature of interceptors) {
        const reply = feature.intercept!(route, request);
        if (reply !== undefined) return reply;
      }
      return route.handle(request);
    };
    return { ...route, handle };
  };
  const builtIn = new Set(features.flatMap(withNeeded));
  const wrapped = (started: RunningFeature): RunningFeature =>
    withRoutes(started, (route) => afterFirstSync(context, intercepted(route)));
  try {
    for (const feature of builtIn) {
      const log = context.log.child(feature.name);
      const started = await feature.start({ ...context, log, daemon });
      if (started.intercept) interceptors.push(started);
      running.set(feature.name, wrapped(started));
    }
    const builtInNames = new Set(running.keys());
    for (const [feature, path] of new Map(plugins.map((each) => [each.feature, each.path]))) {
      const name = typeof feature.name === "string" ? feature.name : path;
      const guard = new PluginGuard(name, path, context);
      const own = pluginContext({ ...context, log: context.log.child(name) }, guard.metrics);
      const guarded = guard.guard(await feature.start(own), running.has(name));
      // A plugin must not take the place of a built-in feature.
      running.set(builtInNames.has(name) ? `plugin ${name}` : name, wrapped(guarded));
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const all = [...running.values()];
  return {
    running,
    routes: routesOf(daemon).map((route) => withRefusals(context, withRetries(context, route))),
    drain: () => all.flatMap((feature) => feature.drain?.() ?? []),
    stop,
  };
}
