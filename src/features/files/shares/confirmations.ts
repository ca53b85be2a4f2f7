/** What `share rm`, `pin` and `unpin` have done, worked out from the daemon's lists before and after. */
import { normalizeName } from "../../../core/names.ts";
import { pinText } from "./pins/pin-text.ts";
import type { PinView, ShareStatus, ShareView } from "./schemas.ts";

type Listing = { readonly shares: readonly ShareView[]; readonly pins?: readonly PinView[] };

const whyKept = {
  shared: "it shares it",
  kept: "it holds a replica for the other members",
  used: "a job uses it",
  cached: "it is cached; free it with: coterie share gc --cache",
};

export function removalNotes(given: string, { shares, pins = [] }: Listing): string[] {
  const name = normalizeName(given);
  const roots = new Set(shares.filter((share) => share.name === name).map(({ root }) => root));
  const twins = shares.filter((share) => share.name !== name && roots.has(share.root));
  const pinned = pins.filter((pin) => pin.name === name || roots.has(pin.root));
  return [
    `${given} is no longer shared`,
    ...twins.map((share) => `the same content is still shared as ${share.name}`),
    ...new Set(
      pinned.map(
        ({ root }) => `still pinned on this node; free it with: coterie share unpin ${root}`,
      ),
    ),
  ];
}

/** The other effects of a new pin on the pins of its name. */
export function pinNotes(given: string, before: Listing, after: Listing): string[] {
  const isNamed = ({ name }: PinView): boolean => name === normalizeName(given);
  const follows = ({ pins = [] }: Listing): boolean =>
    pins.some((pin) => isNamed(pin) && pin.follows);
  const outdated = (after.pins ?? []).filter((pin) => isNamed(pin) && pin.state === "outdated");
  return [
    ...removedPins(before, after)
      .filter(isNamed)
      .map(({ root }) => `unpinned the earlier version ${root}`),
    ...(follows(before) && !follows(after) ? ["the pin no longer follows updates"] : []),
    ...outdated.map(stillPinned),
  ];
}

export async function unpinNotes(
  before: Listing,
  after: Listing,
  statusOf: (name: string) => Promise<readonly ShareStatus[]>,
): Promise<string[]> {
  const removed = removedPins(before, after);
  if (removed.length === 0) return ["unpinned"];
  const notes: string[] = [];
  for (const { name, root } of removed) {
    const share =
      after.shares.find((each) => each.root === root) ??
      after.shares.find((each) => each.name === name);
    const why = share && reasonToKeep(root, await statusOf(share.name));
    notes.push(why ? `unpinned ${root}; this node keeps it, because ${why}` : `unpinned ${root}`);
    for (const pin of after.pins ?? [])
      if (pin.root === root || (name !== null && pin.name === name)) notes.push(stillPinned(pin));
  }
  return [...new Set(notes)];
}

function reasonToKeep(root: string, versions: readonly ShareStatus[]): string | undefined {
  const held: readonly string[] = versions.find((share) => share.root === root)?.held ?? [];
  const isEarlier = versions[0]?.earlier?.some((each) => each.root === root && each.isHere);
  if (isEarlier) return "the latest version does not have its copies yet";
  return Object.entries(whyKept).find(([reason]) => held.includes(reason))?.[1];
}

function removedPins({ pins: before = [] }: Listing, { pins: after = [] }: Listing): PinView[] {
  return before.filter(
    ({ name, root }) => !after.some((pin) => pin.name === name && pin.root === root),
  );
}

function stillPinned(pin: PinView): string {
  return `still pinned${pin.name === null ? "" : ` as ${pin.name}`}: ${pinText(pin)}`;
}
