/** Reads the labels under which output shows members: `pi`, `pi …Jy2cbiWD`, `…Jy2cbiWD`, `a-long-na…` and `pi (removed)`. */
import { normalizeName } from "../core/names.ts";
import type { PeerId } from "../core/ports.ts";
import { idEndCharsMin } from "../core/short-peer-id.ts";

export type Labelled = {
  readonly peer: PeerId;
  readonly name: string;
  readonly isRemoved: boolean;
};

const removedMark = " (removed)";

/** Most keyboards have no ellipsis, so three dots count as one. */
const idEndPattern = /(?:^|…|\.{3})(\w+)(?: \(\w+\))?$/;

/**
 * Returns the peers that the label can mean. The end of a peer id counts before any name, because a member could otherwise take
 * another one's label as its name.
 */
export function labelMatches(
  label: string,
  peers: readonly Labelled[],
  ignoresCase: boolean,
): PeerId[] {
  const fold = (text: string): string => normalizeName(ignoresCase ? text.toLowerCase() : text);
  const wanted = fold(label);
  const idEnd = idEndPattern.exec(wanted)?.[1] ?? "";
  const start = /^(.+)(?:…|\.{3})$/.exec(wanted)?.[1];
  const shown = ({ name, isRemoved }: Labelled): string =>
    fold(name) + (isRemoved ? removedMark : "");
  const readings: ((each: Labelled) => boolean)[] = [
    ({ peer }) => idEnd.length >= idEndCharsMin && fold(peer).endsWith(idEnd),
    (each) => fold(each.name) === wanted || shown(each) === wanted,
    (each) => start !== undefined && shown(each).startsWith(start),
  ];
  const reading = readings.find((matches) => peers.some(matches));
  return reading === undefined ? [] : peers.filter(reading).map(({ peer }) => peer);
}
