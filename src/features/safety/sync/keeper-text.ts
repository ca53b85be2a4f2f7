/** Words for sealed copies. The results are not escaped. */
import { humanAgo, humanBytes, plural } from "../../../cli/format.ts";
import type { SealedCopy } from "./schema.ts";

const phaseTexts = {
  reading: "reading the copy",
  sending: "updating the copy",
  checkpoint: "compacting the copy",
};
/** A round that has moved less may only have exchanged questions. */
const shownBytesMin = 2 ** 20;

/** Such as `uploading, 12 MiB so far`. */
export function roundText(phase: keyof typeof phaseTexts, movedBytes: number): string {
  if (movedBytes < shownBytesMin) return phaseTexts[phase];
  return `${phase === "sending" ? "uploading" : phaseTexts[phase]}, ${humanBytes(movedBytes)} so far`;
}

/** Such as `up to date`, or `it is full; lacks 3 changes (40 MiB)`. */
export function sealedStateText(copy: SealedCopy): string {
  const { state, problem, unsentItems, unsentBytes, movedBytes } = copy;
  if (state === "offline") return problem === null ? state : `offline; ${problem}`;
  const lacks =
    unsentItems > 0 && `lacks ${plural(unsentItems, "change")} (${humanBytes(unsentBytes)})`;
  const activity = {
    settled: "up to date",
    reading: roundText("reading", movedBytes),
    sending: roundText("sending", movedBytes),
    checkpoint: roundText("checkpoint", movedBytes),
    waiting: lacks ? undefined : "not checked yet",
    kept: "kept here",
    unknown: "not joined here",
  }[state];
  return [problem ?? activity, lacks].filter(Boolean).join("; ");
}

/** Such as `last from bob 2 d ago`; undefined before the first commit. */
export function latestText({ latest }: SealedCopy): string | undefined {
  return latest === null ? undefined : `last from ${latest.writer} ${humanAgo(latest.at)}`;
}
