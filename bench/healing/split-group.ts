/** A group that can be cut in two, of Coterie's daemons or of a peer's. */
export type SplitGroup = {
  /** Cuts the group in two and changes something on every member. Resolves when each lists the other half as failed. */
  split(): Promise<void>;
  /** Resolves when each member lists all as alive, and has every change. */
  heal(): Promise<void>;
  /** Sums over all members since they started, by name. */
  counts(): Promise<Record<string, number>>;
};

export const cpuSeconds = "CPU seconds";
/** How often a member listed another of its own half, or of the other half, as failed. */
export const ownFailures = "failures of the own half";
export const otherFailures = "failures of the other half";

export function halvesOf<Member>(members: readonly Member[]): [Member[], Member[]] {
  const middle = Math.floor(members.length / 2);
  return [members.slice(0, middle), members.slice(middle)];
}

/** `failedAt` returns the names that a member has logged as failed, with repeats. */
export function failureCounts<Member>(
  members: readonly Member[],
  nameOf: (member: Member) => string,
  failedAt: (member: Member) => readonly string[],
): Record<string, number> {
  const areOwn = halvesOf(members).flatMap((half) => {
    const names = new Set(half.map(nameOf));
    return half.flatMap(failedAt).map((name) => names.has(name));
  });
  const own = areOwn.filter(Boolean).length;
  return { [ownFailures]: own, [otherFailures]: areOwn.length - own };
}
