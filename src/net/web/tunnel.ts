/** Asks a proxy for a tunnel, by HTTP CONNECT or SOCKS5. The proxy resolves the name. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { endpointOf, type ProxyServer, socksFieldBytesMax } from "../../core/proxy-url.ts";
import { failure, hints, statusFailure } from "./failures.ts";

export async function httpTunnel(socket: Socket, proxy: ProxyServer, url: URL): Promise<void> {
  const path = `${url.hostname}:${endpointOf(url).port}`;
  const headers: Record<string, string> = { Host: path, Connection: "keep-alive" };
  if (proxy.user !== "" || proxy.password !== "") {
    const credentials = Buffer.from(`${proxy.user}:${proxy.password}`).toString("base64");
    headers["Proxy-Authorization"] = `Basic ${credentials}`;
  }
  const asking = request({ method: "CONNECT", path, headers, createConnection: () => socket });
  const [response] = (await once(asking.end(), "connect")) as [IncomingMessage];
  const { statusCode: status = 0 } = response;
  if (status >= 200 && status < 300) return;
  const who = `the proxy ${proxy.name}, asked for ${path},`;
  // tinyproxy refuses a wrong password with 401.
  if (status === 407 || status === 401) {
    const message = `${who} answered HTTP ${status}: the proxy's password is missing or wrong`;
    throw failure(message, hints.password);
  }
  throw statusFailure(who, response, status >= 500 ? hints.server : hints.forbidden);
}

export async function socksTunnel(socket: Socket, proxy: ProxyServer, url: URL): Promise<void> {
  const { SocksClient } = await import("socks");
  // The library would throw from an event handler.
  if (url.hostname.length > socksFieldBytesMax) throw new Error("the host name is too long");
  const { host, port, user: userId, password, name } = proxy;
  await SocksClient.createConnection({
    command: "connect",
    proxy: { type: 5, host, port, userId, password },
    destination: endpointOf(url),
    existing_socket: socket,
  }).catch((error: Error) => {
    if (/authentication/i.test(error.message)) {
      throw failure(`the password for the proxy ${name} is missing or wrong`, hints.password);
    }
    const reply = /rejected connection - (\w+)/.exec(error.message)?.[1];
    if (reply === undefined) throw error;
    const hint = reply === "NotAllowed" ? hints.forbidden : hints.server;
    throw failure(`the proxy ${name}, asked for ${url.host}, answered ${reply}`, hint);
  });
}
