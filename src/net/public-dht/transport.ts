/**
 * Makes connections from the streams of the public DHT. They pass the same handshake limits, Noise
 * and gate as TCP. It is no libp2p transport, since a call has no address and outlasts a dial.
 */
import type { ComponentLogger, Connection, Upgrader } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { toCoterieError } from "../../core/errors.ts";
import type { Identity } from "../../core/identity.ts";
import type { Clock, Log, NetworkKeys, PeerId } from "../../core/ports.ts";
import type { Handshake, Handshakes } from "../connections/handshakes.ts";
import { netLimits } from "../limits.ts";
import type { PublicDht } from "./calls.ts";
import { DhtConnection } from "./connection.ts";
import { PairKeys, type Partners } from "./pair-keys.ts";
import { type ChildSettings, DhtSupervisor, type PunchedSocket } from "./supervisor.ts";

export type PublicDhtSettings = ChildSettings & { readonly partners: Partners };

type DhtTransportDeps = PublicDhtSettings & {
  readonly identity: Identity;
  readonly network: NetworkKeys;
  readonly upgrader: Upgrader;
  readonly logger: ComponentLogger;
  readonly handshakes: Handshakes;
  readonly shaper: { adopt(connection: DhtConnection): unknown } | undefined;
  readonly clock: Clock;
  readonly log: Log;
  onOnline(): void;
};

export class DhtTransport implements PublicDht {
  readonly supervisor: DhtSupervisor;
  readonly #deps: DhtTransportDeps;
  readonly #keys: PairKeys;

  constructor(deps: DhtTransportDeps) {
    this.#deps = deps;
    this.#keys = new PairKeys(deps);
    this.supervisor = new DhtSupervisor({
      ...deps,
      offeredKeys: () => this.#keys.offered(),
      onInbound: (punched) => void this.#accept(punched),
    });
  }

  canCall(peer: PeerId): boolean {
    return this.supervisor.state === "online" && this.#keys.forCalling(peer).length > 0;
  }

  async call(peer: PeerId): Promise<Connection> {
    const { handshakes, upgrader } = this.#deps;
    const { socket, address } = await this.supervisor.call(this.#keys.forCalling(peer));
    const handshake: Handshake = {
      peer,
      bytesRead: () => socket.bytesRead,
      abort: (reason) => socket.destroy(reason),
    };
    handshakes.begin(handshake);
    try {
      const raw = this.#adopt({ socket, address: `${address}/p2p/${peer}` }, "outbound");
      const signal = AbortSignal.timeout(netLimits.handshakeMsMax);
      const connection = await upgrader.upgradeOutbound(raw, { signal });
      handshakes.end(handshake, "connected");
      return connection;
    } catch (error) {
      handshakes.end(handshake, "failed");
      socket.destroy();
      throw error;
    }
  }

  async #accept(punched: PunchedSocket): Promise<void> {
    const { log, upgrader } = this.#deps;
    try {
      const signal = AbortSignal.timeout(netLimits.handshakeMsMax);
      await upgrader.upgradeInbound(this.#adopt(punched, "inbound"), { signal });
    } catch (error) {
      punched.socket.destroy();
      log.debug("a call from the public DHT failed", { reason: toCoterieError(error).message });
    }
  }

  #adopt({ socket, address }: PunchedSocket, direction: Connection["direction"]): DhtConnection {
    const log = this.#deps.logger.forComponent("public-dht");
    const raw = new DhtConnection(socket, { remoteAddr: multiaddr(address), direction, log });
    this.#deps.shaper?.adopt(raw);
    return raw;
  }
}
