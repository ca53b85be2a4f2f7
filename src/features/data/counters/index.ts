/** Counters that merge: additions made on both sides of a partition all count. */
import type { Feature } from "../../framework/feature.ts";
import { counterRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "counters",
  start: (context) => ({ routes: counterRoutes(context) }),
};
