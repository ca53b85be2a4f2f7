import { CoterieError } from "../../../core/errors.ts";
import { etagOf } from "../../../api/precondition.ts";
import { parseTag, type Tags } from "../../../core/tags.ts";
import { hasUntrustedTag, untrustedTagName, withUntrustedTag } from "../../../trust/untrusted.ts";

/** Parses texts like `role=editor`. Throws `BAD_REQUEST`. */
export function parseTags(texts: readonly string[]): Tags {
  const tags = texts.map((text) => {
    const tag = parseTag(text);
    if (tag !== undefined) return [tag.name, tag.value] as const;
    throw new CoterieError("BAD_REQUEST", `${JSON.stringify(text)} is not a tag`, {
      hint: "write a tag as NAME=VALUE, such as role=worker",
    });
  });
  return Object.fromEntries(tags);
}

/** Returns the tags for a grant, which mark an untrusted member and no other. Throws `BAD_REQUEST`. */
export function grantedTags(tags: Tags, isUntrusted: boolean): Tags {
  if (isUntrusted) return withUntrustedTag(tags);
  if (!hasUntrustedTag(tags)) return tags;
  throw new CoterieError("BAD_REQUEST", `the tag ${untrustedTagName} is reserved`, {
    hint: "only a new member can be untrusted: coterie invite --untrusted",
  });
}

/** Covers what a member's grant gives it. */
export function memberEtag({ rank, tags }: { rank: string | null; tags: Tags }): string {
  return etagOf([
    rank,
    Object.entries(tags)
      .map((tag) => tag.join("="))
      .toSorted(),
  ]);
}
