/** Follows one write through the network: when each member received it, from which peer, and by which protocol. */
import type { Feature } from "../../framework/feature.ts";
import { answerTraces } from "./responder.ts";
import { traceRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "trace",
  start: (context) => ({ routes: traceRoutes(context), stop: answerTraces(context) }),
};
