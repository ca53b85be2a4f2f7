/** Servers and proxies on loopback that last for one test. */
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { onTestFinished } from "vitest";
import { WebSocketServer } from "ws";
import { certificate, certificateKey } from "../../support/certificate.ts";

/** `asked` has one line for each request. */
type Mock = { readonly port: number; readonly asked: string[] };

export const ignore = (): void => undefined;

export async function serve(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", ignore)));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

export function answering(answer: string): Promise<number> {
  return serve(createServer((socket) => socket.once("data", () => socket.end(answer))));
}

function webServer(scheme: string): http.Server {
  if (!["https", "wss"].includes(scheme)) return http.createServer();
  return https.createServer({ cert: certificate, key: certificateKey });
}

export async function webSocketServer(scheme = "ws"): Promise<Mock> {
  const asked: string[] = [];
  const server = webServer(scheme);
  new WebSocketServer({ server }).on("connection", (_websocket, { headers, url }) =>
    asked.push(`${headers.host}${url}${headers["proxy-authorization"] ?? ""}`),
  );
  return { port: await serve(server), asked };
}

/** Leads every tunnel to one port, whatever it is asked for. */
export async function httpProxy(toPort: number, scheme = "http"): Promise<Mock> {
  const asked: string[] = [];
  const server = webServer(scheme).on("connect", ({ url, headers }, socket) => {
    const credentials = headers["proxy-authorization"]?.replace("Basic ", "") ?? "";
    asked.push(`${url} ${Buffer.from(credentials, "base64").toString()}`);
    socket.write("HTTP/1.0 200 Connection established\r\n\r\n");
    pipeline(socket, connect(toPort, "127.0.0.1"), socket, ignore);
  });
  return { port: await serve(server), asked };
}

/** Requires the password `p@ss`, and answers a request for a name with `reply` (RFC 1928). */
export async function socksProxy(toPort: number, reply = 0): Promise<Mock> {
  const asked: string[] = [];
  const converse = async (socket: Socket): Promise<void> => {
    const exchange = async (...bytes: number[]): Promise<Buffer> => {
      socket.write(Buffer.from(bytes));
      return (await once(socket, "data"))[0];
    };
    const methods = (await exchange()).subarray(2);
    const login = await exchange(5, methods.includes(2) ? 2 : 255);
    const request = await exchange(1, login.includes("p@ss") ? 0 : 1);
    asked.push(`${request.subarray(5, -2).toString()}:${request.subarray(-2).readUInt16BE()}`);
    socket.write(Buffer.from([5, reply, 0, 1, 0, 0, 0, 0, 0, 0]));
    if (reply === 0) pipeline(socket, connect(toPort, "127.0.0.1"), socket, ignore);
  };
  return {
    port: await serve(createServer((socket) => void converse(socket).catch(ignore))),
    asked,
  };
}
