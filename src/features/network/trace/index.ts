/** Follows one write through the network: when each member received it, from which peer, and by which protocol. */
import type { Feature } from "../../framework/feature.ts";
import { tracePurpose } from "./protocol.ts";
import { TraceResponder } from "./responder.ts";
import { traceRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "trace",
  start: (context) => {
    const stop = context.net.bulk.on(tracePurpose, new TraceResponder(context));
    return { routes: traceRoutes(context), stop };
  },
};
