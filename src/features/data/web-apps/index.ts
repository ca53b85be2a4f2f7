/**
 * Web applications: pages that use a namespace of this node with a token, over HTTP. The port is open only if the setting
 * `web.listen` names an address.
 */
import { parseIpEndpoint } from "../../../config/ip-endpoint.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Feature } from "../../framework/feature.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { portProblems } from "../../framework/reporting.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import { tokenRoutes } from "./routes.ts";
import { WebServer } from "./server.ts";
import { namespaceIdFor } from "./token-binding.ts";
import { Tokens } from "./tokens.ts";

const backupFiles = ["tokens.json"];

export const feature: Feature = {
  name: "web",
  async start(context) {
    const tokens = new Tokens({
      ...context,
      path: context.paths.tokens,
      namespaceIdFor: (token) => namespaceIdFor(context, token),
    });
    const endpoint = parseIpEndpoint(context.config().web.listen);
    const server = endpoint && new WebServer({ ...context, tokens }, endpoint);
    const loading = new RetriedStart(context, {
      failure: "cannot serve web applications",
      attempt: async () => {
        await tokens.load();
        await tokens.bindAll().catch((error: unknown) => {
          const { message: reason } = toCoterieError(error);
          context.log.warn("could not tie tokens to their namespaces; their next use will", {
            reason,
          });
        });
        await server?.port.listenWhenFree();
      },
    });
    await loading.run();
    return {
      routes: tokenRoutes(tokens, server),
      problems: () => {
        if (loading.error !== undefined) return [damaged(loading.error.message)];
        return server === undefined ? [] : portProblems("web.listen", server.port);
      },
      examine: () => ({ name: loading.error === undefined ? "web.listen" : "web applications" }),
      backupFiles,
      stop: async () => {
        await loading.stop();
        await server?.stop();
      },
    };
  },
};

function damaged(reason: string): Problem {
  return warning(
    "TOKENS_UNREADABLE",
    `cannot read the tokens of web applications: ${reason}`,
    "repair or remove tokens.json",
  );
}
