import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { TokenInfo, TokenTerms, type Tokens } from "./tokens.ts";
import type { WebServer } from "./server.ts";

const Url = Type.Union([Type.String(), Type.Null()], {
  description:
    "where web applications reach this node; null if `web.listen` is off, or another program uses that port",
});

export const CreatedToken = Type.Object(
  {
    token: Type.String({ description: "shown only here" }),
    url: Url,
    info: TokenInfo,
  },
  { title: "CreatedToken" },
);
export type CreatedToken = Static<typeof CreatedToken>;

export const TokenList = Type.Object(
  { url: Url, tokens: Type.Array(TokenInfo) },
  { title: "TokenList" },
);
export type TokenList = Static<typeof TokenList>;

export function tokenRoutes(tokens: Tokens, server: WebServer | undefined) {
  const url = (): string | null => server?.url ?? null;
  return [
    defineRoute("GET /v1/tokens", {
      summary: "List the tokens of web applications",
      response: { as: "json", schema: TokenList },
      handle: () => jsonReply({ url: url(), tokens: tokens.list() }),
    }),
    defineRoute("POST /v1/tokens/{name}", {
      summary: "Create a token, with which a web application can use a namespace",
      body: { as: "json", schema: TokenTerms },
      response: { as: "json", schema: CreatedToken },
      handle: async ({ params, body }) => {
        const { secret, info } = await tokens.create(params.name, body.value);
        return jsonReply({ token: secret, url: url(), info });
      },
    }),
    defineRoute("DELETE /v1/tokens/{name}", {
      summary: "Revoke a token and close its open streams",
      response: { as: "json", schema: Ok },
      handle: async ({ params }) => {
        await tokens.remove(params.name);
        server?.endSession(params);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
