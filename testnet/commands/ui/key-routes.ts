/** Lets the page write a key on one node, and read on all its value and how that arrived, in the default namespace. */
import QuickLRU from "quick-lru";
import { Type } from "typebox";
import { plainValueBody } from "../../../src/api/plain-value.ts";
import { jsonReply } from "../../../src/api/reply.ts";
import { defineRoute } from "../../../src/api/route.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { defaultNamespace as ns, keyProblem } from "../../../src/core/ids.ts";
import type { LiveTestnet } from "../../lab/processes/nodes.ts";
import { KeyHistory } from "./key-history.ts";
import { readKeyReport } from "./key-report.ts";
import type { KeyView } from "./messages.ts";
import type { Pace } from "./pace.ts";
import type { RecentKeys } from "./recent-keys.ts";
import { runningNode } from "./running-node.ts";

const rememberedKeysMax = 100;

const KeyQuery = Type.Object({ key: Type.String() }, { additionalProperties: false });
const PutRequest = Type.Object(
  { node: Type.Integer({ minimum: 0 }), key: Type.String(), value: Type.String() },
  { additionalProperties: false },
);

export function keyRoutes(testnet: LiveTestnet, pace: Pace, recent: RecentKeys) {
  const histories = new QuickLRU<string, KeyHistory>({ maxSize: rememberedKeysMax });
  return [
    defineRoute("GET /v1/values", {
      summary: "Get the value of a key on each node that answers, and how it arrived",
      query: KeyQuery,
      response: { as: "json", schema: Type.Unsafe<KeyView>({}) },
      handle: async ({ query: { key }, signal }) => {
        requireKey(key);
        const indexOf = new Map(testnet.record().nodes.map(({ peerId, index }) => [peerId, index]));
        const results = await Promise.allSettled(
          testnet.live().map((live) => {
            const element = recent.latestElement(live.node.index, key);
            return readKeyReport(live, { key, element, indexOf });
          }),
        );
        signal.throwIfAborted(); // A later request may already have recorded newer reports.
        const reports = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
        const history = histories.get(key) ?? new KeyHistory();
        histories.set(key, history);
        return jsonReply({ key, ...history.update(reports) });
      },
    }),
    defineRoute("POST /v1/put", {
      summary: "Write a key on one node",
      body: { as: "json", schema: PutRequest },
      response: { as: "json", schema: Type.Object({ name: Type.String() }) },
      handle: async ({ body }) => {
        const { node, key, value } = body.value;
        requireKey(key);
        const live = runningNode(testnet, node);
        await live.client.request("PUT /v1/kv/{ns}/{key}", {
          ns,
          key,
          ...plainValueBody(value, key),
        });
        pace.hurry();
        return jsonReply({ name: live.node.name });
      },
    }),
  ];
}

function requireKey(key: string): void {
  const problem = keyProblem(key);
  if (problem !== undefined) throw new CoterieError("BAD_KEY", problem);
}
