/**
 * User events: signed messages that applications send to whichever members are subscribed at the moment, as in Serf.
 * They are delivered at most once and never stored.
 */
import type { Feature } from "../../framework/feature.ts";
import { eventRoutes } from "./routes.ts";
import { UserEvents } from "./user-events.ts";

export const feature: Feature<UserEvents> = {
  name: "events",
  start: (context) => {
    const api = new UserEvents(context);
    return { api, routes: eventRoutes(api), stop: () => api.stop() };
  },
};
