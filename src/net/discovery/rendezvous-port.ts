/**
 * The rendezvous port: a TCP port derived from the network id, on which every daemon tries to listen in addition to its own.
 * The first daemon on an IP gets it; the others retry in case it becomes free. When all peers have restarted on new ports, a
 * node finds one of them at the rendezvous port of a known IP, and the rest through it. It expects no particular peer there,
 * since only a member of the network can complete the handshake.
 *
 * Most rendezvous ports lie in the ephemeral range, where any program's connection can occupy them, and for a minute longer in
 * TIME_WAIT. A daemon that does not get the port therefore tries a fallback port below that range.
 */
import type { Listener } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { concatBytes } from "../../core/codec.ts";
import { toCoterieError } from "../../core/errors.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import type { Clock, Log, NetworkKeys, Random } from "../../core/ports.ts";
import { addressAt, bareAddress } from "../addresses.ts";
import type { Libp2pComponents } from "../libp2p/libp2p.ts";

const rendezvousPortMin = 20_000;
const rendezvousPortCount = 40_000;
const fallbackPortCount = 10_000;
const listenRetryMsMin = 5_000;
const listenRetryMsMax = 10_000;

/** Returns a port from 20,000 to 59,999, from SHA-256(tag, network id). */
export function rendezvousPortOf(network: NetworkKeys): number {
  const digest = sha256(concatBytes(domainTag("coterie/rendezvous-port"), network.id));
  return (
    rendezvousPortMin +
    (new DataView(digest.buffer, digest.byteOffset).getUint32(0) % rendezvousPortCount)
  );
}

type RendezvousPortDeps = {
  readonly inner: Libp2pComponents;
  readonly port: number;
  /** IPs of the listen addresses, including `0.0.0.0` and `::`. */
  readonly ips: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
};

export class RendezvousPort {
  readonly port: number;
  /** From 20,000 to 29,999, and never `port`. It is not in tickets, since earlier releases would take it for a peer's own. */
  readonly fallbackPort: number;
  readonly #deps: RendezvousPortDeps;
  readonly #listeners = new Map<string, Listener>();
  readonly #fallbacks = new Map<string, Listener>();
  #cancelRetry: (() => void) | undefined;
  #stopped = false;

  constructor(deps: RendezvousPortDeps) {
    this.#deps = deps;
    this.port = deps.port;
    this.fallbackPort = rendezvousPortMin + ((deps.port + 1) % fallbackPortCount);
  }

  /** Resolves after the first attempt. */
  async start(): Promise<void> {
    await this.#listenAll();
  }

  /** The bare addresses at which this node holds the rendezvous port. */
  addresses(): string[] {
    return addressesOf(this.#listeners);
  }

  /** True if this node listens at the bare address, which has either port. */
  holds(address: string): boolean {
    return [...this.addresses(), ...addressesOf(this.#fallbacks)].includes(address);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelRetry?.();
    const listeners = [...this.#listeners.values(), ...this.#fallbacks.values()];
    await Promise.all(listeners.map((listener) => listener.close()));
    this.#listeners.clear();
    this.#fallbacks.clear();
  }

  async #listenAll(): Promise<void> {
    const missing = this.#deps.ips.filter((ip) => !this.#listeners.has(ip));
    await Promise.all(missing.map((ip) => this.#listenAt(ip)));
    if (this.#stopped || this.#listeners.size === this.#deps.ips.length) return;
    const { clock, random } = this.#deps;
    const delayMs = listenRetryMsMin + random.float() * (listenRetryMsMax - listenRetryMsMin);
    this.#cancelRetry = clock.after(delayMs, () => void this.#listenAll());
  }

  async #listenAt(ip: string): Promise<void> {
    await this.#tryListen(ip, this.port, this.#listeners);
    if (this.#stopped || this.#listeners.has(ip) || this.#fallbacks.has(ip)) return;
    await this.#tryListen(ip, this.fallbackPort, this.#fallbacks);
  }

  /** Usually another daemon has the port, which is fine. libp2p's own `listen` would keep a listener for each attempt. */
  async #tryListen(ip: string, port: number, listeners: Map<string, Listener>): Promise<void> {
    const { inner, log } = this.#deps;
    const [transport] = inner.transportManager.getTransports();
    const listener = transport?.createListener({ upgrader: inner.upgrader });
    if (listener === undefined) return;
    try {
      await listener.listen(multiaddr(addressAt(ip, port)));
    } catch (error) {
      log.trace("cannot listen on the rendezvous port", {
        ip,
        port,
        reason: toCoterieError(error).message,
      });
      return;
    }
    if (this.#stopped) {
      await listener.close();
      return;
    }
    listeners.set(ip, listener);
    log.debug("listening on the rendezvous port", { ip, port });
  }
}

function addressesOf(listeners: ReadonlyMap<string, Listener>): string[] {
  return [...listeners.values()].flatMap((listener) =>
    listener.getAddrs().flatMap((address) => bareAddress(address) ?? []),
  );
}
