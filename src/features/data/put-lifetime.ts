/** Checks the lifetime that a request asks for, and converts it to the one that its entry carries. */
import { CoterieError } from "../../core/errors.ts";
import { timestampMs } from "../../state/hybrid-clock.ts";
import type { OpenNamespace } from "../framework/namespace-resolver.ts";

export type LifetimePlace = Pick<OpenNamespace, "clock" | "shownAs" | "state">;

/** Throws `BAD_REQUEST` if the lifetime cannot be honoured. */
export function entryLifetime(place: LifetimePlace, ttlMs: number | undefined): number | undefined {
  if (ttlMs === undefined) return undefined;
  const { clock, shownAs, state } = place;
  if (shownAs.startsWith("@")) {
    const message = `keys of ${shownAs} cannot expire: only public namespaces have lifetimes`;
    const hint = "use a public namespace, or write the key without a lifetime";
    throw new CoterieError("BAD_REQUEST", message, { hint });
  }
  // A clock that is behind gives the entry an early timestamp, which would shorten its life.
  const behindMs = state.nowMs() - Math.max(clock.wallMs(), timestampMs(state.clock.last));
  return ttlMs + Math.max(0, behindMs);
}
