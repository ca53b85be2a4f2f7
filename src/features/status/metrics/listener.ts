/**
 * Serves the metrics over TCP, for a Prometheus server. It answers `GET /metrics` and refuses everything else. There is no
 * access control: the page is read-only, and has no names, keys or addresses.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { toCoterieError } from "../../../core/errors.ts";
import type { Log } from "../../../core/ports.ts";
import { prometheusType } from "./prometheus.ts";

const connectionsMax = 16;
const requestMsMax = 10_000;

export function createMetricsServer(collect: () => Promise<string>, log: Log): Server {
  const server = createServer({ requestTimeout: requestMsMax }, (request, response) => {
    respond(request, response, collect).catch((error: unknown) => {
      log.warn("could not serve metrics", { reason: toCoterieError(error).message });
      response.writeHead(500).end();
    });
  });
  server.maxConnections = connectionsMax;
  return server;
}

async function respond(
  { method = "", url = "" }: IncomingMessage,
  response: ServerResponse,
  collect: () => Promise<string>,
): Promise<void> {
  const [path] = url.split("?");
  if (path !== "/metrics") {
    response.writeHead(404).end();
  } else if (method !== "GET" && method !== "HEAD") {
    response.writeHead(405, { allow: "GET, HEAD" }).end();
  } else {
    const text = await collect();
    response.writeHead(200, { "content-type": prometheusType }).end(text);
  }
}
