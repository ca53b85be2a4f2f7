/**
 * Tells the daemon's entries from those of users, in the namespaces that both write. Released daemons do not mark theirs, so it goes by
 * the layouts in docs/reference/formats.
 */
import { featureNamespaces } from "./ids.ts";
import type { PeerId } from "./ports.ts";
import { parseJsonFields, type Value } from "./value.ts";

/** A field of a record, or one of the values of a multi-value register, which have no names. */
export type Part = { readonly name?: string; readonly author: PeerId; readonly value: Value };

type Fields = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isCouncil = ({ id, voters }: Fields): boolean =>
  typeof id === "string" &&
  /^[0-9a-f]{32}$/.test(id) &&
  isObject(voters) &&
  typeof voters["epoch"] === "number";
const isRun = (run: Fields): boolean =>
  typeof run["startedAt"] === "number" && "ms" in run && "problem" in run;
const isTimes = ({ council, when }: Fields): boolean =>
  typeof council === "string" && isObject(when);
const runKey = /^[^/]+\/[\d-]+T[\d:.]+Z$/;

export function isFeatureEntry(
  namespace: string,
  key: string,
  { name, author, value }: Part,
): boolean {
  if (namespace === featureNamespaces.councils && name === undefined)
    return isCouncil(parseJsonFields(value.bytes) ?? {});
  if (namespace === featureNamespaces.schedules && name === author)
    return (runKey.test(key) ? isRun : isTimes)(parseJsonFields(value.bytes) ?? {});
  return false;
}
