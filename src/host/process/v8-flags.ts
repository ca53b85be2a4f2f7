/** Changes V8's flags at run time. They are global, so only the daemon's own process does that, never a node inside another program. */
import { setFlagsFromString } from "node:v8";

/** The version in Node 26. Others have other defaults, and print an error for a flag that they lack. */
const tunedVersion = "14.6.";

/** The flags in force, by the defaults that they replace. */
const changed = new Map<string, string>();

/** `usual` is the same flag with its default value. */
export function setFlag(flag: string, usual: string): void {
  changed.set(usual, flag);
  setFlagsFromString(flag);
}

/** V8 accepts cached code only under the flags that it was saved with. */
export function withDefaultFlags<T>(work: () => T): T {
  for (const usual of changed.keys()) setFlagsFromString(usual);
  try {
    return work();
  } finally {
    for (const flag of changed.values()) setFlagsFromString(flag);
  }
}

/**
 * Most of a member's code runs too seldom to repay its optimization, and its heap is too small to repay helper threads. Call this
 * when the daemon's script is loaded, since V8 then refuses cached code, and before it has run, since a function keeps its first budget.
 */
export function tuneForLightWork(version: string = process.versions.v8): void {
  if (!version.startsWith(tunedVersion)) return;
  setFlag("--invocation-count-for-maglev=2000", "--invocation-count-for-maglev=400");
  // `--v8-options` says 3,000, but Maglev implies this default.
  setFlag("--invocation-count-for-turbofan=30000", "--invocation-count-for-turbofan=16000");
  setFlag("--memory-reducer-gc-count=1", "--memory-reducer-gc-count=2");
  // Changing concurrent marking or sweeping at run time would make V8 abort.
  setFlag("--no-parallel-scavenge", "--parallel-scavenge");
}
