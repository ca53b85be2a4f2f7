import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import type { PageServer } from "../../../pages/page-server.ts";

export const PageAddress = Type.Object(
  {
    url: Type.String({
      description:
        "signs one browser in, within five minutes; without its fragment, it can be bookmarked",
    }),
  },
  { title: "PageAddress" },
);
export type PageAddress = Static<typeof PageAddress>;

export function uiRoutes(server: PageServer) {
  return [
    defineRoute("POST /v1/ui", {
      summary: "Serve the page that shows the network on a loopback port, and get its address",
      response: { as: "json", schema: PageAddress },
      handle: async () => jsonReply({ url: await server.createAddress() }),
    }),
  ];
}
