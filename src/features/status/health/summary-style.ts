import type { Health } from "./schema.ts";

/** Data that has no second copy is no fault, but no reason for green either. */
export function summaryStyle({ copies, healthy }: Health): "green" | "yellow" | "red" {
  if (!healthy) return "red";
  return (copies?.onlyHere.length ?? 0) > 0 ? "yellow" : "green";
}
