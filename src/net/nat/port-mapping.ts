/**
 * Asks the router of a home to let others in, at the node's port and at the rendezvous port. That is tried while no member is
 * connected that can be reached from outside, since two homes would never find each other. One such member is enough: others use it as
 * a relay. The router is asked again at intervals, since it forgets ports and gets new addresses, and a laptop moves to other routers.
 */
import { isPrivateIp } from "@libp2p/utils";
import { multiaddr } from "@multiformats/multiaddr";
import { backoffDelayMs } from "../../core/backoff.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Random } from "../../core/ports.ts";
import { addressAt, bareAddress, ipOf, isLoopback, parseAddress, portOf } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { findRouters } from "./find-routers.ts";
import type { Gateway } from "./gateway.ts";
import type { Libp2pNode, MappedPorts } from "../libp2p/libp2p.ts";

type PortMappingDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  /** Undefined if the node does not use it. */
  readonly rendezvousPort: number | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly findGateways?: typeof findRouters;
};

/** A port that a router forwards. Addresses are bare ones. */
type Mapping = {
  readonly gateway: Gateway;
  readonly internal: string;
  readonly external: string;
  /** At the rendezvous port; undefined if another machine of the home has it. */
  readonly rendezvous: string | undefined;
  readonly renewAfterMs: number;
};

const firstTryMs = 1_000;
/** After a try without success, doubled with each further one. */
const retryMs = 60_000;
/** Routers keep a port open for an hour. */
const renewMs = 1_200_000;
/** Spreads the requests of a whole network after a router's announcement (RFC 6886, section 3.7). */
const jitterMs = 5_000;
const searchMs = 10_000;
const unmapMs = 1_000;

export class PortMapping {
  readonly #deps: PortMappingDeps;
  #mapping: Mapping | undefined;
  #ending = new AbortController();
  #running: Promise<void> = Promise.resolve();

  constructor(deps: PortMappingDeps) {
    this.#deps = deps;
  }

  /** Bare addresses at which the router forwards connections to this node. */
  get addresses(): readonly string[] {
    const { external, rendezvous } = this.#mapping ?? {};
    return [rendezvous, external].filter((address) => address !== undefined);
  }

  /** Asks the router soon. Call this again when the machine may be in another network. */
  start(): void {
    this.#ending.abort();
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    this.#running = this.#running.then(() => this.#run(signal));
  }

  /** Closes the ports again. */
  async stop(): Promise<void> {
    this.#ending.abort();
    await this.#running;
    if (this.#mapping !== undefined) await closePorts(this.#mapping.gateway);
  }

  async #run(signal: AbortSignal): Promise<void> {
    let delayMs = firstTryMs;
    let failures = 0;
    for (;;) {
      await this.#pause(delayMs, signal);
      if (signal.aborted) return;
      const internal = this.#hiddenAddress();
      const mapping = internal === undefined ? undefined : await this.#openPorts(internal, signal);
      if (signal.aborted && mapping === undefined) return;
      this.#announce(mapping);
      delayMs =
        mapping === undefined ? backoffDelayMs(failures, retryMs, renewMs) : mapping.renewAfterMs;
      failures = internal === undefined || mapping !== undefined ? 0 : failures + 1;
    }
  }

  /** Ends early if the router announces a change, or the signal aborts. */
  async #pause(delayMs: number, stopping: AbortSignal): Promise<void> {
    const { clock, log, random } = this.#deps;
    const over = new AbortController();
    const signal = AbortSignal.any([stopping, over.signal]);
    const changed = this.#mapping?.gateway.untilChanged?.(signal).then((change) => {
      log.debug("the router announced a change", { change });
      return clock.sleep(random.float() * jitterMs, signal);
    });
    const due = clock.sleep(delayMs, signal);
    await Promise.any([due, changed ?? due]).catch(() => undefined);
    over.abort();
  }

  /** Resolves with undefined if no router opens the port. */
  async #openPorts(internal: string, stopping: AbortSignal): Promise<Mapping | undefined> {
    const { findGateways = findRouters, log } = this.#deps;
    const signal = AbortSignal.any([stopping, AbortSignal.timeout(searchMs)]);
    const report = (error: unknown): void => {
      const reason = toCoterieError(error).message;
      log.debug("no router opened a port for this node", { reason });
    };
    try {
      for await (const gateway of findGateways(ipOf(internal), signal)) {
        try {
          return await this.#openPortsAt(gateway, internal, signal);
        } catch (error) {
          report(error); // another device may be the router
          await closePorts(gateway);
        }
      }
    } catch (error) {
      report(error);
    }
    return undefined;
  }

  async #openPortsAt(gateway: Gateway, internal: string, signal: AbortSignal): Promise<Mapping> {
    const { rendezvousPort } = this.#deps;
    let renewAfterMs = renewMs;
    const open = async (port: number, wanted?: number): Promise<string> => {
      const {
        externalHost,
        externalPort,
        seconds = Infinity,
      } = await gateway.map(port, signal, wanted);
      // RFC 6886, section 3.3: halfway through the granted lifetime, and with the granted port
      renewAfterMs = Math.min(renewAfterMs, Math.max(searchMs, seconds * 500));
      const external = addressAt(externalHost, externalPort);
      const isValid = parseAddress(external) !== undefined && externalPort > 0;
      if (isValid && isPrivateIp(externalHost) === false) return external;
      throw new Error(`nobody outside can connect to ${external}`); // such as behind another router
    };
    const external = await open(portOf(internal), this.#mapping && portOf(this.#mapping.external));
    const mapping = { gateway, internal, external, rendezvous: undefined, renewAfterMs };
    if (rendezvousPort === undefined) return mapping;
    // if another machine here has it, the router refuses, or opens another port
    const rendezvous = await open(rendezvousPort).catch(() => undefined);
    const isWanted = rendezvous !== undefined && portOf(rendezvous) === rendezvousPort;
    return isWanted ? { ...mapping, rendezvous, renewAfterMs } : mapping;
  }

  /** Lets others know the address, instead of the one before. */
  #announce(mapping: Mapping | undefined): void {
    const { log, node } = this.#deps;
    const { addressManager } = node.services.inner;
    const before = this.#mapping;
    this.#mapping = mapping;
    if (before?.internal === mapping?.internal && before?.external === mapping?.external) return;
    if (before !== undefined) addressManager.removePublicAddressMapping(...mappedPorts(before));
    if (mapping === undefined) return;
    addressManager.addPublicAddressMapping(...mappedPorts(mapping));
    addressManager.confirmObservedAddr(multiaddr(mapping.external));
    log.info("the router lets others connect to this node", { address: mapping.external });
  }

  /**
   * The address to open; undefined if the node is not behind a router, or while somebody outside can be reached. Once it is open, it stays
   * so: members that came in by it may be the only ones outside.
   */
  #hiddenAddress(): string | undefined {
    const { node, peers } = this.#deps;
    const listening = node.services.inner.transportManager.getAddrs();
    const own = listening
      .flatMap((address) => bareAddress(address) ?? [])
      .filter((address) => address.startsWith("/ip4/"));
    const isPublic = (address: string): boolean => isPrivateIp(ipOf(address)) === false;
    const isReached = peers.names().some((peer) =>
      peers.connections(peer).some(({ direct, direction, remoteAddr }) => {
        const remote = bareAddress(remoteAddr);
        return direct && direction === "outbound" && remote !== undefined && isPublic(remote);
      }),
    );
    if ((isReached && this.#mapping === undefined) || own.some(isPublic)) return undefined;
    return own.find((address) => !isLoopback(ipOf(address)));
  }
}

function mappedPorts({ internal, external }: Mapping): MappedPorts {
  return [ipOf(internal), portOf(internal), ipOf(external), portOf(external), "tcp"];
}

/** If the router does not answer, the ports stay open for an hour. */
async function closePorts(gateway: Gateway): Promise<void> {
  await gateway.stop(AbortSignal.timeout(unmapMs)).catch(() => undefined);
}
