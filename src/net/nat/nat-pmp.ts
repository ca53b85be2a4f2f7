/** Port mapping by NAT-PMP (RFC 6886). */
import { createSocket } from "node:dgram";
import { on, once } from "node:events";
import type { Clock } from "../../core/ports.ts";
import { systemClock } from "../../host/system.ts";
import { type Gateway, mappingSeconds } from "./gateway.ts";

const serverPort = 5_351;
const announcements = { address: "224.0.0.1", port: 5_350 };
const opcodes = { externalAddress: 0, mapTcp: 2 };
const retryMs = 500;
/** Most routers that lack the protocol stay silent. */
const answerMs = 1_800;

export function natPmpGateway(router: string, ip: string, clock: Clock = systemClock): Gateway {
  const mapped = new Set<number>();
  /** What the router said before the first port was mapped. */
  let first: { readonly answer: Buffer; readonly atMs: number } | undefined;
  return {
    async map(port, signal, wantedPort = port) {
      const address = await ask(router, ip, Buffer.of(0, opcodes.externalAddress), signal);
      first ??= { answer: address, atMs: clock.monotonicMs() };
      const mapping = await ask(router, ip, mapRequest(port, wantedPort, mappingSeconds), signal);
      mapped.add(port);
      return {
        externalHost: hostIn(address),
        externalPort: mapping.readUInt16BE(10),
        seconds: mapping.readUInt32BE(12),
      };
    },
    async untilChanged(signal) {
      for await (const announcement of announcementsOf(router, ip, signal)) {
        if (first === undefined) continue;
        // Section 3.6 allows for a router's clock that is slower by an eighth, and for two seconds of rounding.
        const elapsedSeconds = (clock.monotonicMs() - first.atMs) / 1_000;
        const epochMin = epochIn(first.answer) + (elapsedSeconds * 7) / 8 - 2;
        if (epochIn(announcement) < epochMin) return "restart";
        if (hostIn(announcement) !== hostIn(first.answer)) return "new address";
      }
      throw new Error("the socket has closed");
    },
    async stop(signal) {
      for (const port of mapped) await ask(router, ip, mapRequest(port, 0, 0), signal);
    },
  };
}

/** Seconds since the router last lost its mappings. */
const epochIn = (answer: Buffer): number => answer.readUInt32BE(4);
const hostIn = (answer: Buffer): string => answer.subarray(8, 12).join(".");

function isAnswer(packet: Buffer, opcode: number): boolean {
  return packet.length >= 12 && packet[0] === 0 && packet[1] === 128 + opcode;
}

/** A router multicasts its external address when it starts, and when the address changes (section 3.2.1). */
async function* announcementsOf(
  router: string,
  ip: string,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  await using socket = createSocket({ type: "udp4", reuseAddr: true });
  socket.on("error", () => undefined); // `once` and `on` throw it
  const bind = (host: string): Promise<unknown> =>
    once(socket.bind(announcements.port, host), "listening", { signal });
  await bind(announcements.address).catch(() => {
    signal.throwIfAborted();
    return bind(ip); // Windows cannot bind to a multicast address.
  });
  socket.addMembership(announcements.address, ip);
  for await (const [packet, { address }] of on(socket, "message", { signal })) {
    if (address !== router || !isAnswer(packet, opcodes.externalAddress)) continue;
    if (packet.readUInt16BE(2) === 0) yield packet;
  }
}

function mapRequest(internalPort: number, externalPort: number, seconds: number): Buffer {
  const request = Buffer.alloc(12);
  request.writeUInt8(opcodes.mapTcp, 1);
  request.writeUInt16BE(internalPort, 4);
  request.writeUInt16BE(externalPort, 6);
  request.writeUInt32BE(seconds, 8);
  return request;
}

/** The socket is connected, so only the router can answer. */
async function ask(
  router: string,
  ip: string,
  request: Buffer,
  stopping: AbortSignal,
): Promise<Buffer> {
  const signal = AbortSignal.any([stopping, AbortSignal.timeout(answerMs)]);
  const socket = createSocket("udp4").on("error", () => undefined); // `once` and `on` throw it
  let retries: NodeJS.Timeout | undefined;
  try {
    socket.bind(0, ip).connect(serverPort, router);
    await once(socket, "connect", { signal });
    socket.send(request);
    retries = setInterval(() => socket.send(request), retryMs);
    for await (const [answer] of on(socket, "message", { signal }) as AsyncIterable<[Buffer]>) {
      if (!isAnswer(answer, request[1]!)) continue;
      const result = answer.readUInt16BE(2);
      if (result === 0) return answer;
      throw new Error(`the router refused with NAT-PMP result ${result}`);
    }
    throw new Error("the router did not answer");
  } finally {
    clearInterval(retries);
    socket.close();
  }
}
