import type { Member } from "./routes.ts";

/** What a watch compares to tell whether a member has changed. It leaves out what changes all the time. */
export function comparedText({ lastHeardAt: _at, rttMs: _rttMs, ...compared }: Member): string {
  return JSON.stringify(compared);
}
