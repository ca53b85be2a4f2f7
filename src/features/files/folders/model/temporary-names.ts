import { defaultPatterns, Patterns } from "./ignore-rules.ts";
import { nameOf, parentOf } from "./paths.ts";

const leftovers = new Patterns("", defaultPatterns);
const temporaryName =
  /tmp|(?<![a-z])(?:temp|partial|incomplete)(?![a-z])|\.(?:\w*part|\w*download|swp|new|lock)$/i;

/**
 * True if a rename looks like the last step of a save or a download: the old name is a usual one
 * for unfinished files, or is the new one with a suffix, as in `film.mkv.!qB`.
 */
export function isPutInPlace(from: string, to: string, isDirectory: boolean): boolean {
  const name = nameOf(from);
  const hasSuffix = name.startsWith(`${nameOf(to)}.`) || name.startsWith(`.${nameOf(to)}.`);
  return (
    (hasSuffix && !isDirectory) ||
    temporaryName.test(name) ||
    temporaryName.test(nameOf(parentOf(from))) ||
    leftovers.matches(name, isDirectory)
  );
}
