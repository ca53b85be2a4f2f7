/** Opens a WebSocket step by step: TCP, the proxy's tunnel, TLS and the HTTP upgrade. */
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import tls from "node:tls";
import { WebSocket } from "ws";
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { type Endpoint, endpointOf, type ProxyServer } from "../../../core/proxy-url.ts";
import { netLimits } from "../limits.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import { type OpenWebSocket, webSocketOptions } from "./connection.ts";
import { failure, hints, reasonOf, statusFailure } from "./failures.ts";
import { proxyFor } from "./proxy-setting.ts";
import { httpTunnel, socksTunnel } from "./tunnel.ts";

type FirstHop = { readonly socket: Socket; readonly proxy?: ProxyServer };

/** Created on first use, since reading the system's certificates takes time and memory. */
let secureContext: tls.SecureContext | undefined;

/** Takes the value of `network.proxy`. Throws `UNREACHABLE`, naming the step that failed. */
export async function connectWeb(
  url: URL,
  setting: string,
  signal: AbortSignal,
): Promise<OpenWebSocket> {
  const hop = await firstHop(url, setting, signal);
  const { proxy } = hop;
  let { socket } = hop;
  const step = <T>(name: string, hint: string, work: Promise<T>): Promise<T> =>
    raceSignal(work, signal).catch((error: unknown) => {
      hop.socket.destroy();
      if (error instanceof CoterieError) throw error;
      throw failure(`${name} failed: ${reasonOf(error)}`, hint);
    });
  if (proxy?.scheme === "https") {
    const who = `the proxy ${proxy.name}`;
    socket = await step(`TLS with ${who}`, hints.proxy, secure(socket, proxy, who));
  }
  if (proxy !== undefined) {
    const tunnel = proxy.scheme.startsWith("socks") ? socksTunnel : httpTunnel;
    const name = `the tunnel to ${url.host} through the proxy ${proxy.name}`;
    await step(name, hints.proxy, tunnel(socket, proxy, url));
  }
  if (url.protocol === "wss:") {
    const securing = secure(socket, endpointOf(url), url.host);
    socket = await step(`TLS with ${url.host}`, hints.direct, securing);
  }
  const name = `the WebSocket upgrade at ${url.href}`;
  const websocket = await step(name, hints.upgrade, upgrade(socket, url));
  return { websocket, socket, proxy: proxy?.name };
}

/** Checks the steps of `connectWeb`, and returns the proxy that it used. */
export async function probeWeb(
  url: URL,
  setting: string,
  signal: AbortSignal,
): Promise<{ proxy: string | undefined }> {
  const { websocket, proxy } = await connectWeb(url, setting, signal);
  websocket.terminate();
  return { proxy };
}

/** Connects to the proxy, or else to the server, since a laptop takes its settings elsewhere. */
async function firstHop(url: URL, setting: string, signal: AbortSignal): Promise<FirstHop> {
  let proxy: ProxyServer | undefined;
  let problem: string | undefined;
  try {
    proxy = proxyFor(url, setting, process.env);
    if (proxy !== undefined) return { socket: await connectTcp(proxy, signal), proxy };
  } catch (error) {
    const reason = reasonOf(error);
    problem = proxy === undefined ? reason : `the proxy ${proxy.name} is unreachable: ${reason}`;
  }
  try {
    return { socket: await connectTcp(endpointOf(url), signal) };
  } catch (error) {
    const direct = `cannot connect directly to ${url.host}: ${reasonOf(error)}`;
    if (problem === undefined) throw failure(direct, hints.direct);
    throw failure(`${problem}; ${direct}`, hints.proxy);
  }
}

async function connectTcp({ host, port }: Endpoint, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  const autoSelectFamilyAttemptTimeout = netLimits.webConnectPerIpMs;
  const socket = connect({ host, port, noDelay: true, autoSelectFamilyAttemptTimeout });
  // An error between two steps must not end the process. The next step fails on the closed socket.
  socket.on("error", () => socket.destroy());
  try {
    const limit = AbortSignal.any([signal, timeoutSignal(netLimits.dialConnectMs)]);
    await once(socket, "connect", { signal: limit });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function secure(socket: Socket, { host }: Endpoint, who: string): Promise<Socket> {
  // The default certificates include NODE_EXTRA_CA_CERTS.
  secureContext ??= tls.createSecureContext({
    ca: [...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])],
  });
  const servername = isIP(host) === 0 ? host : "";
  const secured = tls.connect({ socket, host, servername, secureContext });
  secured.on("error", () => secured.destroy());
  await once(secured, "secureConnect").catch((error: unknown) => {
    if (!secured.authorizationError) throw error;
    const message = `the certificate of ${who} is not trusted: ${reasonOf(error)}`;
    throw failure(message, hints.certificate);
  });
  return secured;
}

async function upgrade(socket: Socket, url: URL): Promise<WebSocket> {
  const websocket = new WebSocket(url, {
    ...webSocketOptions,
    followRedirects: false,
    // Some web application firewalls refuse requests without a user agent.
    headers: { "User-Agent": "coterie" },
    createConnection: () => socket,
  });
  return new Promise((resolve, reject) => {
    websocket.on("error", reject).once("open", () => resolve(websocket));
    websocket.once("unexpected-response", (_request, response) => {
      const hint = (response.statusCode ?? 0) >= 500 ? hints.upstream : hints.upgrade;
      reject(statusFailure(url.href, response, hint));
    });
  });
}
