/**
 * Inputs and effects of reconciliation (sync.ts), which does no I/O itself: its runner passes it each input with the current
 * time, and carries out the effects it returns. A session is one stream of frames. Sessions opened here have the numbers 1,
 * 2, ..., given by `Sync`; those of peers have -1, -2, ..., given by the runner.
 */
import type { ErrorCode } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";

/** Milliseconds of both clocks at the time of an input. */
export type Now = { readonly wallMs: number; readonly monotonicMs: number };

export type SessionId = number;

export type SyncInput =
  /** The first connection to a peer opened, or the last one closed. */
  | { readonly kind: "peer"; readonly peer: PeerId; readonly up: boolean }
  /** The stream for an `open` effect is open. */
  | { readonly kind: "opened"; readonly session: SessionId }
  /** A peer opened a stream. */
  | { readonly kind: "accepted"; readonly session: SessionId; readonly peer: PeerId }
  | { readonly kind: "frame"; readonly session: SessionId; readonly bytes: Uint8Array }
  /** The peer closed the stream. */
  | { readonly kind: "closed"; readonly session: SessionId }
  /** The stream broke, or could not be opened. */
  | { readonly kind: "failed"; readonly session: SessionId }
  /** The state has new entries that gossip did not deliver to any neighbour. */
  | { readonly kind: "changed" }
  /** The peer announced a batch by gossip that could not be fetched from it. */
  | { readonly kind: "missedBatch"; readonly peer: PeerId }
  /** The peer waits until this node has fetched all that it has. */
  | { readonly kind: "awaited"; readonly peer: PeerId }
  /** The time of the last `wakeup` effect has come. */
  | { readonly kind: "wakeup" };

export type SyncEffect =
  /** Open a stream; answered with `opened` or `failed`. */
  | { readonly kind: "open"; readonly session: SessionId; readonly peer: PeerId }
  | { readonly kind: "send"; readonly session: SessionId; readonly frame: Uint8Array }
  /** Close the stream after the frames so far are sent. Further inputs of this session are ignored. */
  | { readonly kind: "close"; readonly session: SessionId }
  /** Reset the stream. Further inputs of this session are ignored. */
  | {
      readonly kind: "abort";
      readonly session: SessionId;
      readonly code: ErrorCode;
      readonly reason: string;
    }
  /** Pass `wakeup` at this monotonic time, or at once if it is past; replaces the previous time. */
  | { readonly kind: "wakeup"; readonly atMs: number }
  /** The peer heard from a member this long ago. */
  | { readonly kind: "memberHeard"; readonly member: PeerId; readonly ageMs: number }
  /** The peer's wall clock minus the local one. */
  /** `mayBeLate`: no short round trip bounds how long the peer's clock reading was under way. */
  | {
      readonly kind: "clockOffset";
      readonly peer: PeerId;
      readonly offsetMs: number;
      readonly mayBeLate: boolean;
    }
  /** A hash check compared this many ranges; if not `same`, the last one differed. */
  | {
      readonly kind: "hashCheck";
      readonly peer: PeerId;
      readonly ranges: number;
      readonly same: boolean;
    }
  /** This node has all of the peer's roster that a session covers. Other shards may take much longer. */
  | { readonly kind: "rosterFetched"; readonly peer: PeerId }
  | { readonly kind: "sessionEnded"; readonly report: SessionReport }
  /** The peer broke the protocol. */
  | {
      readonly kind: "penalize";
      readonly peer: PeerId;
      readonly code: ErrorCode;
      readonly reason: string;
    };

export type SessionReport = {
  readonly session: SessionId;
  readonly peer: PeerId;
  /** True if this node opened the session. */
  readonly opened: boolean;
  /** Entries that changed the local state. */
  readonly received: number;
  /** Entries sent. */
  readonly sent: number;
  /** True if the peer lacked more than the latest writes; see agreement.ts. */
  readonly sentOlder: boolean;
  readonly durationMs: number;
  /** True if both states were equal at the end. */
  readonly equal: boolean;
  /** True if this side has all that the peer had when they were compared, even if the states were never equal. */
  readonly complete: boolean;
  /** True if time ran out while entries were still to be exchanged. */
  readonly unfinished: boolean;
  /** True if the peer refuses the entries of some author for now, or this node has held back old ones. */
  readonly refuses?: boolean;
  /** True if it left out a shard that another session was transferring. */
  readonly yielded?: boolean;
  /** True if the peer has not finished its first sync. */
  readonly isPeerFilling?: boolean;
  /** Why the session ended early; undefined if it completed. */
  readonly code: ErrorCode | undefined;
};
