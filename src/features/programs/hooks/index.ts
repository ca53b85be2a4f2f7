/** Hooks: commands that this node runs when a key, a member, a folder, its health or a topic has an event. */
import { plural } from "../../../cli/format.ts";
import { feature as events } from "../../network/events/index.ts";
import { type Feature, type Gauge } from "../../framework/feature.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { feature as questions } from "../../network/questions/index.ts";
import { messagesOf } from "../../framework/problem.ts";
import { Hooks } from "./hooks.ts";
import { hookRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "hooks",
  needs: [events, folders, questions],
  async start(context) {
    const hooks = new Hooks(context);
    await hooks.start();
    context.node.scopes.needs.add((policy) => hooks.needsOf(policy));
    return {
      routes: hookRoutes(hooks),
      status: () => ({ count: hooks.list().length, problems: messagesOf(hooks.problems) }),
      problems: () => hooks.problems,
      gauges: () => [failingGauge(hooks)],
      examine: () => ({ passed: plural(hooks.list().length, "hook") }),
      backupFiles: ["hooks.json"],
      stop: () => hooks.stop(),
    };
  },
};

function failingGauge(hooks: Hooks): Gauge {
  const failing = hooks.list().filter(({ problem }) => problem !== null);
  return {
    name: "coterie_hooks_failing",
    help: "Hooks of this node whose last run failed.",
    value: failing.length,
  };
}
