/**
 * Chooses where downloaded blocks are hashed. A thread pays off if it has a core to itself, or if
 * SHA-256 is slow. A small machine with SHA instructions is faster without the handover.
 */
import { availableParallelism } from "node:os";
import type { Clock, Hasher } from "../../../core/ports.ts";
import { sha256Of } from "./cid.ts";
import { transferLimits } from "./limits.ts";

type Stopwatch = Pick<Clock, "monotonicMs">;

const sampleBytes = 64 * 1024;
const samples = 8;

export function downloadHasher(
  thread: Hasher,
  clock: Stopwatch,
  cores: number = availableParallelism(),
): Hasher {
  if (cores > transferLimits.hashInlineCoresMax) return thread;
  let isFast: boolean | undefined;
  return {
    async sha256(bytes) {
      isFast ??= hashesFast(clock);
      return isFast ? { bytes, digest: sha256Of(bytes) } : thread.sha256(bytes);
    },
  };
}

/** One fast sample is enough, since other processes may have interrupted the rest. */
function hashesFast(clock: Stopwatch): boolean {
  const bytes = new Uint8Array(sampleBytes);
  for (let sample = 0; sample < samples; sample++) {
    const beganMs = clock.monotonicMs();
    sha256Of(bytes);
    const seconds = (clock.monotonicMs() - beganMs) / 1_000;
    if (seconds * transferLimits.hashInlineBytesPerSecondMin <= sampleBytes) return true;
  }
  return false;
}
