/** Tells other members how this node is, for their `coterie status --all`. The routes of this folder belong to `admin`. */
import type { Feature } from "../../framework/feature.ts";
import { serveReports } from "./member-report.ts";

export const feature: Feature = {
  name: "member-health",
  start: (context) => ({ stop: serveReports(context) }),
};
