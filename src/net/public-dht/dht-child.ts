/**
 * The program that `supervisor.ts` runs, and the only one that loads `hyperdht`. Its arguments are
 * the package's folder and the bootstrap nodes. It gets only pair keys, and the streams that it
 * carries are encrypted by the daemons. It ends with its IPC channel.
 */
import { once } from "node:events";
import { createRequire } from "node:module";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { avoidExitDeadlock } from "../../host/platform/garbage-collector.ts";
import { callMember } from "./caller.ts";
import { thinOutPings } from "./fewer-pings.ts";
import type { DhtStream, HyperDhtClass } from "./hyperdht.ts";
import { dhtLimits } from "./limits.ts";
import { Listener } from "./listener.ts";
import { type ChildState, type FromChild, movedExitCode, type ToChild } from "./messages.ts";

const loopback = "127.0.0.1";
/** The last bytes of a closing stream get this long to arrive. */
const lingerMs = 1_000;

const [folder = "", ...bootstrap] = process.argv.slice(2);
const HyperDht = createRequire(import.meta.url)(folder) as HyperDhtClass;
const dht = new HyperDht({
  ...(bootstrap.length > 0 && { bootstrap }),
  ephemeral: true, // This node stores and brokers nothing for strangers.
  connectionKeepAlive: false, // The daemons ping each other.
  randomPunchInterval: dhtLimits.symmetricPunchPauseMs,
});
thinOutPings(dht);
const access = { dht, keyPair: HyperDht.keyPair };
const streams = new Set<DhtStream>();
let state: ChildState = "starting";
let offered = Promise.withResolvers<void>();

const listener = new Listener({
  ...access,
  wallMs: Date.now,
  onStream: (stream) => void handOver(stream, undefined),
  onState: (next) => {
    state = next;
    send({ kind: "state", state });
  },
  // HyperDHT keeps what it has learned about the router for as long as it runs.
  onMoved: () => process.exit(movedExitCode),
});

function send(message: FromChild, socket?: Socket): void {
  process.send?.(message, socket, {}, () => undefined); // It fails only if the daemon is gone.
}

/** Node can pass only TCP sockets to another process on all platforms. */
async function socketPair(): Promise<[near: Socket, far: Socket]> {
  const server = createServer({ pauseOnConnect: true }).listen(0, loopback);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const near = connect({ host: loopback, port, noDelay: true });
  const far = await new Promise<Socket>((resolve) => {
    server.on("connection", (socket) => {
      if (socket.remoteAddress === loopback && socket.remotePort === near.localPort)
        resolve(socket);
      else socket.destroy();
    });
  });
  server.close();
  // Node would otherwise keep a record of each socket's server in both processes, forever.
  return [near, Object.assign(far, { server: null })];
}

async function handOver(stream: DhtStream, id: number | undefined): Promise<void> {
  const { remoteHost, remotePort } = stream.rawStream;
  stream.on("error", () => undefined); // The daemon sees its socket close.
  if (id === undefined && streams.size >= dhtLimits.streamsMax) return void stream.destroy();
  streams.add(stream);
  const closed = new Promise((resolve) => stream.once("close", resolve));
  const [near, far] = await socketPair();
  near.on("error", () => stream.destroy());
  near.on("close", () => setTimeout(() => stream.destroy(), lingerMs));
  near.pipe(stream).pipe(near);
  send({ kind: "stream", id, address: `/ip4/${remoteHost}/udp/${remotePort}` }, far);
  await closed;
  streams.delete(stream);
  near.destroySoon();
}

async function call(id: number, keys: readonly string[]): Promise<void> {
  const outcome = await callMember({ ...access, listener }, keys);
  if (typeof outcome === "string") send({ kind: "failed", id, cause: outcome });
  else await handOver(outcome, id);
}

/** Withdraws the listening key, so that callers need not wait for a timeout. */
async function leave(): Promise<void> {
  await Promise.race([dht.destroy(), sleep(dhtLimits.childStopMs)]);
  process.exit(0);
}

avoidExitDeadlock();
// Ctrl-C and service managers signal both processes, and the daemon still has to say goodbye.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
process.on("disconnect", () => void leave());
process.on("message", (message: ToChild) => {
  if (message.kind === "call") void call(message.id, message.keys);
  else {
    listener.offer(message.keys);
    offered.resolve();
  }
});
setInterval(() => send({ kind: "state", state }), dhtLimits.checkMs);
send({ kind: "state", state });

await dht.fullyBootstrapped();
while (process.connected) {
  offered = Promise.withResolvers();
  if (!(await listener.maintain())) await Promise.race([offered.promise, sleep(dhtLimits.checkMs)]);
}
await leave();
