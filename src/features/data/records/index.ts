/** Records: keys with named fields that merge, and that a deletion removes as a whole. */
import type { Feature } from "../../framework/feature.ts";
import { recordRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "records",
  start: (context) => ({ routes: recordRoutes(context) }),
};
