/** The oldest release that this one talks to, and can return to. */
export const oldestRelease = "0.9.0";

/** `localeCompare` would compare numbers too, but loads ICU's data, which takes 3 MiB. */
export function isVersionBefore(version: string, other: string): boolean {
  const [own, others] = [numbersOf(version), numbersOf(other)];
  const at = others.findIndex((number, index) => number !== own[index]);
  return at >= 0 && own[at]! < others[at]!;
}

function numbersOf(version: string): number[] {
  return version.split(".").map((part) => Number.parseInt(part, 10));
}

/** Ends each warning of an outdated daemon, so that the command line can tell that the daemon has given one. */
export const stillRuns = (running: string): string => `and the daemon still runs ${running}`;
