/**
 * Notices two running daemons with one identity, as after a data directory was copied. They cannot connect to each other, so only
 * a third member sees it: two connections that both answer pings, and whose user agents name different processes. It tells both.
 */
import type { Connection, IdentifyResult } from "@libp2p/interface";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, PeerId } from "../../core/ports.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import type { Duplicates } from "../types.ts";
import type { Swarm } from "../swarm.ts";

/** Opening a stream is the whole message. */
const duplicateProtocol = "/coterie/duplicate/1.0.0";
const repeatMs = 5_000;
const validMs = 2.5 * repeatMs;

type DuplicateDetectorDeps = {
  readonly node: Libp2pNode;
  readonly swarm: Swarm<Connection>;
  readonly clock: Clock;
  readonly log: Log;
};

export class DuplicateDetector {
  readonly #deps: DuplicateDetectorDeps;
  readonly #agents = new WeakMap<Connection, string | undefined>();
  readonly #seenMs = new WeakMap<Connection, number>();
  readonly #reportedMs = new WeakMap<Connection, number>();

  constructor(deps: DuplicateDetectorDeps) {
    this.#deps = deps;
    deps.node.addEventListener("peer:identify", ({ detail }) => this.#onIdentify(detail));
  }

  async register(): Promise<void> {
    await this.#deps.node.handle(duplicateProtocol, (stream, connection) => {
      this.#reportedMs.set(connection, this.#deps.clock.monotonicMs());
      stream.abort(new Error("noted"));
    });
  }

  list(): Duplicates {
    const { clock, node } = this.#deps;
    const recent = (times: WeakMap<Connection, number>): PeerId[] =>
      node
        .getConnections()
        .filter((each) => clock.monotonicMs() - (times.get(each) ?? -Infinity) < validMs)
        .map(({ remotePeer }) => remotePeer.toString());
    return { seen: recent(this.#seenMs), reportedBy: recent(this.#reportedMs) };
  }

  #onIdentify({ agentVersion, connection, peerId }: IdentifyResult): void {
    if (this.#agents.has(connection)) return;
    this.#agents.set(connection, agentVersion);
    const others = this.#deps.node
      .getConnections(peerId)
      .filter((each) => this.#agents.has(each) && this.#agents.get(each) !== agentVersion);
    // any one of them may be brief, such as the one that verifies an address
    for (const other of others) void this.#watch([connection, other]);
  }

  /** After a crash or restart, the connection of the earlier process does not answer. */
  async #watch(pair: readonly Connection[]): Promise<void> {
    const { clock, log, swarm } = this.#deps;
    while (pair.every(({ status }) => status === "open")) {
      const signal = AbortSignal.timeout(netLimits.pingTimeoutMs);
      try {
        await Promise.all(pair.map((each) => swarm.ping(each, signal)));
        for (const each of pair) this.#seenMs.set(each, clock.monotonicMs());
        await Promise.all(
          pair.map((each) =>
            each
              .newStream([duplicateProtocol], { signal })
              .then((stream) => stream.close({ signal })),
          ),
        );
      } catch (error) {
        log.debug("could not notify a possible duplicate", {
          reason: toCoterieError(error).message,
        });
      }
      await clock.sleep(repeatMs);
    }
  }
}
