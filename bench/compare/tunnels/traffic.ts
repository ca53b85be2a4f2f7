/** A program that sends as many bytes as it is asked for, and its clients. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { Readable } from "node:stream";
import { requireThat } from "../../support/measurement.ts";

const block = Buffer.alloc(256 * 1024, 1);

function* blocks(bytes: number): Generator<Buffer> {
  for (let left = bytes; left > 0; left -= block.length) yield block.subarray(0, left);
}

export function createSource(): Server {
  return createServer({ noDelay: true }, (socket) => {
    socket.on("error", () => socket.destroy()); // Stalled clients leave with a reset.
    socket.once("data", (request) => {
      const bytes = Number(request.toString());
      if (bytes <= block.length) socket.end(block.subarray(0, bytes));
      else Readable.from(blocks(bytes)).pipe(socket);
    });
  }).unref();
}

export function ask(port: number, bytes: number): Socket {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true });
  socket.write(`${bytes}`);
  return socket;
}

/** Returns what the kernel buffers on both ends of the connections to a port. */
export function queuedBytes(port: number): number {
  const filter = `sport = :${port} or dport = :${port}`;
  const table = execFileSync("ss", ["-Htn", "state", "established", filter], { encoding: "utf8" });
  const rows = [...table.matchAll(/^(\d+)\s+(\d+)/gm)];
  return rows.reduce((sum, [, received, sent]) => sum + Number(received) + Number(sent), 0);
}

/** Returns the time from connecting to the last byte. */
export async function fetchMs(port: number, bytes: number): Promise<number> {
  const startedMs = performance.now();
  let lastMs = startedMs;
  const socket = ask(port, bytes).on("data", () => (lastMs = performance.now()));
  await once(socket, "end");
  requireThat(socket.bytesRead === bytes, "the whole answer arrived");
  return lastMs - startedMs;
}

export async function megabytesPerSecond(port: number, megabytes: number): Promise<number> {
  return (1_000 * megabytes) / (await fetchMs(port, megabytes * 1e6));
}

/** Sixteen clients make one small request per connection. */
export async function connectionsPerSecond(port: number, count: number): Promise<number> {
  const startedMs = performance.now();
  let left = count;
  const client = async (): Promise<void> => {
    while (left-- > 0) await fetchMs(port, 100);
  };
  await Promise.all(Array.from({ length: 16 }, client));
  return (1_000 * count) / (performance.now() - startedMs);
}
