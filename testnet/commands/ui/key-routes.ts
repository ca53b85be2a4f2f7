/** Lets the page write a key on one node and read it on all, in the default namespace. */
import { hash } from "node:crypto";
import { Type } from "typebox";
import { plainValueBody } from "../../../src/api/plain-value.ts";
import { jsonReply } from "../../../src/api/reply.ts";
import { defineRoute } from "../../../src/api/route.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { defaultNamespace as ns, keyProblem } from "../../../src/core/ids.ts";
import { type LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { findDifferingKey } from "./differing-key.ts";
import type { NodeValue } from "./messages.ts";
import { answerMsMax } from "./watch-testnet.ts";

const shownCharsMax = 100;

const KeyQuery = Type.Object({ key: Type.String() }, { additionalProperties: false });
const KeyValues = Type.Object({
  key: Type.String(),
  nodes: Type.Array(
    Type.Object({
      index: Type.Integer(),
      text: Type.Union([Type.String(), Type.Null()]),
      hash: Type.String(),
    }),
  ),
});
const FoundKey = Type.Object({ key: Type.Union([Type.String(), Type.Null()]) });
const PutRequest = Type.Object(
  { node: Type.Integer({ minimum: 0 }), key: Type.String(), value: Type.String() },
  { additionalProperties: false },
);

export function keyRoutes(dir: string) {
  const testnet = new LiveTestnet(dir);
  return [
    defineRoute("GET /v1/values", {
      summary: "Get the value of a key on each node that answers",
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
        const live = testnet.find(node);
        if (live === undefined) {
          throw new CoterieError("USAGE", `node ${node} is not running; resume or start it first`);
        }
        await live.client.request("PUT /v1/kv/{ns}/{key}", {
          ns,
          key,
          ...plainValueBody(value, key),
        });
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
async function valueOn(
  { node: { index }, client }: LiveNode,
  key: string,
): Promise<NodeValue | undefined> {
  try {
    const input = { ns, key, timeoutMs: answerMsMax };
    const { value, valueBase64 } = await client.request("GET /v1/kv/{ns}/{key}", input);
    const text = valueBase64 === undefined ? asText(value) : `base64: ${valueBase64}`;
    return { index, text: shorten(text), hash: hash("sha256", text) };
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    return error.code === "NOT_FOUND" ? { index, text: null, hash: "" } : undefined;
  }
}

function asText(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function shorten(text: string): string {
  return text.length <= shownCharsMax ? text : `${text.slice(0, shownCharsMax).toWellFormed()}…`;
}
