/** Connections between sockets of this process. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ForwardedConnection } from "../../../../testnet/lab/loopback/forwarded-connection.ts";
import { until } from "../../../../harness/daemon-process.ts";

const host = "127.0.0.1";
const healthy = { onward: undefined, back: undefined };
const halfOpen = { allowHalfOpen: true };

async function listen(): Promise<{ server: Server; port: number }> {
  const server = createServer(halfOpen).listen({ host, port: 0 });
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return { server, port: (server.address() as AddressInfo).port };
}

async function accept(server: Server): Promise<Socket> {
  const [socket] = (await once(server, "connection")) as [Socket];
  socket.on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

/** Both ends of a connection, and what is between them. */
async function connectThrough(shapes = healthy) {
  const [entry, program] = [await listen(), await listen()];
  const client = connect({ host, port: entry.port, ...halfOpen });
  client.on("error", () => undefined);
  onTestFinished(() => void client.destroy());
  const accepted = await accept(entry.server);
  const state = { isClosed: false };
  const connection = new ForwardedConnection(accepted, program.port, shapes, () => {
    state.isClosed = true;
  });
  return { client, accepted, connection, state, server: await accept(program.server) };
}

test("each side can end before the other has said everything", async () => {
  const { client, server, state } = await connectThrough();
  client.end("question");
  expect(await text(server.iterator({ destroyOnReturn: false }))).toBe("question");
  server.end("answer");
  expect(await text(client)).toBe("answer");
  await until("nothing is left", () => state.isClosed);
});

test.each(["client", "server"] as const)("a reset of the %s reaches the other", async (first) => {
  const { state, ...ends } = await connectThrough();
  const other = ends[first === "client" ? "server" : "client"];
  const failed = once(other, "error");
  ends[first].resetAndDestroy();
  expect(await failed).toMatchObject([{ code: "ECONNRESET" }]);
  await until("nothing is left", () => state.isClosed);
});

test("a cut in one direction soon stops the other, and no byte is missing afterwards", async () => {
  const { client, server, connection } = await connectThrough();
  let [question, answers, lastAnswerMs] = ["", "", Infinity];
  server.on("data", (data) => (question += String(data)));
  client.on("data", (data) => {
    answers += String(data);
    lastAnswerMs = performance.now();
  });
  const cutMs = performance.now();
  connection.setShapes({ onward: { stall: true }, back: undefined });
  client.write("question");
  const sending = setInterval(() => server.write("."), 10);
  onTestFinished(() => clearInterval(sending));
  await until("answers stop", () => performance.now() - lastAnswerMs > 200);
  expect(lastAnswerMs - cutMs).toBeGreaterThan(100);
  expect(question).toBe("");

  clearInterval(sending);
  connection.setShapes(healthy);
  server.end();
  await once(client, "end");
  expect(answers).toHaveLength(server.bytesWritten);
  await until("the question arrives", () => question === "question");
});

test("a client that ends its side and then disappears is no longer answered", async () => {
  const { client, server, state } = await connectThrough();
  client.end("question");
  expect(await text(server)).toBe("question");
  client.destroy();
  const answering = setInterval(() => server.write("."), 10);
  onTestFinished(() => clearInterval(answering));
  await until("nothing is left", () => state.isClosed);
});

test.each([
  { what: "on a stalled link", stall: true, bytesMax: 1024 * 1024 },
  { what: "for a server that does not read", stall: false, bytesMax: 64 * 1024 * 1024 }, // most of it in the kernel
])("what a connection holds $what is limited", async ({ stall, bytesMax }) => {
  const { client, accepted, connection } = await connectThrough();
  connection.setShapes({ onward: { stall }, back: undefined });
  client.write(Buffer.alloc(2 * bytesMax));
  let read = -1;
  await until("no more is read", () => {
    const before = read;
    read = accepted.bytesRead;
    return read > 0 && read === before;
  });
  expect(read).toBeLessThan(bytesMax);
});
