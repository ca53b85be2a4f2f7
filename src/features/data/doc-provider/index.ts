/**
 * The daemon's half of `DocProvider`, which keeps a Yjs document of any shape in a log. A room has the presence of its clients, which is
 * never stored, and which only the readers of the log get.
 */
import type { Feature } from "../../framework/feature.ts";
import { LogSearch } from "./rooms/log-search.ts";
import { Rooms } from "./rooms/rooms.ts";
import { roomRoutes } from "./rooms/routes.ts";

export const feature: Feature = {
  name: "document rooms",
  start(context) {
    const rooms = new Rooms(context);
    const search = new LogSearch(context);
    return {
      routes: roomRoutes(context, rooms, search),
      stop: () => {
        search.stop();
        rooms.stop();
      },
    };
  },
};
