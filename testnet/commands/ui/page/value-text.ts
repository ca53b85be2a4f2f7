/** The words for what the nodes hold under a key. */
import { plural } from "../../../../src/cli/format.ts";
import type { Value } from "../messages.ts";

export function valueText({ type, text }: Value): string {
  if (text === null) return type === null ? "not set" : "deleted";
  return text === "" ? "empty" : text;
}

const nouns: Readonly<Record<string, string>> = { multi: "multi-value key", doc: "document" };

export function typeNoun(type: string): string {
  return nouns[type] ?? type;
}

/** Compares the values of those of all `nodes` that answer. */
export function compareValues(values: readonly Value[], nodes: number): string {
  if (values.length === 0) return "";
  const held = values.filter(({ text }) => text !== null);
  const lacking = values.length - held.length;
  const versions = new Set(held.map(({ hash }) => hash)).size;
  const who = values.length === nodes ? "node" : "node that answers";
  if (versions === 0) {
    const isDeleted = values.every(({ type }) => type !== null);
    return isDeleted
      ? `This key is deleted on every ${who}.`
      : `No ${who} has this key in the default namespace.`;
  }
  const { type } = held[0]!;
  const noun = type === null || type === "register" ? "key" : typeNoun(type);
  if (versions === 1 && lacking === 0)
    return `Every ${who} has the same ${noun === "key" ? "value" : noun}.`;
  const facts = [
    ...(versions > 1 ? [`has ${versions} versions`] : []),
    ...(lacking > 0 ? [`is missing on ${plural(lacking, "node")}`] : []),
  ];
  return `The nodes disagree: this ${noun} ${facts.join(", and ")}.`;
}
