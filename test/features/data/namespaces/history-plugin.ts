/** A plugin that asks its neighbour for the history of a private namespace, whether or not it has access. */
import { Type } from "typebox";
import { jsonReply } from "../../../../src/api/reply.ts";
import { defineRoute } from "../../../../src/api/route.ts";
import { versionAsker } from "../../../../src/features/safety/sync/version-questions.ts";
import {
  decodeScopeFrame,
  encodeScopeFrame,
  historyRunBytes,
} from "../../../../src/private-namespaces/frames.ts";
import { timestampMax } from "../../../../src/state/hybrid-clock.ts";
import { asBuiltIn } from "../../../support/built-in-feature.ts";

export const feature = asBuiltIn({
  name: "history-questions",
  start(context) {
    const { net, node } = context;
    const route = defineRoute("POST /v1/history-questions", {
      summary: "Ask for the history of the only private namespace, and for versions of its key k",
      response: { as: "json", schema: Type.Unknown() },
      handle: async ({ signal }) => {
        const [peer, scope] = [[...net.connected()][0]!, node.scopes.policies.all()[0]!.id];
        const stream = await net.openScope(peer, signal);
        const run = "00".repeat(historyRunBytes);
        await stream.send(encodeScopeFrame({ kind: "historyRequest", scope, run, offset: 0 }));
        const frames = await Array.fromAsync(stream.frames);
        await stream.close();
        const question = { key: "k", span: { after: 0n, before: timestampMax } };
        return jsonReply({
          answer: decodeScopeFrame(frames[0]!).kind,
          hasSecret: Buffer.concat(frames).includes("secret"),
          versions: await versionAsker(context)(peer, `@${scope}`, [question], signal).catch(
            () => "refused",
          ),
        });
      },
    });
    return { routes: [route] };
  },
});
