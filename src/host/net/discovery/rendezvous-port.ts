/**
 * The rendezvous port: a TCP port derived from the network id, on which every daemon tries to listen in addition to its own.
 * The first daemon on an IP gets it; the others retry in case it becomes free. When all peers have restarted on new ports, a
 * node finds one of them at the rendezvous port of a known IP, and the rest through it. It expects no particular peer there,
 * since only a member of the network can complete the handshake.
 */
import type { Listener } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { concatBytes } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { domainTag, sha256 } from "../../../core/identity.ts";
import type { Clock, Log, NetworkKeys, Random } from "../../../core/ports.ts";
import { addressAt, bareAddress, ipOf } from "../addresses.ts";
import type { Libp2pComponents } from "../libp2p/libp2p.ts";

const rendezvousPortMin = 20_000;
const rendezvousPortCount = 40_000;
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
  readonly #deps: RendezvousPortDeps;
  readonly #listeners = new Map<string, Listener>();
  #cancelRetry: (() => void) | undefined;
  #stopped = false;

  constructor(deps: RendezvousPortDeps) {
    this.#deps = deps;
    this.port = deps.port;
  }

  /** Resolves after the first attempt. */
  async start(): Promise<void> {
    await this.#listenAll();
  }

  /** The bare addresses at which this node holds the rendezvous port. */
  addresses(): string[] {
    return [...this.#listeners.values()].flatMap((listener) =>
      listener.getAddrs().flatMap((address) => bareAddress(address) ?? []),
    );
  }

  holds(ip: string): boolean {
    return this.addresses().some((address) => ipOf(address) === ip);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelRetry?.();
    await Promise.all([...this.#listeners.values()].map((listener) => listener.close()));
    this.#listeners.clear();
  }

  async #listenAll(): Promise<void> {
    const missing = this.#deps.ips.filter((ip) => !this.#listeners.has(ip));
    await Promise.all(missing.map((ip) => this.#tryListen(ip)));
    if (this.#stopped || this.#listeners.size === this.#deps.ips.length) return;
    const { clock, random } = this.#deps;
    const delayMs = listenRetryMsMin + random.float() * (listenRetryMsMax - listenRetryMsMin);
    this.#cancelRetry = clock.after(delayMs, () => void this.#listenAll());
  }

  /** Usually another daemon has the port, which is fine. libp2p's own `listen` would keep a listener for each attempt. */
  async #tryListen(ip: string): Promise<void> {
    const { inner, log } = this.#deps;
    const [transport] = inner.transportManager.getTransports();
    const listener = transport?.createListener({ upgrader: inner.upgrader });
    if (listener === undefined) return;
    try {
      await listener.listen(multiaddr(addressAt(ip, this.port)));
    } catch (error) {
      log.trace("cannot listen on the rendezvous port", {
        ip,
        reason: toCoterieError(error).message,
      });
      return;
    }
    if (this.#stopped) {
      await listener.close();
      return;
    }
    this.#listeners.set(ip, listener);
    log.debug("listening on the rendezvous port", { ip, port: this.port });
  }
}
