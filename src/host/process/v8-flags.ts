/** Changes V8's flags at run time. They are global, so only the daemon's own process does that, never a node inside another program. */
import { setFlagsFromString } from "node:v8";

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
