/** What works with the program directly works through the gateway. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { servicesSummary } from "../../../../src/features/programs/services/status.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { Cluster } from "./cluster.ts";
import { dial, fetchBy, tcpProgram } from "./fixture.ts";
import { web } from "./web.ts";

const utf8InLatin1 = Buffer.from("/café").toString("latin1");

test("headers in raw UTF-8 are not encoded again, in either direction", async () => {
  const seen: unknown[] = [];
  const { gateway, host, program } = await web((request, response) => {
    seen.push(request.headers["x-name"]);
    request.resume().on("end", () => {
      response.writeHead(302, { location: utf8InLatin1 });
      response.end("moved");
    });
  });
  const chunked = { "transfer-encoding": "chunked", "x-name": utf8InLatin1 };
  for (const headers of [{ "x-name": utf8InLatin1 }, chunked]) {
    const method = headers === chunked ? "POST" : "GET";
    const answer = await fetchBy(gateway, "notes", { method, headers });
    expect(answer.headers["location"]).toBe(utf8InLatin1);
  }
  expect(seen).toEqual([utf8InLatin1, utf8InLatin1]);

  program.server.on("upgrade", (_request: IncomingMessage, socket: Socket) => {
    socket.on("error", () => undefined); // the client leaves
    socket.end(`HTTP/1.1 302 Found\r\nLocation: ${utf8InLatin1}\r\n\r\n`, "latin1");
  });
  const socket = new WebSocket(`ws://${gateway}/`, { headers: { host } });
  socket.on("error", () => undefined);
  const [, answer] = (await once(socket, "unexpected-response")) as [unknown, IncomingMessage];
  expect(answer.headers.location).toBe(utf8InLatin1);
  socket.terminate();
});

test("it is up to the program whether an upload may continue", async () => {
  const { gateway, host, program } = await web(() => undefined);
  program.server.on("checkContinue", (request, response) => {
    if (request.url === "/full") {
      response.writeHead(413, { "content-length": 0 }).end();
      return;
    }
    response.writeContinue();
    request.pipe(response);
  });
  const ask = async (path: string) => {
    const client = await dial(gateway);
    const head = `POST ${path} HTTP/1.1\r\nHost: ${host}\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n`;
    client.write(head);
    await until("the program answered", () => client.received.includes("\r\n\r\n"));
    return client;
  };
  expect((await ask("/full")).received).toMatch(/^HTTP\/1\.1 413 /);
  const client = await ask("/");
  expect(client.received).toBe("HTTP/1.1 100 Continue\r\n\r\n");
  client.write("text");
  await until("the upload came back", () => client.received.includes("text"));
});

test("no request fails because the program closes the connection that it kept", async () => {
  const cluster = await Cluster.start();
  // it answers the first request of each connection, and closes it when the next one arrives
  const program = await tcpProgram((socket) => {
    let requests = 0;
    socket.on("data", () => {
      if (++requests > 1) socket.destroy();
      else socket.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
    });
  });
  const provider = await cluster.services(0);
  const user = await cluster.services(1, { gateway: "127.0.0.1:0" });
  await provider.expose("notes", { tcp: program.address, http: true, allow: ["all"] });
  const gateway = servicesSummary(user).gateway ?? "";
  for (const method of ["GET", "GET", "HEAD", "GET", "POST", "GET", "DELETE"]) {
    expect([method, (await fetchBy(gateway, "notes", { method })).status]).toEqual([method, 200]);
  }
  const [{ failures } = { failures: -1 }] = user.registry
    .providers("notes")
    .map(({ peer }) => user.connector.stats("notes", peer)!);
  expect(failures).toBe(0);
});

test("a program that does not answer a GET is asked once more, not for ever", async () => {
  const { gateway, program } = await web((request) => void request.socket.destroy());
  expect((await fetchBy(gateway, "notes")).status).toBe(502);
  expect(program.seen.connections).toBe(2);
});

test.for(["127.0.0.1", "::1"])(
  "localhost leads to a program that listens on %s",
  async (host, { skip }) => {
    const addresses = Object.values(networkInterfaces()).flat();
    skip(!addresses.some((each) => each?.address === host), `this machine has no address ${host}`);
    const server = createServer((_request, response) => response.end("here")).listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { provider, gateway } = await web(() => undefined);
    const tcp = `localhost:${(server.address() as AddressInfo).port}`;
    await provider.expose("vite", { tcp, http: true, allow: ["all"], health: "http:/" });
    expect((await fetchBy(gateway, "vite")).body).toBe("here");
    expect(provider.provider.health("vite")?.up).toBe(true);
  },
);
