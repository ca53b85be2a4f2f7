/** Tells other members how this node is, for their `coterie status --all`. The routes of this folder belong to `admin`. */
import { apiOf, type Feature } from "../../framework/feature.ts";
import { feature as notices } from "../../safety/notices/index.ts";
import { nodeProblems } from "./health-facts.ts";
import { serveReports } from "./member-report.ts";

export const feature: Feature = {
  name: "member-health",
  needs: [notices],
  start(context) {
    apiOf(context, notices).include(() => nodeProblems(context));
    return { stop: serveReports(context) };
  },
};
