/** Logs that merge: items of all members in one order, by their timestamps. */
import type { Feature } from "../../framework/feature.ts";
import { LogCompactor } from "./compactor.ts";
import { logRoutes } from "./routes.ts";

export const feature: Feature<LogCompactor> = {
  name: "logs",
  start(context) {
    const compactor = new LogCompactor(context);
    return { api: compactor, routes: logRoutes(context, compactor) };
  },
};
