/** Schedules: commands that this node runs at certain times. With a council, each time on one machine only. */
import { scheduleMentions } from "./times-records.ts";
import { plural } from "../../../cli/format.ts";
import { feature as council } from "../../data/council/index.ts";
import type { Feature, Gauge } from "../../framework/feature.ts";
import { messagesOf } from "../../framework/problem.ts";
import { scheduleRoutes } from "./routes.ts";
import { Schedules } from "./schedules.ts";

export const feature: Feature = {
  name: "schedules",
  needs: [council],
  async start(context) {
    const schedules = new Schedules(context);
    await schedules.start();
    context.node.scopes.needs.add((policy) => schedules.needsOf(policy));
    return {
      routes: scheduleRoutes(schedules),
      status: () => ({ count: schedules.count, problems: messagesOf(schedules.problems) }),
      problems: () => schedules.problems,
      gauges: () => [failingGauge(schedules)],
      examine: () => ({ passed: plural(schedules.count, "schedule") }),
      mentions: (succession) => scheduleMentions(context, succession),
      backupFiles: ["schedules.json"],
      drain: () => schedules.drain(),
      stop: () => schedules.stop(),
    };
  },
};

function failingGauge({ problems }: Schedules): Gauge {
  return {
    name: "coterie_schedules_failing",
    help: "Problems of this node's schedules, such as a failed run on any machine.",
    value: problems.length,
  };
}
