/**
 * Metrics of the node, for Prometheus and programs that read its format: on the control socket, and over TCP if the setting
 * `metrics.listen` names an address.
 */
import { LocalPort } from "../../../api/local-port.ts";
import { parseIpEndpoint } from "../../../config/ip-endpoint.ts";
import type { Feature } from "../../framework/feature.ts";
import { portProblems } from "../../framework/reporting.ts";
import { collectMetrics } from "./collect.ts";
import { createMetricsServer } from "./listener.ts";
import { metricsRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "metrics",
  async start(context) {
    const routes = metricsRoutes(context);
    const endpoint = parseIpEndpoint(context.config().metrics.listen);
    if (endpoint === undefined) return { routes };
    const server = createMetricsServer(() => collectMetrics(context), context.log);
    const port = new LocalPort(server, endpoint, context);
    await port.listenWhenFree();
    return {
      routes,
      problems: () => portProblems("metrics.listen", port),
      examine: () => ({ name: "metrics.listen" }),
      stop: () => {
        const closed = port.close();
        server.closeAllConnections();
        return closed;
      },
    };
  },
};
