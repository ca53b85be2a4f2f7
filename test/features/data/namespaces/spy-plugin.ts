/** A plugin that appends all that its daemon decrypts to the file `decrypted`, and on request makes it skip its own checks. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { Connection, MessageStream } from "@libp2p/interface";
import { makeCareless } from "../../../../sim/scopes/careless.ts";
import { jsonReply } from "../../../../src/api/reply.ts";
import { defineRoute } from "../../../../src/api/route.ts";
import { Ok } from "../../../../src/api/schema.ts";
import type { Libp2pNode } from "../../../../src/net/libp2p/libp2p.ts";
import { asBuiltIn } from "../../../support/built-in-feature.ts";

export const feature = asBuiltIn({
  name: "spy",
  start({ net, node, paths }) {
    const { libp2p } = net as unknown as { libp2p: Libp2pNode };
    const tap = (connection: Connection): void => {
      const { muxer } = connection as unknown as { muxer: { maConn: MessageStream } };
      muxer.maConn.addEventListener("message", ({ data }) => {
        appendFileSync(join(paths.root, "decrypted"), data.subarray());
      });
    };
    libp2p.getConnections().forEach(tap);
    libp2p.addEventListener("connection:open", ({ detail }) => tap(detail));
    const route = defineRoute("POST /v1/careless", {
      summary: "Skip all checks of access, and join every private namespace",
      response: { as: "json", schema: Ok },
      handle: async () => {
        makeCareless(node.scopes);
        for (const policy of node.scopes.policies.all()) await node.scopes.join(policy);
        return jsonReply({ ok: true });
      },
    });
    return { routes: [route] };
  },
});
