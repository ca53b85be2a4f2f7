/** For benchmarks that compare rates with those of a release, in groups that each have new daemons. */
import { median } from "../../src/core/percentile.ts";
import { printLoad, wholeNumber, withTemporaryFolder } from "./measurement.ts";

/** `compareOnce` returns a ratio for each name. */
export async function printReleaseRatios(
  names: readonly string[],
  flags: { readonly release: string; readonly groups: string },
  compareOnce: (folder: string) => Promise<number[]>,
): Promise<void> {
  printLoad("before");
  const groups: number[][] = [];
  while (groups.length < wholeNumber("--groups", flags.groups, 1))
    groups.push(await withTemporaryFolder(compareOnce));
  for (const [at, name] of names.entries()) {
    const ratios = groups.map((group) => group[at]!);
    const each = ratios.map((ratio) => ratio.toFixed(2)).join(" ");
    console.log(
      `${name}: ${median(ratios).toFixed(2)} of the rate of ${flags.release} (by group: ${each})`,
    );
  }
}
