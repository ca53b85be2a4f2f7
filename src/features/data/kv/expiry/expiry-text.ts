import { humanAgo, humanDuration } from "../../../../cli/format.ts";

/** Precedes a value on a terminal. Piped listings keep their columns, and JSON has `expiresAt`. */
export function expiryPrefix(
  item: {
    readonly expiresAt?: number;
    readonly deleted?: boolean;
  },
  nowMs: number,
): string {
  const { expiresAt, deleted } = item;
  if (expiresAt === undefined || deleted) return "";
  if (expiresAt <= nowMs) return `(lifetime ended ${humanAgo(expiresAt, nowMs)}) `;
  return `(expires in ${humanDuration(expiresAt - nowMs)}) `;
}
