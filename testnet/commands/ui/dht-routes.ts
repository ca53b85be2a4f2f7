/** Lets the page read a node's routing table, and run a lookup on it. */
import { Type } from "typebox";
import { jsonReply } from "../../../src/api/reply.ts";
import { defineRoute } from "../../../src/api/route.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import type { Pace } from "./pace.ts";
import { runningNode } from "./running-node.ts";
import { answerMsMax } from "./limits.ts";

/** The daemon's replies, which the page gets unchanged. */
export type DhtPeer = Awaited<ReturnType<typeof readTable>>["peers"][number];
export type Lookup = Awaited<ReturnType<typeof lookUp>>;
export type LookupStep = Lookup["steps"][number];

const node = Type.Integer({ minimum: 0 });
const TableQuery = Type.Object({ node }, { additionalProperties: false });
const Table = Type.Object({ node, peers: Type.Array(Type.Unsafe<DhtPeer>({})) });
const LookupRequest = Type.Object({ node, member: Type.String() }, { additionalProperties: false });

export function dhtRoutes(testnet: LiveTestnet, pace: Pace) {
  return [
    defineRoute("GET /v1/routing-table", {
      summary: "List the peers in the routing table of one node",
      query: TableQuery,
      response: { as: "json", schema: Table },
      handle: async ({ query, signal }) => {
        const { peers } = await readTable(runningNode(testnet, query.node), signal);
        return jsonReply({ node: query.node, peers });
      },
    }),
    defineRoute("POST /v1/lookup", {
      summary: "Have one node look up a member in the DHT, and connect to it",
      body: { as: "json", schema: LookupRequest },
      response: { as: "json", schema: Type.Unsafe<Lookup>({}) },
      handle: async ({ body: { value }, signal }) => {
        const lookup = await lookUp(runningNode(testnet, value.node), value.member, signal);
        pace.hurry();
        return jsonReply(lookup);
      },
    }),
  ];
}

function readTable({ client }: LiveNode, signal: AbortSignal) {
  return client.request("GET /v1/dht", { signal, timeoutMs: answerMsMax });
}

function lookUp({ client }: LiveNode, member: string, signal: AbortSignal) {
  return client.request("POST /v1/dht/find", { json: { member }, signal });
}
