/** The versions of Node that have all security fixes. */

/** The last security release of each supported line, oldest first. `scripts/node-advisories.ts` reports when there is a later one. */
export const securityReleases: readonly string[] = ["26.13.1"];

/** Returns the security release to upgrade to, if any. A line that is no longer maintained gets that of the next one. */
export function missingSecurityRelease(version: string): string | undefined {
  const release = securityReleases.find((each) => majorOf(each) >= majorOf(version));
  return release !== undefined && isOlderNode(version, release) ? release : undefined;
}

export function majorOf(version: string): number {
  return Number.parseInt(version, 10);
}

export function isOlderNode(version: string, other: string): boolean {
  const others = other.split(".").map(Number);
  const differences = version.split(".").map((part, index) => Number(part) - (others[index] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}
