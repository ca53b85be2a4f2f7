/**
 * Inputs and effects of the failure detector (detector.ts), which does no I/O itself: its runner passes it each input with
 * the current time, and carries out the effects it returns.
 */
import { type ErrorCode, toCoterieError } from "../core/errors.ts";
import type { Identity } from "../core/identity.ts";
import type { PeerId, Random, ValidationResult } from "../core/ports.ts";
import {
  encodeMemberUpdate,
  encodeProbeFrame,
  type MemberUpdate,
  type ProbeFrame,
} from "./messages.ts";

export type FailureDetectorDeps = {
  readonly identity: Identity;
  readonly network: Uint8Array;
  /** The last incarnation that this node used; 0 if there was none. */
  readonly incarnation: number;
  readonly random: Random;
  readonly roundTripMs: (peer: PeerId) => number;
  readonly bytesArrived?: (peer: PeerId) => number;
  readonly isConnecting?: (peer: PeerId) => boolean;
  readonly isDialDeferred?: (peer: PeerId) => boolean;
  /** As in `Clock`. */
  readonly slowdown?: () => number;
  readonly lastingSlowdown?: () => number;
  /** Between two probes of a connected member. */
  readonly probeIntervalMs: () => number;
};

export type MemberStatus = "alive" | "suspect" | "failed" | "offline";

export type DetectorInput =
  /** Comes once, before all others. */
  | { readonly kind: "start" }
  /** The first connection to a peer opened, or the last one closed; with `isAgreed`, because neither end needed it. */
  | {
      readonly kind: "peer";
      readonly peer: PeerId;
      readonly up: boolean;
      readonly isAgreed?: boolean;
    }
  /** `peers` are members and not offline; `absent` are not, or no longer. Others stay as they were. */
  | {
      readonly kind: "members";
      readonly peers: readonly PeerId[];
      readonly absent?: readonly PeerId[];
    }
  /** A frame from a probe stream. */
  | { readonly kind: "frame"; readonly peer: PeerId; readonly bytes: Uint8Array }
  /** A gossip message about a member; answered with a `validated` effect. */
  | { readonly kind: "gossip"; readonly peer: PeerId; readonly bytes: Uint8Array }
  /** This node goes offline: its process stops, or its machine is about to sleep. */
  | { readonly kind: "offline" }
  | { readonly kind: "online" }
  /** This machine slept or changed networks, so connections may be gone, and silence of others means nothing for a while. */
  | { readonly kind: "interrupted" }
  /** The time of the last `wakeup` effect has come. */
  | { readonly kind: "wakeup" };

export type DetectorEffect =
  /** Send a frame on a probe stream. */
  | { readonly kind: "send"; readonly peer: PeerId; readonly frame: Uint8Array }
  /** Publish a gossip message. */
  | { readonly kind: "publish"; readonly data: Uint8Array }
  /** The result for the `gossip` input that was just handled. */
  | { readonly kind: "validated"; readonly result: ValidationResult }
  /** Save this node's incarnation number before carrying out the effects that follow. */
  | { readonly kind: "persist"; readonly incarnation: number }
  /** Keep connections to these peers, whatever else is connected; replaces the previous list. `canvassed` are those of the canvass. */
  | {
      readonly kind: "keepConnected";
      readonly peers: readonly PeerId[];
      readonly canvassed: readonly PeerId[];
    }
  | { readonly kind: "status"; readonly peer: PeerId; readonly status: MemberStatus }
  /** Increment a counter. */
  | { readonly kind: "count"; readonly name: string }
  /** Pass `wakeup` at this monotonic time, or at once if it is past; replaces the previous time. */
  | { readonly kind: "wakeup"; readonly atMs: number }
  /** The peer broke the protocol. */
  | {
      readonly kind: "penalize";
      readonly peer: PeerId;
      readonly code: ErrorCode;
      readonly reason: string;
    };

/** The effects of one input, in order. */
export class EffectList {
  #effects: DetectorEffect[] = [];

  /** Returns them, and begins a new list. */
  take(): DetectorEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  add(effect: DetectorEffect): void {
    this.#effects.push(effect);
  }

  count(name: string): void {
    this.add({ kind: "count", name });
  }

  publish(update: MemberUpdate): void {
    this.add({ kind: "publish", data: encodeMemberUpdate(update) });
  }

  send(peer: PeerId, frame: ProbeFrame): void {
    this.add({ kind: "send", peer, frame: encodeProbeFrame(frame) });
  }

  penalize(peer: PeerId, error: unknown): void {
    const { code, message: reason } = toCoterieError(error);
    this.add({ kind: "penalize", peer, code, reason });
  }
}
