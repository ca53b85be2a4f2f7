/** Validates bundles from peers before anything is written. */
import { CoterieError } from "../core/errors.ts";
import type { IngestResult, PeerId } from "../core/ports.ts";
import { type VerifiedBundle, verifyBundle } from "./format/bundle.ts";
import { timestampLimit } from "./hybrid-clock.ts";
import type { Roster } from "../trust/roster.ts";
import type { Quarantine } from "./quarantine.ts";
import { rosterNamespace } from "./format/statements.ts";
import { mayUntrustedWrite, untrustedReason } from "./untrusted-writes.ts";

/** `accepted` has the entries that can be applied, if there are any. */
export type BundleValidation = {
  readonly result: IngestResult;
  readonly accepted: VerifiedBundle | undefined;
};

/** Whether a batch is taken from this sender now. */
export type AcceptanceRule = (header: VerifiedBundle["header"], from: PeerId) => boolean;

export const emptyIngestResult = {
  applied: 0,
  known: 0,
  quarantined: 0,
  refused: 0,
  invalid: false,
} as const;

/** Verifies a bundle. One from the future goes to the quarantine instead of `accepted`. Does not read the store. */
export function validateBundle(
  bundle: Uint8Array,
  from: PeerId,
  at: {
    readonly network: Uint8Array;
    readonly wallMs: number;
    readonly quarantine: Quarantine;
    /** Undefined accepts all authors. */
    readonly roster: Roster | undefined;
    readonly accepts?: AcceptanceRule | undefined;
  },
): BundleValidation {
  let accepted: VerifiedBundle;
  try {
    accepted = verifyBundle(bundle, at.network);
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") {
      const result = { ...emptyIngestResult, refused: 1, reason: error.message, invalid: true };
      return { result, accepted: undefined };
    }
    throw error;
  }
  const [refusal] = accepted.refusals;
  let result: IngestResult = {
    ...emptyIngestResult,
    refused: accepted.refusals.length,
    ...(refusal === undefined ? {} : { reason: refusal, invalid: true }),
  };
  if (accepted.entries.length === 0) return { result, accepted: undefined };
  const { namespace, author } = accepted.header;
  const isStranger = namespace !== rosterNamespace && at.roster?.isAuthor(author) === false;
  if (isStranger || at.accepts?.(accepted.header, from) === false) {
    const reason = isStranger
      ? "by a key that was never granted membership"
      : "neither its author nor its sender may write";
    return {
      result: refuseTemporarily(result, accepted.entries.length, reason),
      accepted: undefined,
    };
  }
  if (at.roster?.isTrustedAuthor(author) === false) {
    // The sender is not at fault: releases up to 0.7.0 accept such entries, and pass them on.
    const entries = accepted.entries.filter(({ entry }) => mayUntrustedWrite(namespace, entry.key));
    const refused = accepted.entries.length - entries.length;
    if (refused > 0) result = refuseTemporarily(result, refused, untrustedReason);
    if (entries.length === 0) return { result, accepted: undefined };
    accepted = { ...accepted, entries };
  }
  if (accepted.header.stamp > timestampLimit(at.wallMs)) {
    const held = at.quarantine.hold(accepted, bundle, from);
    const outcome = held
      ? { ...result, quarantined: accepted.entries.length }
      : refuseTemporarily(
          result,
          accepted.entries.length,
          "from the future, and the quarantine is full",
        );
    return { result: outcome, accepted: undefined };
  }
  return { result, accepted };
}

/** Counts the entries as refused because of a limit. The sender is not at fault and may send them again. */
export function refuseTemporarily(
  result: IngestResult,
  entries: number,
  reason: string,
): IngestResult {
  return { ...result, refused: result.refused + entries, reason: result.reason ?? reason };
}

/** Returns the entries of a valid bundle that should be applied. */
export type Sieve = (bundle: VerifiedBundle) => VerifiedBundle["entries"];

/** Counts the entries that the sieve holds back as known, so that they are not taken for a failed transfer. */
export function sift(validation: BundleValidation, sieve: Sieve): BundleValidation {
  const { result, accepted } = validation;
  if (accepted === undefined) return validation;
  const entries = sieve(accepted);
  if (entries.length === accepted.entries.length) return validation;
  return {
    result: { ...result, known: accepted.entries.length - entries.length },
    accepted: entries.length === 0 ? undefined : { ...accepted, entries },
  };
}
