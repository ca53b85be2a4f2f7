/** Remembers why paths to members failed, for `ping`, `status` and `doctor`. */
import { setBounded } from "../../core/bounded-map.ts";
import type { CoterieError } from "../../core/errors.ts";
import type { Clock, PeerId } from "../../core/ports.ts";
import { relayOf } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { isRejection, unreachablePrefix } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { FailedPath, UnreachableMember } from "../types.ts";
import type { PathErrors } from "./race.ts";

type FailureLogDeps = {
  readonly clock: Clock;
  readonly members: MemberRing;
  readonly peers: Pick<ConnectedPeers, "isAnswering" | "hasTcpPath">;
  /** True if this node wants to stay connected to the member. */
  isKept(peer: PeerId): boolean;
};

type Failure = FailedPath & { readonly atMs: number };

type Entry = {
  dialled: readonly Failure[];
  punched: readonly Failure[];
  neededAtMs: number;
  /** The first and the last of consecutive attempts that left the member without a path. */
  outage?: { readonly fromMs: number; readonly toMs: number; readonly isRejected: boolean };
};

export class FailureLog {
  readonly #deps: FailureLogDeps;
  readonly #entries = new Map<PeerId, Entry>();

  constructor(deps: FailureLogDeps) {
    this.#deps = deps;
  }

  /** Records that a feature wants to reach the member now. */
  markNeeded(peer: PeerId): void {
    this.#entryOf(peer).neededAtMs = this.#deps.clock.monotonicMs();
  }

  /** Records an attempt in which all paths failed. */
  record(peer: PeerId, errors: PathErrors): void {
    const entry = this.#entryOf(peer);
    entry.dialled = Array.from(errors, ([address, error]) => {
      const relay = relayOf(address) ?? null;
      return {
        path: relay === null ? "direct" : "relayed",
        address,
        relay,
        atMs: this.#deps.clock.monotonicMs(),
        reason: reasonOf(error),
        ...(error.hint !== undefined && { hint: error.hint }),
      };
    });
    if (this.#deps.peers.isAnswering(peer)) return;
    const toMs = this.#deps.clock.monotonicMs();
    const isRejected = [...errors.values()].some(isRejection);
    entry.outage = { fromMs: entry.outage?.fromMs ?? toMs, toMs, isRejected };
  }

  recordPunch(peer: PeerId, error: CoterieError): void {
    // A dial may have won meanwhile, and then nothing would clear this failure.
    if (this.#deps.peers.hasTcpPath(peer)) return;
    const reason = reasonOf(error);
    const atMs = this.#deps.clock.monotonicMs();
    this.#entryOf(peer).punched = [{ path: "punched", address: null, relay: null, reason, atMs }];
  }

  /** Call this when the member has a new path, or its presence has changed. */
  forget(peer: PeerId): void {
    this.#entries.delete(peer);
  }

  /** The paths that failed in the latest attempt. */
  failedPaths(peer: PeerId): FailedPath[] {
    const { dialled = [], punched = [] } = this.#entries.get(peer) ?? {};
    const nowMs = this.#deps.clock.monotonicMs();
    return [...dialled, ...punched].map(({ atMs, ...path }) => ({ ...path, ageMs: nowMs - atMs }));
  }

  /** The live members that this node needs, and has failed to reach for some time. */
  unreachable(): UnreachableMember[] {
    const { clock, members, isKept } = this.#deps;
    return [...this.#entries].flatMap(([peer, { outage, neededAtMs }]) => {
      if (outage === undefined || outage.toMs - outage.fromMs < netLimits.unreachableMs) return [];
      const isNeeded = isKept(peer) || clock.monotonicMs() < neededAtMs + netLimits.neededMs;
      const isLive = members.presenceOf(peer) === "live";
      return isNeeded && isLive ? { peer, isRejected: outage.isRejected } : [];
    });
  }

  #entryOf(peer: PeerId): Entry {
    const entry = this.#entries.get(peer) ?? { dialled: [], punched: [], neededAtMs: -Infinity };
    setBounded(this.#entries, peer, entry, netLimits.addressBookPeersMax);
    return entry;
  }
}

/** Shortens the message of a dial, since the list names the address beside it. */
function reasonOf({ code, hint, message }: CoterieError): string {
  // The error of a web address may name the proxy instead.
  if (hint !== undefined) return message;
  if (code === "TIMEOUT") return "no answer";
  return message.replace(`${unreachablePrefix}: `, "").replace(/ at \S+:\d+$/, "");
}
