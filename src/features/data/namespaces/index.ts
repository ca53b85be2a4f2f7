/** Private namespaces: creating, joining and managing them. Their data is served by the routes of each type. */
import { policyMentions } from "./succession.ts";
import { logAccessChanges } from "./access-log.ts";
import { plural } from "../../../cli/format.ts";
import { scopeDataSets } from "../../../durability/scope-data.ts";
import { feature as counters } from "../counters/index.ts";
import { feature as documents } from "../documents/index.ts";
import { feature as erasures } from "../erasures/index.ts";
import { feature as exportAndImport } from "../export/index.ts";
import { apiOf, type Examination, type Feature, type Gauge } from "../../framework/feature.ts";
import { feature as kv } from "../kv/index.ts";
import { feature as logs } from "../logs/index.ts";
import type { ResolverContext } from "../../framework/namespace-resolver.ts";
import { feature as notices } from "../../safety/notices/index.ts";
import { messagesOf } from "../../framework/problem.ts";
import { feature as records } from "../records/index.ts";
import { feature as sets } from "../sets/index.ts";
import { Forwarder } from "./forwarding/forwarder.ts";
import { HolderServer } from "./forwarding/holder-server.ts";
import { forwardPurpose } from "./forwarding/protocol.ts";
import { problemsOf } from "./problems.ts";
import { joinedNamespaces } from "./protections.ts";
import { namespaceRoutes } from "./routes.ts";
import { heldSummaries } from "./views.ts";

export const feature: Feature = {
  name: "namespaces",
  // other members can forward requests for their routes as soon as this feature starts
  needs: [counters, documents, erasures, exportAndImport, kv, logs, notices, records, sets],
  start: (context) => {
    const [forwarder, server] = [new Forwarder(context), new HolderServer(context)];
    const stopServing = context.net.bulk.on(forwardPurpose, server);
    apiOf(context, notices).watch(joinedNamespaces(context));
    const stopLogging = logAccessChanges(context);
    return {
      intercept: (route, request) => forwarder.intercept(route, request),
      drain: () =>
        [server.drain()].filter(Boolean).map((count) => plural(count, "forwarded request")),
      stop: () => {
        stopLogging();
        stopServing();
        server.stop();
        forwarder.stop();
      },
      routes: namespaceRoutes(context),
      dataSets: () => scopeDataSets(context.node.scopes, context.clock),
      mentions: (succession) =>
        context.node.scopes.policies.all().flatMap((policy) => policyMentions(policy, succession)),
      status: () => ({
        held: heldSummaries(context),
        problems: messagesOf(problemsOf(context)),
      }),
      problems: () => problemsOf(context),
      gauges: () => [problemsGauge(context)],
      examine: () => examine(context),
    };
  },
};

function problemsGauge(context: ResolverContext): Gauge {
  return {
    name: "coterie_private_namespace_problems",
    help: "Warnings about the private namespaces that this node holds.",
    value: problemsOf(context).length,
  };
}

function examine({ node }: ResolverContext): Examination {
  const { length } = node.scopes.held();
  const passed = length === 0 ? undefined : plural(length, "copy", "copies");
  return { name: "private namespaces", passed };
}
