/** The conditions by which listings, watches and hooks choose members. Commands check them too, before they ask the daemon. */
import { CoterieError } from "../../../core/errors.ts";
import { normalizeName } from "../../../core/names.ts";
import { hasTag, parseTag, type Tags } from "../../../core/tags.ts";

export const conditionForms = "NAME, NAME=VALUE or NAME~PATTERN";

/** Returns a test for tags or labels that meet all conditions. Throws an error with this code for a malformed one. */
export function tagFilter(
  conditions: readonly string[],
  code: "BAD_REQUEST" | "USAGE" = "BAD_REQUEST",
): (tags: Tags) => boolean {
  const tests = conditions.map((text) => {
    const [, name, sign = "~", value = "*"] = /^([^=~]*)(?:([=~])(.*))?$/s.exec(text)!;
    const tag = parseTag(`${name}=${value}`);
    if (tag === undefined) {
      throw new CoterieError(code, `expected ${conditionForms}, not ${JSON.stringify(text)}`, {
        hint: "for example role, role=web or 'zone~eu-*'",
      });
    }
    return (tags: Tags): boolean =>
      sign === "="
        ? hasTag(tags, tag.name, value)
        : Object.hasOwn(tags, tag.name) && matchesPattern(tags[tag.name]!, value);
  });
  return (tags) => tests.every((test) => test(tags));
}

/** `*` stands for any text. A regular expression with many of them could take very long on another member's text. */
export function matchesPattern(given: string, pattern: string): boolean {
  const text = normalizeName(given);
  const [first = "", ...others] = normalizeName(pattern).split("*");
  const last = others.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.slice(at).endsWith(last);
}
