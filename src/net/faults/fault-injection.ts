/**
 * Injected network faults, only for daemons that were started with `--enable-faults`. A blocked peer is disconnected in both
 * directions. A link can also be shaped: delayed, slowed, stalled or reset. Only received bytes are shaped, so the two directions of
 * a link are independent. A silent link imitates dropped packets: dials time out, and a close by the peer goes unnoticed.
 */
import { CoterieError } from "../../core/errors.ts";
import { isPeerId } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import {
  type Shapeable,
  ShapedConnection,
  type ShapedConnectionDeps,
} from "./shaped-connection.ts";
import { hideRemoteClose } from "../libp2p/patches/intercept-reads.ts";
import { netLimits } from "../limits.ts";
import { timeoutError } from "../timeout-signal.ts";
import type { LinkShape } from "../types.ts";

export class InjectedFaults {
  readonly #enabled: boolean;
  #blocked: ReadonlySet<PeerId> = new Set();
  #shapes: ReadonlyMap<PeerId, LinkShape> = new Map();

  constructor(enabled: boolean) {
    this.#enabled = enabled;
  }

  isBlocked(peer: PeerId): boolean {
    return this.#blocked.has(peer);
  }

  blocked(): PeerId[] {
    return [...this.#blocked];
  }

  /** Replaces the blocked peers. Throws `FAULTS_DISABLED`, and `BAD_REQUEST` for an invalid peer id. */
  block(peers: readonly PeerId[]): { cut: PeerId[]; healed: PeerId[] } {
    this.#check(peers);
    const before = this.#blocked;
    this.#blocked = new Set(peers);
    return {
      cut: [...this.#blocked].filter((peer) => !before.has(peer)),
      healed: [...before].filter((peer) => !this.#blocked.has(peer)),
    };
  }

  shapes(): ReadonlyMap<PeerId, LinkShape> {
    return this.#shapes;
  }

  /** Replaces the shapes of links and returns the peers whose links are no longer stalled. Throws like `block`. */
  shape(shapes: ReadonlyMap<PeerId, LinkShape>): PeerId[] {
    this.#check([...shapes.keys()]);
    const before = this.#shapes;
    this.#shapes = new Map(shapes);
    return [...before].flatMap(([peer, { stall }]) =>
      stall === true && shapes.get(peer)?.stall !== true ? [peer] : [],
    );
  }

  #check(peers: readonly PeerId[]): void {
    if (!this.#enabled) {
      throw new CoterieError("FAULTS_DISABLED", "this daemon was started without --enable-faults");
    }
    const wrong = peers.find((peer) => !isPeerId(peer));
    if (wrong !== undefined) throw new CoterieError("BAD_REQUEST", `not a peer id: ${wrong}`);
  }
}

type ShapedEntry = {
  readonly connection: Shapeable;
  readonly shaped: ShapedConnection;
  peer?: PeerId;
  /** Present while the link is silent. */
  revealClose?: () => void;
};

/** TCP repeats an unanswered SYN after this time. */
const synRetryMs = 1_000;

export class TrafficShaper {
  readonly #deps: ShapedConnectionDeps;
  readonly #connections = new Map<object, ShapedEntry>();
  #shapes: ReadonlyMap<PeerId, LinkShape> = new Map();

  constructor(deps: ShapedConnectionDeps) {
    this.#deps = deps;
  }

  /** Replaces the shapes of the links from these peers. */
  setShapes(shapes: ReadonlyMap<PeerId, LinkShape>): void {
    this.#shapes = shapes;
    for (const entry of this.#connections.values()) this.#shape(entry);
  }

  adopt(connection: Shapeable): void {
    const shaped = new ShapedConnection(connection, this.#deps);
    const entry: ShapedEntry = { connection, shaped };
    this.#connections.set(connection, entry);
    connection.addEventListener("close", () => {
      this.#connections.delete(connection);
      entry.revealClose?.();
    });
  }

  /** Delays a dial while the peer's link is silent, and times out as a TCP dial does. */
  async untilReachable(peer: PeerId | undefined, signal?: AbortSignal): Promise<void> {
    for (let waitedMs = 0; this.#shapeOf(peer)?.silent === true; waitedMs += synRetryMs) {
      if (waitedMs >= netLimits.dialConnectMs) throw timeoutError();
      await this.#deps.clock.sleep(synRetryMs);
      signal?.throwIfAborted();
    }
  }

  /** Called when the handshake has authenticated the peer. */
  identified(connection: object, peer: PeerId): void {
    const entry = this.#connections.get(connection);
    if (entry === undefined) return;
    entry.peer = peer;
    this.#shape(entry);
  }

  #shapeOf(peer: PeerId | undefined): LinkShape | undefined {
    return peer === undefined ? undefined : this.#shapes.get(peer);
  }

  #shape(entry: ShapedEntry): void {
    const shape = this.#shapeOf(entry.peer);
    entry.shaped.setShape(shape);
    if (shape?.silent === true) {
      entry.revealClose ??= hideRemoteClose(entry.connection);
    } else {
      entry.revealClose?.();
      delete entry.revealClose;
    }
  }
}
