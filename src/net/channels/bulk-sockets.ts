/**
 * The TLS sockets of the bulk transport: the listener and the client. Both use TLS 1.3 with a pre-shared key that the
 * server has issued over the authenticated libp2p connection (bulk-handshake.ts), so there are no certificates. After the
 * TLS handshake each side sends one byte: the client's shows that it knows the key, the server's that the channel is open.
 *
 * The listener uses the IPs of libp2p's listen addresses. Sockets that have not finished the handshake are limited in time
 * and number.
 */
import { addAbortListener, once } from "node:events";
import { createServer, isIPv6, type Server, type Socket, type TcpNetConnectOpts } from "node:net";
import {
  connect as connectTls,
  type ConnectionOptions,
  createSecureContext,
  type TlsOptions,
  TLSSocket,
  type TLSSocketOptions,
} from "node:tls";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics } from "../../core/ports.ts";
import { errnoOf } from "../../host/files.ts";
import { hostOf } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import { untilConnected } from "../paths/tcp-probe.ts";
import type { PresharedKey } from "./bulk-handshake.ts";
import { SocketByteStream } from "./byte-stream.ts";
import { FairPool } from "./fair-pool.ts";
import { resetSocket, resetTlsSocket } from "./socket-reset.ts";

/** Without `PSK` Node turns pre-shared keys off. */
const tlsOptions = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256:PSK" } as const;
const ready = Uint8Array.of(1);
/** Node hands over one TLS record at a time. */
const tlsRecordBytes = 16 * 1024;

type BulkListenerDeps = {
  /** IPs to listen on, including `0.0.0.0` and `::`. */
  readonly hosts: readonly string[];
  /** 0 for any free one. */
  readonly port: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  keyOf(identity: string): Uint8Array | undefined;
  /** Called once a client has proven that it knows the key. Returns what to do with the socket; undefined closes it. */
  admit(identity: string): ((bytes: SocketByteStream) => void) | undefined;
};

export class BulkListener {
  readonly #deps: BulkListenerDeps;
  readonly #secureContext = createSecureContext(tlsOptions);
  readonly #servers = new Map<string, Server>();
  readonly #sockets = new Set<Socket>();
  /** Sockets with an unfinished handshake, by host. */
  readonly #pending: FairPool<Socket>;

  constructor(deps: BulkListenerDeps) {
    this.#deps = deps;
    this.#pending = new FairPool({
      ...deps,
      name: "transfer_handshakes",
      itemsMax: netLimits.bulkPendingMax,
      staleMs: netLimits.bulkPendingMs / 2,
      close: (socket) => void socket.destroy(),
    });
  }

  /** Tries each host once. Where that fails, channels go over libp2p. */
  async start(): Promise<void> {
    await Promise.all(this.#deps.hosts.map((host) => this.#listen(host)));
  }

  /** The port of the listener for peers that reach this node at `ip`. */
  portAt(ip: string): number | undefined {
    const server = this.#servers.get(ip) ?? this.#servers.get(isIPv6(ip) ? "::" : "0.0.0.0");
    const address = server?.address();
    return typeof address === "object" ? address?.port : undefined;
  }

  async stop(): Promise<void> {
    const servers = [...this.#servers.values()];
    this.#servers.clear();
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }

  async #listen(host: string): Promise<void> {
    const { port, log } = this.#deps;
    const server = createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
    try {
      server.listen({ host, port, ipv6Only: true });
      await once(server, "listening");
    } catch (error) {
      if (errnoOf(error) === "EAFNOSUPPORT") return; // the system has no IPv6
      const { message } = toCoterieError(error);
      log.warn("the bulk transport cannot listen here; transfers use the libp2p connection", {
        host,
        reason: message,
      });
      return;
    }
    server.on("error", ({ message }) =>
      log.warn("the listener of the bulk transport failed", { reason: message }),
    );
    server.unref();
    this.#servers.set(host, server);
  }

  #accept(socket: Socket): void {
    const host = hostOf(socket.remoteAddress ?? "");
    if (!this.#pending.add(host, socket)) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    void this.#handshake(socket).finally(() => this.#pending.delete(host, socket));
  }

  /** Resolves when the socket has been admitted or closed. */
  async #handshake(socket: Socket): Promise<void> {
    const { clock, metrics, keyOf, admit } = this.#deps;
    let identity = "";
    const options: TLSSocketOptions & Pick<TlsOptions, "pskCallback"> = {
      isServer: true,
      secureContext: this.#secureContext,
      pskCallback(_socket, named) {
        identity = named;
        return keyOf(named) ?? null;
      },
    };
    const tls = new TLSSocket(socket, options);
    const bytes = new SocketByteStream(tls, () => resetSocket(socket, tls));
    const late = new CoterieError("TIMEOUT", "the TLS handshake took too long");
    const cancel = clock.after(netLimits.bulkPendingMs, () => bytes.abort(late));
    try {
      await bytes.queue.take(ready.length);
      const handle = admit(identity);
      if (handle === undefined) throw new CoterieError("REFUSED", "the key is no longer valid");
      await bytes.write(ready);
      handle(bytes);
    } catch (error) {
      metrics.count("bulk.sockets_refused");
      bytes.abort(toCoterieError(error));
    } finally {
      cancel();
    }
  }
}

type BulkEndpoint = {
  readonly host: string;
  readonly port: number;
  readonly psk: PresharedKey;
};

/** Throws `UNREACHABLE` when there is no such socket or the server does not know the key, or the signal's reason. */
export async function dialBulkSocket(
  { host, port, psk: { identity, key } }: BulkEndpoint,
  signal: AbortSignal,
  connectMs: number = netLimits.bulkDirectMs,
): Promise<SocketByteStream> {
  signal.throwIfAborted();
  // Downloads arrive on this side, where a new buffer for each record would keep the collector busy.
  const buffer = new Uint8Array(tlsRecordBytes);
  const onRead = (length: number): boolean => {
    bytes.receiveBorrowed(length === buffer.length ? buffer : buffer.subarray(0, length));
    return !tls.isPaused();
  };
  const options: ConnectionOptions & TcpNetConnectOpts = {
    ...tlsOptions,
    host,
    port,
    allowHalfOpen: true,
    onread: { buffer, callback: onRead },
    pskCallback: () => ({ psk: key, identity }),
    // only the key authenticates the server: no certificate is good enough
    ca: [],
    checkServerIdentity: () => new Error("the server does not know the pre-shared key"),
  };
  const tls = connectTls(options);
  const bytes = new SocketByteStream(tls, () => resetTlsSocket(tls));
  using _ = addAbortListener(signal, () => void tls.destroy(toCoterieError(signal.reason)));
  try {
    await untilConnected(tls, connectMs);
    await once(tls, "secureConnect");
    await bytes.write(ready);
    await bytes.queue.take(ready.length);
    return bytes;
  } catch (error) {
    tls.destroy();
    if (signal.aborted) throw signal.reason;
    if (error instanceof CoterieError) throw error;
    throw new CoterieError("UNREACHABLE", toCoterieError(error).message, { cause: error });
  }
}
