/**
 * Encryption and multiplexing of connections: Noise that only those who know the network's secret can complete, the gate that
 * admits members, and yamux with five changes.
 *
 * Noise XX uses a prologue with the network's id, epoch and secret. Noise mixes the prologue into the handshake hash (Noise
 * Protocol Framework, section 6), so a peer with another prologue cannot complete the handshake, and nothing of the secret
 * is sent. The protocol name contains the epoch, so that a node can offer two epochs while a secret is rotated.
 *
 * The changes to `@libp2p/yamux` 8.0:
 * 1. A new stream sends its first frame in a microtask. If the connection has died by then, the error cannot be caught and
 *    ends the process. Here the frame is dropped; the end of the connection, which follows, ends its streams.
 * 2. yamux answers every frame with a window update, which costs encryption and a system call: twice as many frames for
 *    gossip and probes, and an eighth of a receiver's time in transfers. Here an update waits until half of the window is
 *    used, as in Go's yamux. The sender still has the other half and never stalls.
 * 3. A stream for a single protocol does not wait until the peer confirms it (protocol-request.ts).
 * 4. Streams that a peer opens together are accepted in several turns of the event loop. Accepting 160 in one turn takes up to
 *    60 ms of CPU time on a busy machine.
 * 5. yamux forgets a ping whose signal aborts, and closes the connection when the answer comes. Here the ping stays open.
 */
import { createSecretKey, type KeyObject } from "node:crypto";
import type { Socket } from "node:net";
import {
  type AbortOptions,
  type ConnectionEncrypter,
  type MessageStream,
  type SecureConnectionOptions,
  type SecuredConnection,
  serviceCapabilities,
  type Stream,
  type StreamMuxerFactory,
} from "@libp2p/interface";
import { noise, type NoiseComponents } from "@libp2p/noise";
import { defaultCrypto, nodeCrypto } from "@libp2p/noise/crypto";
import { lpStream } from "@libp2p/utils";
import { yamux, type YamuxMuxerInit } from "@libp2p/yamux";
import { concatBytes, BinaryWriter } from "../../../core/codec.ts";
import { raceSignal } from "../../../core/concurrency.ts";
import { domainTag, sha256 } from "../../../core/identity.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock, Gate, Metrics, NetworkKeys } from "../../../core/ports.ts";
import { TokenBucket, type TokenRate } from "../../../core/token-bucket.ts";
import { netLimits } from "../limits.ts";
import { delayEnd, TurnQueue } from "./patches/library-streams.ts";
import { requestProtocol } from "./patches/protocol-request.ts";

/** Smaller messages are encrypted in JavaScript. */
const nodeCryptoBytesMin = 1_200;
const keyObjects = new WeakMap<Uint8Array, KeyObject>();

/** Returns a cached key object. Creating one for each message takes a third of the time of a large one (Node 24). */
function keyObjectOf(bytes: Uint8Array): Uint8Array {
  let key = keyObjects.get(bytes);
  if (key === undefined) {
    key = createSecretKey(bytes);
    keyObjects.set(bytes, key);
  }
  return key as unknown as Uint8Array;
}

const noiseCrypto: typeof defaultCrypto = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: (plaintext, nonce, ad, key) =>
    plaintext.byteLength < nodeCryptoBytesMin
      ? defaultCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, key)
      : nodeCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, keyObjectOf(key)),
  chaCha20Poly1305Decrypt: (ciphertext, nonce, ad, key, into) =>
    ciphertext.byteLength < nodeCryptoBytesMin
      ? defaultCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, key, into)
      : nodeCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, keyObjectOf(key), into),
};

/**
 * Mixes the network's secret into every key of the handshake, like a pre-shared key in the Noise Protocol Framework (section
 * 9). The prologue alone would only make the handshake fail: a stranger could still decrypt the responder's identity.
 */
function cryptoWithSecret(secret: Uint8Array): typeof defaultCrypto {
  return {
    ...noiseCrypto,
    getHKDF: (chainingKey, input) => noiseCrypto.getHKDF(chainingKey, concatBytes(input, secret)),
  };
}

/** The error of a dial to a peer with another secret. `dialError` recognizes it by its text, since libp2p keeps only that. */
export const handshakeRefusedMessage =
  "the peer refused the handshake: wrong network secret or network";

/** `tag, SHA-256(tag, id, epoch, secret)`; fields of variable length are length-prefixed. */
export function noisePrologue(network: NetworkKeys): Uint8Array {
  const bound = new BinaryWriter()
    .bytes(domainTag("coterie/network-secret"))
    .prefixed(network.id)
    .u32(network.epoch)
    .prefixed(network.secret);
  return concatBytes(domainTag("coterie/noise-prologue"), sha256(bound.view()));
}

export function encryptionProtocol(epoch: number): string {
  return `/coterie/noise/${epoch}`;
}

type EncrypterDeps = {
  readonly network: NetworkKeys;
  readonly metrics: Metrics;
  readonly gate: Gate | undefined;
};

/** Creates the connection encrypter for libp2p. It counts failed handshakes by direction. */
export function networkEncrypter({ network, metrics, gate }: EncrypterDeps) {
  const crypto = cryptoWithSecret(network.secret);
  const makeNoise = noise({ prologueBytes: noisePrologue(network), crypto });
  return (components: NoiseComponents): ConnectionEncrypter => {
    const inner = makeNoise(components);
    const encrypter: ConnectionEncrypter = {
      protocol: encryptionProtocol(network.epoch),
      secureInbound: (stream, options) =>
        inner
          .secureInbound(withJoinedWrites(stream), options)
          .then((secured) => passGate(gate, secured, options?.signal))
          .catch((error: unknown) => {
            metrics.count("net.handshakes_failed_inbound");
            throw error;
          }),
      secureOutbound: (stream, options?: SecureConnectionOptions) =>
        inner
          .secureOutbound(withJoinedWrites(stream), options)
          .then((secured) => passGate(gate, secured, options?.signal))
          .catch((error: unknown) => {
            metrics.count("net.handshakes_failed_outbound");
            throw isCryptoFailure(error)
              ? new Error(handshakeRefusedMessage, { cause: error })
              : error;
          }),
    };
    return Object.assign(encrypter, {
      [Symbol.toStringTag]: "coterie/noise",
      [serviceCapabilities]: ["@libp2p/connection-encryption"],
    });
  };
}

/**
 * Makes one system call, and usually one packet, of what is written to a socket at once. Noise alone writes the length and the text of
 * each message by themselves. A microtask sends them, not the next tick: that would wait for all work that is ready, during which the
 * peer could begin with its part.
 */
function withJoinedWrites<Connection extends MessageStream>(connection: Connection): Connection {
  const { socket } = connection as unknown as { readonly socket?: Socket };
  if (socket === undefined) return connection; // not TCP
  const write = socket.write.bind(socket) as (...args: unknown[]) => boolean;
  let isCorked = false;
  const uncork = (): void => {
    isCorked = false;
    socket.uncork();
  };
  socket.write = (...args: unknown[]) => {
    if (!isCorked) {
      isCorked = true;
      socket.cork();
      queueMicrotask(uncork);
    }
    return write(...args);
  };
  return connection;
}

/** Begins the error of a dial that the gate refused. */
export const gateRefusedPrefix = "refused at the gate: ";

/** Lets both sides prove that they are members. Throws if one is not. */
async function passGate(
  gate: Gate | undefined,
  secured: SecuredConnection,
  signal?: AbortSignal,
): Promise<SecuredConnection> {
  if (gate === undefined) return secured;
  const options = signal === undefined ? {} : { signal };
  const frames = lpStream(secured.connection, { maxDataLength: netLimits.gateFrameBytesMax });
  const exchange = gate.open(secured.remotePeer.toString());
  let next: Uint8Array | undefined = exchange.start();
  try {
    while (next !== undefined) {
      await frames.write(next, options);
      next = exchange.receive((await frames.read(options)).subarray());
    }
  } catch (error) {
    const { code, message } = toCoterieError(error);
    if (code !== "REFUSED") throw error;
    // closing at once could drop the last frame, which says why
    const lingering = AbortSignal.timeout(netLimits.gateLingerMs);
    await frames.read({ signal: lingering }).catch(() => undefined);
    throw new Error(gateRefusedPrefix + message, { cause: error });
  }
  return { ...secured, connection: frames.unwrap() };
}

/** True if the initiator could not decrypt the responder's first message. */
function isCryptoFailure(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ERR_INVALID_CRYPTO_EXCHANGE";
}

export function patchedYamux(init: YamuxMuxerInit, clock: Clock): () => StreamMuxerFactory {
  const makeFactory = yamux(init);
  const turns = new TurnQueue(clock, netLimits.libraryTurnMs);
  return () => {
    const factory = makeFactory();
    const createMuxer = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection: MessageStream) => {
      const muxer = createMuxer(connection);
      const send = muxer.send.bind(muxer);
      muxer.send = (data) => {
        try {
          return send(data);
        } catch (error) {
          if (error instanceof Error && error.name === "StreamStateError") return false;
          throw error;
        }
      };
      const createStream = muxer.createStream.bind(muxer);
      muxer.createStream = async (options) => {
        options?.signal?.throwIfAborted();
        const stream = await createStream(options);
        delayWindowUpdates(stream);
        if (options?.protocol !== undefined) requestProtocol(stream, options.protocol);
        return stream;
      };
      const inside = muxer as unknown as YamuxMuxerInternals;
      const dispatch = inside.safeDispatchEvent.bind(muxer);
      inside.safeDispatchEvent = (type, event) => {
        if (type !== "stream") return dispatch(type, event);
        const stream = event!.detail as Stream;
        let isAccepted = false;
        const end = delayEnd(stream, () => !isAccepted);
        void turns.run(() => {
          if (stream.status === "open") dispatch(type, event); // else the peer has reset it
          // libp2p reads what has arrived in a microtask
          queueMicrotask(() => {
            isAccepted = true;
            end();
          });
        });
        return true;
      };
      const limited = <Argument>(
        rate: TokenRate,
        handle: (argument: Argument) => void,
      ): ((argument: Argument) => void) => {
        const bucket = new TokenBucket(rate);
        return (argument) => {
          // yamux closes the connection then, and ignores the frames that it has received
          if (!bucket.take(clock.monotonicMs())) throw new Error("too many streams or pings");
          handle(argument);
        };
      };
      // not by the event `stream`: a listener from before libp2p's own would take early streams from it
      const onRemoteStream = inside.onRemoteStream.bind(muxer);
      inside.onRemoteStream = limited(streamRate, (stream) => {
        delayWindowUpdates(stream);
        onRemoteStream(stream);
      });
      inside.handlePing = limited(pingRate, inside.handlePing.bind(muxer));
      const ping = inside.ping.bind(muxer);
      inside.ping = ({ signal } = {}) =>
        signal === undefined ? ping() : raceSignal(ping(), signal);
      return muxer;
    };
    return factory;
  };
}

/** Of one connection. yamux has no limit for streams that are opened and reset, nor for pings, each of which it answers. */
const streamRate = {
  burst: netLimits.streamsOpenedBurst,
  perSecond: netLimits.streamsOpenedPerSecond,
};
const pingRate = { burst: netLimits.pingsBurst, perSecond: netLimits.pingsPerSecond };

/** Members of yamux's muxer and stream that their interfaces do not declare. */
type YamuxMuxerInternals = {
  safeDispatchEvent(type: string, event?: { readonly detail: unknown }): boolean;
  onRemoteStream(stream: Stream): void;
  handlePing(header: object): void;
  ping(options?: AbortOptions): Promise<number>;
};
type YamuxStreamInternals = {
  /** The size of the receive window, and what is left of it. */
  readonly recvWindow: number;
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
};

function delayWindowUpdates(stream: Stream): void {
  const inside = stream as unknown as YamuxStreamInternals;
  const update = inside.sendWindowUpdate.bind(stream);
  let isFirst = true;
  inside.sendWindowUpdate = () => {
    const used = inside.recvWindow - inside.recvWindowCapacity;
    // the first one accepts the stream
    if (!isFirst && used < inside.recvWindow / 2) return;
    isFirst = false;
    update();
  };
}
