import { nothing } from "../../../../src/durability/amount.ts";
import type { Contact, DataReport } from "../../../../src/durability/auditor.ts";

/** An audit's report of data with one other holder, which lacks so many items. */
export function reportOf(
  id: string,
  items: number,
  contact: Contact = "online",
  name = id,
): DataReport {
  const lacks = { items, bytes: items };
  const holders = [{ peer: "bob", contact, isIndirect: false, lacks, checkedAt: 0 }];
  return { id, kind: "namespace", name, onlyHere: lacks, incoming: nothing, holders };
}
