import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { createHttpServer } from "../../src/api/server.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";

/** Returns a function that connects. The server has room for four connections, and never ends its response to `/stream`. */
async function startServer(): Promise<() => Socket> {
  const limit = vi.spyOn(apiLimits, "controlSocketsMax", "get").mockReturnValue(4 as never);
  onTestFinished(() => limit.mockRestore());
  const server = createHttpServer(createMetrics(), ({ url }, response) => {
    if (url === "/stream") response.flushHeaders();
    else response.end();
  });
  server.on("upgrade", (_request, socket) => socket.write("HTTP/1.1 101 Upgraded\r\n\r\n"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return () => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    return socket.on("error", () => undefined); // `ask` reports the close.
  };
}

const get = (path: string, headers = ""): string => `GET ${path} HTTP/1.1\r\n${headers}\r\n`;

function ask(socket: Socket, request = get("/")): Promise<string> {
  socket.write(request);
  return new Promise((resolve) => {
    socket.once("data", (data) => resolve(String(data))).once("close", () => resolve("closed"));
  });
}

test("an idle connection is kept for longer than the 90 s of Go's pool", async () => {
  const open = await startServer();
  const [, seconds] = /Keep-Alive: timeout=(\d+)/.exec(await ask(open()))!;
  expect(Number(seconds)).toBeGreaterThan(90);
});

test("at the limit, the longest idle connection makes room, and those in use stay", async () => {
  const open = await startServer();
  const [pipelined, upgraded, recent, stale] = [open(), open(), open(), open()] as const;
  await ask(pipelined, get("/") + get("/stream"));
  await ask(upgraded);
  await ask(upgraded, get("/", "Connection: upgrade\r\nUpgrade: websocket\r\n"));
  for (const socket of [recent, stale, recent]) await ask(socket);

  expect(await ask(open(), get("/stream"))).toContain("200 OK");
  await expect.poll(() => stale.closed).toBe(true);
  expect(await ask(recent, get("/stream"))).toContain("200 OK");
  expect(await ask(open())).toBe("closed");
  expect([pipelined.closed, upgraded.closed, recent.closed]).toEqual([false, false, false]);
});
