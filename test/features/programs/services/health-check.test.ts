/** A health check never resets a connection, whenever and however much the program writes. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { probe } from "../../../../src/features/programs/services/health-check.ts";
import { systemClock } from "../../../../src/host/system.ts";

const large = "x".repeat(4_000_000);
const page = `HTTP/1.1 200 OK\r\nContent-Length: ${large.length}\r\n\r\n${large}`;

async function checked(
  path: string | undefined,
  serve: (socket: Socket) => void,
  timeoutMs?: number,
) {
  const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const stop = new AbortController();
  onTestFinished(() => void (stop.abort(), server.close()));
  const ended = once(server, "connection").then(async ([socket]) => {
    serve(socket.resume());
    return once(socket, "close").then(() => "closed", String);
  });
  const target = { kind: "tcp", host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const program = { target, hostHeader: undefined } as Parameters<typeof probe>[0];
  const check = { path, codes: undefined, timeoutMs };
  return [await probe(program, check, systemClock, stop.signal), await ended];
}

const atOnce = (text: string) => (socket: Socket) => void socket.end(text);
const afterFin = (text: string) => (socket: Socket) =>
  void socket.once("end", () => socket.end(text));

test.each([
  ["greets", undefined, atOnce(large), "connected"],
  ["says goodbye", undefined, afterFin(large), "connected"],
  ["has a large page", "/", (socket: Socket) => socket.once("data", () => socket.end(page)), 200],
])("a program that %s sees an orderly close", async (_, path, serve, found) => {
  expect(await checked(path, serve)).toEqual([found, "closed"]);
});

test("a program that answers too late sees an orderly close", async () => {
  expect(await checked("/", afterFin(page), 200)).toEqual(["late", "closed"]);
});
