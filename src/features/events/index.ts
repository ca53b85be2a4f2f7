/**
 * User events: signed messages that applications send to whichever members are subscribed at the moment, as in Serf.
 * They are delivered at most once and never stored. Neither is the presence in rooms, which only the readers of a log get.
 */
import type { Feature } from "../feature.ts";
import { LogSearch } from "../doc-provider/rooms/log-search.ts";
import { Rooms } from "../doc-provider/rooms/rooms.ts";
import { roomRoutes } from "../doc-provider/rooms/routes.ts";
import { eventRoutes } from "./routes.ts";
import { UserEvents } from "./user-events.ts";

export const feature: Feature<UserEvents> = {
  name: "events",
  start: (context) => {
    const api = new UserEvents(context);
    const rooms = new Rooms(context);
    const search = new LogSearch(context);
    return {
      api,
      routes: [...eventRoutes(api), ...roomRoutes(context, rooms, search)],
      stop: () => {
        search.stop();
        rooms.stop();
      },
    };
  },
};
