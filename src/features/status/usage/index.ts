/** Shows what takes this node's disk space, and how to free it. It counts only on request. */
import type { Feature } from "../../framework/feature.ts";
import { feature as files } from "../../files/shares/index.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { feature as jobs } from "../../programs/jobs/index.ts";
import { usageRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "usage",
  needs: [files, folders, jobs],
  start: (context) => ({ routes: usageRoutes(context) }),
};
