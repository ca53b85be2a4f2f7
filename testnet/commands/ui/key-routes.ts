/** Lets the page write a key on one node, and read on all its value and how that arrived, in the default namespace. */
import { hash } from "node:crypto";
import { Type } from "typebox";
import { plainValueBody } from "../../../src/api/plain-value.ts";
import { jsonReply } from "../../../src/api/reply.ts";
import { defineRoute } from "../../../src/api/route.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { defaultNamespace as ns, keyProblem } from "../../../src/core/ids.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { findDifferingKey } from "./differing-key.ts";
import type { Arrival, NodeValue } from "./messages.ts";
import type { Pace } from "./pace.ts";
import { runningNode } from "./running-node.ts";
import { answerMsMax } from "./watch-testnet.ts";

const shownCharsMax = 100;

const KeyQuery = Type.Object({ key: Type.String() }, { additionalProperties: false });
const KeyValues = Type.Object({
  key: Type.String(),
  nodes: Type.Array(Type.Unsafe<NodeValue>({})),
});
const FoundKey = Type.Object({ key: Type.Union([Type.String(), Type.Null()]) });
const PutRequest = Type.Object(
  { node: Type.Integer({ minimum: 0 }), key: Type.String(), value: Type.String() },
  { additionalProperties: false },
);

export function keyRoutes(testnet: LiveTestnet, pace: Pace) {
  return [
    defineRoute("GET /v1/values", {
      summary: "Get the value of a key on each node that answers, and how it arrived",
      query: KeyQuery,
      response: { as: "json", schema: KeyValues },
      handle: async ({ query: { key } }) => {
        requireKey(key);
        const values = await Promise.all(testnet.live().map((live) => valueOn(live, key)));
        return jsonReply({ key, nodes: values.filter((value) => value !== undefined) });
      },
    }),
    defineRoute("GET /v1/differing-key", {
      summary: "Find a key on which the nodes disagree",
      response: { as: "json", schema: FoundKey },
      handle: async () => jsonReply({ key: await findDifferingKey(testnet.live()) }),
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

/** Undefined if the node does not answer. */
async function valueOn(live: LiveNode, key: string): Promise<NodeValue | undefined> {
  try {
    const [text, arrival] = await Promise.all([
      textOn(live, key).catch(nullIfMissing),
      arrivalOn(live, key).catch(nullIfMissing),
    ]);
    const { index } = live.node;
    if (text === null) return { index, text, hash: "", arrival };
    return { index, text: shorten(text), hash: hash("sha256", text), arrival };
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    return undefined;
  }
}

function nullIfMissing(error: unknown): null {
  if (error instanceof CoterieError && error.code === "NOT_FOUND") return null;
  throw error;
}

async function textOn({ client }: LiveNode, key: string): Promise<string> {
  const input = { ns, key, timeoutMs: answerMsMax };
  const { value, valueBase64 } = await client.request("GET /v1/kv/{ns}/{key}", input);
  return valueBase64 === undefined ? asText(value) : `base64: ${valueBase64}`;
}

/** Each node is asked for itself. A whole trace would connect its node to all others, and so change the network that the page draws. */
async function arrivalOn({ client }: LiveNode, key: string): Promise<Arrival | null> {
  const input = { ns, key, query: { local: true }, timeoutMs: answerMsMax };
  const { batch, members } = await client.request("GET /v1/trace/{ns}/{key}", input);
  const { via, from, receivedAt: at } = members[0]!;
  return via === null || at === null ? null : { batch, via, from, at };
}

function asText(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function shorten(text: string): string {
  return text.length <= shownCharsMax ? text : `${text.slice(0, shownCharsMax).toWellFormed()}…`;
}
