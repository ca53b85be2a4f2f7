/** Copies bytes between a tunnel and a socket. */
import { once } from "node:events";
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { resetSocket } from "../../../net/channels/socket-reset.ts";
import { serviceLimits } from "./limits.ts";
import type { TunnelChannel } from "./tunnel.ts";

/** Bytes from the tunnel (in) and to it (out). */
export type Traffic = { bytesIn: number; bytesOut: number };

/**
 * Connects a tunnel and a socket, with back-pressure. Each half closes when its source ends; an error on one side aborts the
 * other. Resolves when both are closed.
 */
export async function pipeTunnel(
  channel: TunnelChannel,
  socket: Duplex,
  { clock, traffic }: { readonly clock: Clock; readonly traffic: Traffic },
): Promise<void> {
  const fail = (error: unknown): void => {
    channel.abort(toCoterieError(error));
    abortSocket(socket);
  };
  socket.on("error", fail);
  socket.once("close", () => {
    if (!socket.readableEnded || !socket.writableFinished) fail(new Error("the socket closed"));
  });
  const idle = new IdleTimer(clock, serviceLimits.tunnelIdleMs, () => {
    fail(new Error("the tunnel was idle for too long"));
  });
  try {
    await Promise.all([
      pipeToSocket(channel, socket, (bytes) => ((traffic.bytesIn += bytes), idle.touch())),
      pipeToChannel(socket, channel, (bytes) => ((traffic.bytesOut += bytes), idle.touch())),
    ]);
  } catch (error) {
    fail(error);
  } finally {
    idle.stop();
  }
}

async function pipeToSocket(
  channel: TunnelChannel,
  socket: Duplex,
  moved: (bytes: number) => void,
): Promise<void> {
  for await (const chunk of channel.chunks) {
    moved(chunk.length);
    if (!socket.write(chunk)) await untilDrained(socket);
  }
  socket.end();
}

async function pipeToChannel(
  socket: Duplex,
  channel: TunnelChannel,
  moved: (bytes: number) => void,
): Promise<void> {
  // by default some versions of Node destroy the socket when this loop ends
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    moved((chunk as Uint8Array).length);
    await channel.write(chunk as Uint8Array);
  }
  await channel.end();
}

async function untilDrained(socket: Duplex): Promise<void> {
  if (socket.destroyed) throw new Error("the socket closed");
  const closed = new AbortController();
  const leave = (): void => closed.abort(new Error("the socket closed"));
  socket.once("close", leave);
  try {
    await once(socket, "drain", { signal: closed.signal });
  } finally {
    socket.off("close", leave);
  }
}

/**
 * Closes a connection with a reset, so that the other end does not mistake partial data for all of it: `destroy` would look
 * like a regular end. Unix sockets have no reset.
 */
export function abortSocket(socket: Duplex): void {
  const isTcp = socket instanceof Socket && socket.remoteFamily !== undefined;
  if (isTcp) resetSocket(socket);
  else socket.destroy();
}

/** Runs a callback once when `touch` was not called for `idleMs`. Costs one timer per period, whatever the traffic. */
export class IdleTimer {
  readonly #clock: Clock;
  readonly #idleMs: number;
  readonly #run: () => void;
  #touchedMs: number;
  #cancel: () => void;

  constructor(clock: Clock, idleMs: number, run: () => void) {
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#run = run;
    this.#touchedMs = clock.monotonicMs();
    this.#cancel = clock.after(idleMs, () => this.#look());
  }

  touch(): void {
    this.#touchedMs = this.#clock.monotonicMs();
  }

  stop(): void {
    this.#cancel();
  }

  #look(): void {
    const leftMs = this.#touchedMs + this.#idleMs - this.#clock.monotonicMs();
    if (leftMs <= 0) this.#run();
    else this.#cancel = this.#clock.after(leftMs, () => this.#look());
  }
}
