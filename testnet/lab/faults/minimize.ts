/**
 * Finds few parts that still fail together: leaves out parts, large groups first (Zeller and Hildebrandt, "Simplifying and Isolating
 * Failure-Inducing Input", 2002).
 */
export async function minimize<T>(
  parts: readonly T[],
  fails: (parts: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let left = parts;
  for (
    let size = Math.ceil(left.length / 2);
    size >= 1;
    size = size === 1 ? 0 : Math.ceil(size / 2)
  ) {
    for (let at = 0; at < left.length;) {
      const fewer = left.toSpliced(at, size);
      if (await fails(fewer)) left = fewer;
      else at += size;
    }
  }
  return left;
}

/** How often `minimize` calls `fails` at most. */
export function minimizeRunsMax(parts: number): number {
  let runs = 0;
  for (let size = Math.ceil(parts / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    runs += Math.ceil(parts / size);
  }
  return runs;
}
