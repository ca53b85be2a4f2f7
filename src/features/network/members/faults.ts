/** Network faults that tests inject into this node's transport; only daemons started with `--enable-faults` take them. */
import { type Static, Type } from "typebox";
import { defineRoute } from "../../../api/route.ts";
import { jsonReply } from "../../../api/reply.ts";
import { Ok } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/** Applied to everything that one peer sends to this node. */
export const LinkFaults = Type.Object(
  {
    peerId: Type.String(),
    latencyMs: Type.Optional(Type.Number({ minimum: 0, maximum: 60_000 })),
    jitterMs: Type.Optional(Type.Number({ minimum: 0, maximum: 60_000 })),
    loss: Type.Optional(
      Type.Number({
        minimum: 0,
        maximum: 1,
        description: "probability of a simulated retransmission",
      }),
    ),
    bitsPerSecond: Type.Optional(Type.Number({ minimum: 1_000, maximum: 1e12 })),
    stall: Type.Optional(
      Type.Boolean({ description: "connections stay open but deliver no bytes" }),
    ),
    silent: Type.Optional(
      Type.Boolean({ description: "dials time out, and a close by the peer goes unnoticed" }),
    ),
    resetPerSecond: Type.Optional(
      Type.Number({ minimum: 0, maximum: 1, description: "probability for each connection" }),
    ),
  },
  { title: "LinkFaults", additionalProperties: false },
);
export type LinkFaults = Static<typeof LinkFaults>;

/** The complete set of faults: setting it removes all others. */
export const InjectedFaults = Type.Object(
  {
    blockedPeers: Type.Array(Type.String(), { maxItems: 10_000 }),
    links: Type.Optional(Type.Array(LinkFaults, { maxItems: 10_000 })),
  },
  { title: "InjectedFaults", additionalProperties: false },
);
export type InjectedFaults = Static<typeof InjectedFaults>;

export async function injectFaults(
  net: FeatureContext["net"],
  { blockedPeers, links = [] }: InjectedFaults,
): Promise<void> {
  const shapes = new Map(links.map(({ peerId, ...shape }) => [peerId, shape]));
  if (shapes.size < links.length) {
    throw new CoterieError("BAD_REQUEST", "two links name the same peer");
  }
  net.setShapes(shapes);
  await net.setBlocked(blockedPeers);
}

export function faultRoutes({ net }: Pick<FeatureContext, "net">) {
  return [
    defineRoute("GET /v1/faults", {
      summary: "Get the injected network faults",
      response: { as: "json", schema: InjectedFaults },
      handle: () => {
        const links = [...net.shapes()].map(([peerId, shape]) => ({ peerId, ...shape }));
        return jsonReply({ blockedPeers: [...net.blocked()], links });
      },
    }),
    defineRoute("PUT /v1/faults", {
      summary: "Replace the injected network faults (requires --enable-faults)",
      body: { as: "json", schema: InjectedFaults },
      response: { as: "json", schema: Ok },
      handle: async ({ body }) => {
        await injectFaults(net, body.value);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
