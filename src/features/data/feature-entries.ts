/**
 * Tells the daemon's entries from those of users, in the namespaces that both write. Released daemons do not mark theirs, so it goes by
 * the layouts in docs/reference/formats.
 */
import { Type } from "typebox";
import { Check } from "typebox/schema";
import { featureNamespaces } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { parseJsonFields, type Value } from "../../core/value.ts";

/** A field of a record, or one of the values of a multi-value register, which have no names. */
export type Part = { readonly name?: string; readonly author: PeerId; readonly value: Value };

const Council = Type.Object({
  id: Type.String({ pattern: "^[0-9a-f]{32}$" }),
  voters: Type.Object({ epoch: Type.Number() }),
});
const Run = Type.Object({ startedAt: Type.Number(), ms: Type.Unknown(), problem: Type.Unknown() });
const Times = Type.Object({ council: Type.String(), when: Type.Object({}) });
const runKey = /^[^/]+\/[\d-]+T[\d:.]+Z$/;

export function isFeatureEntry(
  namespace: string,
  key: string,
  { name, author, value }: Part,
): boolean {
  if (namespace === featureNamespaces.councils && name === undefined)
    return Check(Council, parseJsonFields(value.bytes));
  if (namespace === featureNamespaces.schedules && name === author)
    return Check(runKey.test(key) ? Run : Times, parseJsonFields(value.bytes));
  return false;
}
