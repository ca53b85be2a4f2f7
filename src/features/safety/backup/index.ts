/** Backups of a running node, which `coterie restore` turns into a node again. */
import type { Feature } from "../../framework/feature.ts";
import { backupRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "backup",
  start: (context) => ({ routes: backupRoutes(context) }),
};
