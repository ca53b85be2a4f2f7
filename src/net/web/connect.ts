/** Opens a WebSocket step by step: TCP, the proxy's tunnel, TLS and the HTTP upgrade. */
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import tls from "node:tls";
import { WebSocket } from "ws";
import { raceSignal, settledWithin } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { type Endpoint, endpointOf, type ProxyServer } from "../../core/proxy-url.ts";
import { systemClock } from "../../host/system.ts";
import { lookUpHost, withIps } from "../discovery/resolve-names.ts";
import { netLimits } from "../limits.ts";
import { trustedCertificates } from "./certificates.ts";
import { type OpenWebSocket, webSocketOptions } from "./connection.ts";
import { failure, hints, reasonOf, statusFailure } from "./failures.ts";
import { logIn } from "./proxy-logins.ts";
import { proxyFor } from "./proxy-setting.ts";
import { httpTunnel, socksTunnel } from "./tunnel.ts";

/**
 * Takes the value of `network.proxy`. If the proxy fails or is slow, it also dials directly, since a laptop takes its settings elsewhere.
 * Throws `UNREACHABLE`, naming the step that failed on each route.
 */
export async function connectWeb(
  url: URL,
  setting: string,
  given: AbortSignal,
): Promise<OpenWebSocket> {
  let proxy: ProxyServer | undefined;
  let invalid: Promise<never> | undefined;
  try {
    proxy = proxyFor(url, setting, process.env);
    if (proxy === undefined) return openRoute(url, undefined, given);
  } catch (error) {
    invalid = Promise.reject(failure(reasonOf(error), hints.proxy));
  }
  const decided = new AbortController();
  const signal = AbortSignal.any([given, decided.signal]);
  let proxyProblem = `the proxy ${proxy?.name} does not answer`;
  const proxied = (invalid ?? openRoute(url, proxy, signal)).catch((error: unknown) => {
    proxyProblem = toCoterieError(error).message;
    throw error;
  });
  const failed = new Promise((resolve) => void proxied.catch(resolve));
  const direct = settledWithin(systemClock, netLimits.proxyHeadStartMs, failed)
    .then(() => openRoute(url, undefined, signal))
    .then((opened) => ({ ...opened, proxyProblem }));
  const winner = await Promise.any([proxied, direct]).catch((error: AggregateError) => {
    throw bothFailed(toCoterieError(error.errors[0]), toCoterieError(error.errors[1]));
  });
  decided.abort();
  for (const route of [proxied, direct])
    route.then((each) => each !== winner && each.websocket.terminate()).catch(() => undefined);
  return winner;
}

/** The advice is for the proxy, unless that seems to be absent while the direct route leads somewhere. */
function bothFailed(proxied: CoterieError, direct: CoterieError): CoterieError {
  const isElsewhere = proxied.hint === hints.proxy && !direct.message.startsWith(directPrefix);
  const { hint = hints.proxy } = isElsewhere ? direct : proxied;
  return failure(`${proxied.message}; ${direct.message}`, hint);
}

const directPrefix = "cannot connect directly";

async function openRoute(
  url: URL,
  proxy: ProxyServer | undefined,
  signal: AbortSignal,
): Promise<OpenWebSocket> {
  const tcp = await connectTcp(proxy ?? endpointOf(url), signal).catch((error: unknown) => {
    const reason = reasonOf(error);
    if (proxy) throw failure(`the proxy ${proxy.name} is unreachable: ${reason}`, hints.proxy);
    throw failure(`${directPrefix} to ${url.host}: ${reason}`, hints.direct);
  });
  let socket = tcp;
  const step = <T>(name: string, hint: string, work: Promise<T>): Promise<T> =>
    raceSignal(work, signal).catch((error: unknown) => {
      tcp.destroy();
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
    const ask = (): Promise<void> => raceSignal(tunnel(socket, proxy, url), signal);
    await step(name, hints.proxy, logIn(proxy, ask));
  }
  if (url.protocol === "wss:") {
    const securing = secure(socket, endpointOf(url), url.host);
    socket = await step(`TLS with ${url.host}`, hints.direct, securing);
  }
  const name = `the WebSocket upgrade at ${url.href}`;
  const websocket = await step(name, hints.upgrade, upgrade(socket, url, proxy));
  return { websocket, socket, proxy: proxy?.name };
}

async function connectTcp({ host, port }: Endpoint, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  const ips = withIps(await raceSignal(lookUpHost(host), signal));
  const autoSelectFamilyAttemptTimeout = netLimits.webConnectPerIpMs;
  const socket = connect({ host, port, noDelay: true, autoSelectFamilyAttemptTimeout, ...ips });
  // An error between two steps must not end the process. The next step fails on the closed socket.
  socket.on("error", () => socket.destroy());
  try {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(netLimits.dialConnectMs)]);
    await once(socket, "connect", { signal: limit });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function secure(socket: Socket, { host }: Endpoint, who: string): Promise<Socket> {
  const { secureContext, lacks } = await trustedCertificates();
  if (socket.destroyed) throw new Error("connection closed");
  const servername = isIP(host) === 0 ? host : "";
  const secured = tls.connect({ socket, host, servername, secureContext });
  secured.on("error", () => secured.destroy());
  await once(secured, "secureConnect").catch((error: unknown) => {
    if (!secured.authorizationError) throw error;
    const note = lacks.length === 0 ? "" : ` (${lacks.join("; ")})`;
    const message = `the certificate of ${who} is not trusted: ${reasonOf(error)}${note}`;
    throw failure(message, hints.certificate);
  });
  return secured;
}

async function upgrade(socket: Socket, url: URL, proxy?: ProxyServer): Promise<WebSocket> {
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
      const { statusCode: status = 0 } = response;
      const through = proxy === undefined ? "" : `, through the proxy ${proxy.name},`;
      const refused = proxy && status === 426 ? hints.inspectedUpgrade : hints.upgrade;
      const hint = status === 407 ? hints.password : status >= 500 ? hints.upstream : refused;
      reject(statusFailure(url.href + through, response, hint));
    });
  });
}
