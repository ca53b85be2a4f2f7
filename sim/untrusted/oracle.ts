/**
 * What users need of a network with untrusted members. Each key is written once and deleted at most once, so the oracle needs no merge
 * rule. Violations begin with the number of the invariant in docs/internals/untrusted-members.md.
 */
import { getRegister } from "../../src/crdt/register.ts";
import { readRecency } from "../../src/reconciliation/last-sync.ts";
import { readHorizon } from "../../src/state/storage/deletions.ts";
import type { SimNode } from "../machine/sim-node.ts";

export const secret = "secret";

export type Value = {
  readonly namespace: string;
  readonly key: string;
  /** The members that have shown it, and those of them that have stopped. */
  readonly seenBy: Set<SimNode>;
  readonly goneOn: Set<SimNode>;
  deletedAt?: bigint;
};

export const shows = ({ process }: SimNode, { namespace, key }: Value): boolean =>
  getRegister(process!.state, namespace, key) !== undefined;

export class Oracle {
  readonly values: Value[] = [];
  readonly #report: (violation: string) => void;
  /** When each laptop was last awake together with a member that could have had all data, by its own clock. */
  readonly #metMs = new Map<SimNode, number>();

  constructor(report: (violation: string) => void) {
    this.#report = report;
  }

  add(namespace: string, key: string): Value {
    const value = { namespace, key, seenBy: new Set<SimNode>(), goneOn: new Set<SimNode>() };
    this.values.push(value);
    return value;
  }

  onSent(from: SimNode, to: SimNode, bytes: Uint8Array): void {
    if (Buffer.from(bytes).includes(secret))
      this.#report(`1: ${from.name} has sent user data to ${to.name}`);
  }

  onMet(laptops: readonly SimNode[]): void {
    for (const laptop of laptops) this.#metMs.set(laptop, laptop.wallMs());
  }

  /** `founders` are the laptops that all members have always known. */
  look(laptop: SimNode, founders: readonly SimNode[]): void {
    const { store } = laptop.process!;
    const { lastSync } = readRecency(store);
    if (typeof lastSync === "number" && lastSync > (this.#metMs.get(laptop) ?? 0))
      this.#report(`2: ${laptop.name} takes itself for in sync, but has met no trusted member`);
    for (const value of this.values) {
      const { deletedAt, goneOn, key, seenBy } = value;
      if (shows(laptop, value)) {
        if (goneOn.has(laptop)) this.#report(`resurrected: ${key} on ${laptop.name}`);
        seenBy.add(laptop);
      } else if (seenBy.has(laptop)) {
        if (deletedAt === undefined) this.#report(`dropped: ${key} on ${laptop.name}`);
        goneOn.add(laptop);
      }
      const isCollected = goneOn.has(laptop) && readHorizon(store) > (deletedAt ?? 2n ** 64n);
      const unaware = founders.find(
        (each) => !each.process && seenBy.has(each) && !goneOn.has(each),
      );
      if (isCollected && unaware !== undefined)
        this.#report(`3: ${laptop.name} has collected a deletion that ${unaware.name} lacks`);
    }
  }

  /** `had` are the values that a laptop showed when its `sync` began, and `others` the trusted members, which have just been looked at. */
  onSynced(laptop: SimNode, had: readonly Value[], others: readonly SimNode[]): void {
    for (const { deletedAt, key, seenBy } of had.filter(({ namespace }) => namespace !== "sys")) {
      if (deletedAt === undefined && !others.some((other) => seenBy.has(other)))
        this.#report(`5: sync succeeded on ${laptop.name}, which has the only copy of ${key}`);
    }
  }

  onErased(server: SimNode, had: readonly Value[], laptops: readonly SimNode[]): void {
    for (const { deletedAt, key, seenBy } of had.filter(({ namespace }) => namespace !== "sys")) {
      if (deletedAt === undefined && !laptops.some((laptop) => seenBy.has(laptop)))
        this.#report(`7: ${server.name} has erased ${key}, which no laptop has taken`);
    }
  }

  /** A deletion or a value is owed only if a laptop that is left has had it. */
  checkEnd(laptops: readonly SimNode[]): void {
    for (const value of this.values) {
      const isOn = (those: ReadonlySet<SimNode>): boolean =>
        laptops.some((each) => those.has(each));
      const [showing] = laptops.filter((laptop) => shows(laptop, value));
      if (isOn(value.goneOn) && showing) this.#report(`resurrected: ${value.key} in the end`);
      if (isOn(value.seenBy) && value.deletedAt === undefined && !showing)
        this.#report(`dropped: ${value.key} in the end`);
    }
  }
}
