/** Conditional writes. A read returns an `etag` of what it shows, and a write with `ifMatch` is refused if the data has another by then. */
import { createHash } from "node:crypto";
import { Type } from "typebox";
import { changedError } from "./changed.ts";

export const Etag = Type.Optional(Type.String({ description: "for `ifMatch` of a write" }));

export const ifMatch = Type.Optional(
  Type.String({
    minLength: 1,
    maxLength: 256,
    description: "fail with CHANGED unless the data has this `etag`; `none` if it must not exist",
  }),
);

export const MatchQuery = Type.Object({ ifMatch }, { additionalProperties: false });

/** `content` must have a stable order. */
export function etagOf(content: unknown): string {
  return createHash("sha256").update(JSON.stringify(content)).digest("hex").slice(0, 32);
}

/** Throws `CHANGED`. `what` names the data for the user. Without an expected etag, the current one is not computed. */
export function requireMatch(
  what: string,
  expected: string | undefined,
  current: () => string,
): void {
  if (expected !== undefined && expected !== current()) throw changedError(what, expected);
}
