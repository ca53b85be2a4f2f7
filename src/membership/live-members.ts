/**
 * The live members as one node sees them, grouped as in Kademlia by the first bit in which their keys differ from its own. A node's
 * probe partners follow from the sizes of these groups and the members of the smallest, so finding them needs no pass over all members.
 */
import { compareBytes } from "../core/codec.ts";
import { membershipLimits } from "./limits.ts";

export type WithPublicKey = { readonly publicKey: Uint8Array };

export class LiveMembers<Member extends WithPublicKey> {
  readonly #self: Uint8Array;
  /** Indexed by that bit, so the closest members come last. */
  readonly #groups: Set<Member>[] = [];

  constructor(self: Uint8Array) {
    this.#self = self;
  }

  add(member: Member): void {
    this.#groupOf(member).add(member);
  }

  delete(member: Member): void {
    this.#groupOf(member).delete(member);
  }

  /** The members that this node probes: those to which it is among the `membershipLimits.probersPerMember` closest. */
  targets(): Member[] {
    const { probersPerMember } = membershipLimits;
    return this.#groups
      .flatMap((group) => (group.size > probersPerMember ? [] : [...group]))
      .filter((member) => this.#countCloserTo(member) < probersPerMember);
  }

  /** The members that probe this node. */
  probers(): Member[] {
    const { probersPerMember } = membershipLimits;
    let closest: Member[] = [];
    for (const group of this.#groups.toReversed()) {
      if (closest.length < probersPerMember) closest = closest.concat([...group]);
    }
    return sortedByDistance(closest, this.#self).slice(0, probersPerMember);
  }

  /** In ascending order of keys, from this node's around to it. */
  *successors(): Generator<Member> {
    const above = this.#groups.filter((_, bit) => !hasBit(this.#self, bit));
    const below = this.#groups.filter((_, bit) => hasBit(this.#self, bit));
    for (const group of [...above.toReversed(), ...below]) {
      yield* [...group].toSorted((a, b) => compareBytes(a.publicKey, b.publicKey));
    }
  }

  /** A whole group is closer to the member than this node is if the member, too, differs from this node in that group's bit. */
  #countCloserTo({ publicKey }: Member): number {
    const closer = this.#groups.filter((_, bit) => this.#differsAt(publicKey, bit));
    return closer.reduce((sum, { size }) => sum + size, 0) - 1; // without the member itself
  }

  #groupOf({ publicKey }: Member): Set<Member> {
    let bit = 0;
    while (bit < 8 * publicKey.length && !this.#differsAt(publicKey, bit)) bit++;
    while (this.#groups.length <= bit) this.#groups.push(new Set());
    return this.#groups[bit]!;
  }

  #differsAt(key: Uint8Array, bit: number): boolean {
    return hasBit(key, bit) !== hasBit(this.#self, bit);
  }
}

function hasBit(key: Uint8Array, bit: number): boolean {
  return (key[bit >> 3]! & (0x80 >> (bit & 7))) !== 0;
}

/** The closest to `target` come first. */
export function sortedByDistance<Member extends WithPublicKey>(
  members: readonly Member[],
  target: Uint8Array,
): Member[] {
  return members.toSorted((a, b) => compareDistance(a.publicKey, b.publicKey, target));
}

/** Negative if `a` is closer to `target` than `b` by XOR distance. */
function compareDistance(a: Uint8Array, b: Uint8Array, target: Uint8Array): number {
  for (let index = 0; index < target.length; index++) {
    const difference = (a[index]! ^ target[index]!) - (b[index]! ^ target[index]!);
    if (difference !== 0) return difference;
  }
  return compareBytes(a, b);
}
