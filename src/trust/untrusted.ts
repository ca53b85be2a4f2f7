/**
 * An untrusted member relays and stores, and changes nothing that others act on. A reserved tag in its grants marks it, because
 * releases up to 0.7.0 refuse a grant with a new field or rank.
 */
import type { Tags } from "../core/tags.ts";

export const untrustedTagName = "coterie-untrusted";

export function hasUntrustedTag(tags: Tags): boolean {
  return Object.hasOwn(tags, untrustedTagName);
}
