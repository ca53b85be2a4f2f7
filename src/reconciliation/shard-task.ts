import type { Bound } from "../core/ports.ts";
import type { Digest } from "./digests.ts";
import type { Now } from "./effects.ts";
import type { Frame } from "./frames.ts";

/** One step of a session for one shard, such as a snapshot transfer; driven by the peer's frames. */
export interface ShardTask {
  /** Undefined while the task runs. */
  readonly result: ShardTaskResult | undefined;
  start(now: Now): void;
  onFrame(frame: Frame, now: Now): void;
}

export type ShardTaskResult =
  /** The session is done with the shard. `fetched`: this side lacks nothing but what was written meanwhile. */
  | { readonly kind: "equal" | "fetched" | "different" }
  /** Compare with the peer's new digest to decide on the next step. */
  | { readonly kind: "compare"; readonly digest: Digest }
  /** A hash check found different entries in this range; reconcile it by ids. */
  | { readonly kind: "repair"; readonly range: Range };

export type Range = { readonly from: Bound; readonly to: Bound };
