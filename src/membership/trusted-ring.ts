/**
 * In a large group, the links between neighbours on the ring of peer ids keep all members connected. User data does not pass through an
 * untrusted member, so the trusted ones on either side of it keep a link of their own.
 */
import { Alarm } from "../core/alarm.ts";
import type { Clock, Net, PeerId } from "../core/ports.ts";
import type { MemberList } from "./members.ts";

type RingDeps = {
  readonly clock: Clock;
  readonly net: Pick<Net, "self" | "keepConnected">;
  readonly members: MemberList;
  readonly knowsUntrusted: () => boolean;
};

/** Changes within this time share one choice. */
const changeMs = 500;

export function keepTrustedRing({ clock, net, members, knowsUntrusted }: RingDeps): void {
  const alarm = new Alarm(clock, () => {
    const live = members.all().filter((peer) => peer === net.self || !members.isDown(peer));
    const bridged = bridgesOf(net.self, live, (peer) => members.isUntrusted(peer));
    net.keepConnected(bridged, "trusted");
  });
  const choose = (): void => void (knowsUntrusted() && alarm.after(changeMs));
  members.onChange(choose);
  choose();
}

/** Returns the nearest trusted members in both directions, where an untrusted one is in between. */
export function bridgesOf(
  self: PeerId,
  live: readonly PeerId[],
  isUntrusted: (peer: PeerId) => boolean,
): PeerId[] {
  if (isUntrusted(self)) return [];
  const sorted = live.toSorted();
  const onward = [...sorted.filter((peer) => peer > self), ...sorted.filter((peer) => peer < self)];
  const bridged = [onward, onward.toReversed()].flatMap((way) => {
    const at = way.findIndex((peer) => !isUntrusted(peer));
    return at > 0 ? way[at]! : [];
  });
  return [...new Set(bridged)];
}
