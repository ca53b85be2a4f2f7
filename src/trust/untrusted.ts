/**
 * An untrusted member relays and stores, and changes nothing that others act on. A reserved tag in its grants marks it, because
 * releases up to 0.7.0 refuse a grant with a new field or rank.
 */
import { CoterieError } from "../core/errors.ts";
import type { Tags } from "../core/tags.ts";

export const untrustedTagName = "coterie-untrusted";

export function hasUntrustedTag(tags: Tags): boolean {
  return Object.hasOwn(tags, untrustedTagName);
}

export function withUntrustedTag(tags: Tags): Tags {
  return { ...tags, [untrustedTagName]: "yes" };
}

export function withoutUntrustedTag({ [untrustedTagName]: _mark, ...others }: Tags): Tags {
  return others;
}

/** The error with which an untrusted node refuses its own user. `action` follows "it cannot". */
export function untrustedError(action: string): CoterieError {
  return new CoterieError("REFUSED", `this node is an untrusted member, so it cannot ${action}`, {
    hint: "use a trusted member; `coterie members` shows which are untrusted",
  });
}
