/** The API server on a socket in a folder of its own, with the real features of a node in memory, and a client. */
import { mkdtempSync, rmSync } from "node:fs";
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type Client, createClient } from "../../src/client/client.ts";
import type { Route } from "../../src/api/route.ts";
import { startFeatures } from "../../src/daemon/start-features.ts";
import { builtInFeatures } from "../../src/features/index.ts";
import { type ApiServer, startApiServer } from "../../src/api/server.ts";
import type { Clock, Metrics } from "../../src/core/ports.ts";
import { createLog } from "../../src/host/observability/log.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock } from "../../src/host/system.ts";
import { createFeatureContext, type TestContext } from "./feature-context.ts";
import { endpointOf } from "../../src/host/platform/network/control-pipe.ts";

export type Fixture = {
  /** Replace those of routes, by name, while the server runs. */
  readonly handlers: Handlers;
  readonly context: TestContext;
  readonly routes: readonly Route[];
  readonly client: Client;
  readonly control: ApiServer;
  readonly metrics: Metrics;
  readonly folder: string;
  readonly socketPath: string;
  /** Stops the server and removes the folder. */
  close(): Promise<void>;
};

type Handlers = Map<string, Route["handle"]>;

/** Routes whose handlers can be replaced while a server has them. */
export function replaceable(routes: readonly Route[], handlers: Handlers): Route[] {
  return routes.map((route) => ({
    ...route,
    handle: (given) => (handlers.get(route.name) ?? route.handle)(given),
  }));
}

export async function startFixture(
  clock: Clock = systemClock,
  given?: TestContext,
): Promise<Fixture> {
  const folder = mkdtempSync(join(tmpdir(), "coterie-control-"));
  const socketPath = join(folder, "control.sock");
  const metrics = createMetrics();
  const handlers: Handlers = new Map();
  const context = given ?? (await createFeatureContext());
  const features = await startFeatures(builtInFeatures, context);
  const routes = replaceable(features.routes, handlers);
  const control = await startApiServer({
    routes,
    socketPath,
    log: context.log,
    metrics,
    clock,
    version: "0.1.0",
  });
  return {
    handlers,
    context,
    routes,
    client: createClient(socketPath),
    control,
    metrics,
    folder,
    socketPath,
    async close() {
      await control.stop();
      await features.stop();
      context.stop();
      rmSync(folder, { recursive: true });
    },
  };
}

/** A server with these routes only, on the socket of a data directory of its own. It ends with the test. */
export async function serveRoutes(
  routes: readonly Route[],
): Promise<{ readonly dataDir: string; readonly socketPath: string; readonly client: Client }> {
  const dataDir = mkdtempSync(join(tmpdir(), "coterie-routes-"));
  const socketPath = join(dataDir, "control.sock");
  const metrics = createMetrics();
  const clock = systemClock;
  const { log } = createLog({ clock, level: "info", format: "text", write: () => undefined });
  const server = await startApiServer({
    routes,
    socketPath,
    log,
    metrics,
    clock,
    version: "0.1.0",
  });
  onTestFinished(async () => {
    await server.stop();
    rmSync(dataDir, { recursive: true });
  });
  return { dataDir, socketPath, client: createClient(socketPath) };
}

/** The machine's clock, with all delays made shorter. */
export function hurriedClock(factor: number): Clock {
  return {
    ...systemClock,
    after: (delayMs, run) => systemClock.after(delayMs / factor, run),
    sleep: (delayMs, signal) => systemClock.sleep(delayMs / factor, signal),
  };
}

export type RawAnswer = { status: number; headers: IncomingHttpHeaders; text: string };

/** A request with nothing added or checked, unlike those of the client. */
export function ask(
  socketPath: string,
  method: string,
  path: string,
  options: { headers?: OutgoingHttpHeaders; body?: string | Uint8Array } = {},
): Promise<RawAnswer> {
  return new Promise((resolve, reject) => {
    const headers = { host: "localhost", ...options.headers };
    const target = { socketPath: endpointOf(socketPath), method, path };
    const sent = request({ ...target, headers, agent: false, setHost: false });
    sent.on("error", reject);
    sent.on("response", (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("error", reject);
      response.on("data", (chunk: string) => (text += chunk));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text });
      });
    });
    sent.end(options.body);
  });
}

/** Sends bytes as they are (and with `end` no more) and resolves with all that comes back until the server closes. */
export function rawExchange(
  socketPath: string,
  bytes: string | Uint8Array,
  { end = false } = {},
): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    const socket = connect(endpointOf(socketPath), () =>
      end ? socket.end(bytes) : socket.write(bytes),
    );
    socket.setEncoding("utf8");
    socket.on("data", (chunk: string) => (text += chunk));
    socket.on("error", () => undefined); // a reset after the answer; "close" follows
    socket.on("close", () => resolve(text));
  });
}

export function errorCode(answer: RawAnswer): string {
  return (JSON.parse(answer.text) as { error: { code: string } }).error.code;
}

/** Resolves when the condition holds; rejects after `withinMs`. */
export async function until(condition: () => boolean, withinMs = 10_000): Promise<void> {
  const endMs = performance.now() + withinMs;
  while (!condition()) {
    if (performance.now() > endMs) throw new Error("the condition did not come true in time");
    await systemClock.sleep(2);
  }
}

export async function* chunked(
  bytes: string | Uint8Array,
  size = 65_536,
): AsyncGenerator<Uint8Array> {
  const whole = Buffer.from(bytes);
  for (let at = 0; at < whole.length; at += size) yield whole.subarray(at, at + size);
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  return Buffer.concat(await collect(chunks)).toString();
}
