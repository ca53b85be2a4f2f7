/** Sets that merge: of a concurrent addition and removal the addition wins. */
import type { Feature } from "../../framework/feature.ts";
import { setRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "sets",
  start: (context) => ({ routes: setRoutes(context) }),
};
