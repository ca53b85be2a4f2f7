/**
 * How the users of one story behave. A rare fault needs a few kinds of event often, and other events would hide it. So half of the groups
 * specialize, as in swarm testing.
 */
import type { OperationKind } from "../plan.ts";
import type { Prng } from "../engine/prng.ts";

/**
 * What happens to a laptop while it is off. A copy that is *put back* is in a new file. One that is *rolled back*, as a disk image is,
 * cannot be told from the original, and keeps its writer.
 */
const mishaps = ["restored", "repaired", "copied", "put back", "rolled back", "moved"] as const;
export type MishapKind = (typeof mishaps)[number];

export type Habits = {
  readonly laptops: number;
  /** Keys of each type. With many, values live long. */
  readonly keys: number;
  readonly writeKinds: readonly OperationKind[];
  readonly mishaps: readonly MishapKind[];
  /** Those before the upgrade. An earlier release vouches across its rollbacks, and an upgrade cannot undo that (docs/reference/exact-guarantees.md). */
  readonly earlierMishaps: readonly Exclude<MishapKind, "rolled back">[];
  /** Before each start, the chances of a mishap and of a clock that stood still. Some groups are lucky, so that calm lives occur too. */
  readonly mishapChance: number;
  readonly stoppedClockChance: number;
  /** For each act, the chances that it is a backup or a snapshot, and that the owner changes somebody's access. */
  readonly backupChance: number;
  readonly accessChance: number;
  /** For each laptop but the owner's, the chance that it may only read. */
  readonly readerChance: number;
  /** Before each meeting, the chance that a laptop goes into a drawer. */
  readonly drawerChance: number;
  /** Whether the owner denies access to the laptops in drawers, as `doctor` advises for those that seem gone. */
  readonly deniesAbsent: boolean;
  /** Whether the group begins on an earlier release. */
  readonly upgrades: boolean;
};

/** The kinds whose deletions are collected come up more often. */
const writeKinds: readonly OperationKind[] = [
  ...Array<OperationKind>(6).fill("put"),
  ...Array<OperationKind>(4).fill("delete"),
  ...(["add", "add", "remove", "remove", "multi", "multi", "multi delete"] as const),
  ...(["count", "uncount", "append", "compact", "log delete", "edit", "doc delete"] as const),
  ...(["set field", "remove field", "record delete", "atomic", "future"] as const),
];

const causalKinds: readonly OperationKind[] = [
  "multi",
  "multi",
  "multi delete",
  "add",
  "add",
  "remove",
  "delete",
];

const equalWriters = { readerChance: 0, accessChance: 0, deniesAbsent: false };

const specialties: readonly Partial<Habits>[] = [
  { mishaps: ["copied", "rolled back"], mishapChance: 0.3 },
  {
    laptops: 2,
    earlierMishaps: ["repaired"],
    mishaps: ["moved"],
    mishapChance: 0.2,
    accessChance: 0,
    keys: 40,
    drawerChance: 0.15,
    deniesAbsent: true,
    readerChance: 0,
    upgrades: true,
  },
  { mishaps: ["repaired", "repaired", "restored"], mishapChance: 0.3, keys: 40 },
  {
    mishaps: ["restored"],
    mishapChance: 0.2,
    stoppedClockChance: 0.4,
    backupChance: 0.3,
    keys: 40,
    writeKinds: causalKinds,
    ...equalWriters,
    drawerChance: 0,
    upgrades: false,
    laptops: 2,
  },
  {
    mishaps: ["restored", "copied", "put back"],
    mishapChance: 0.2,
    keys: 2,
    readerChance: 1,
    accessChance: 0,
    deniesAbsent: false,
  },
];

export function drawHabits(prng: Prng): Habits {
  const mishapChance = prng.pick([0, 0.1, 0.25, 0.4]);
  const ordinary: Habits = {
    laptops: prng.pick([2, 2, 3, 3, 3, 4, 4, 5, 6]),
    keys: prng.pick([2, 4, 10]),
    writeKinds,
    mishaps,
    earlierMishaps: mishaps.filter((kind) => kind !== "rolled back"),
    mishapChance,
    stoppedClockChance: mishapChance / 4,
    backupChance: 0.11,
    accessChance: prng.pick([0, 0.05, 0.15]),
    readerChance: prng.pick([0, 0, 0.4, 1]),
    drawerChance: 0.1,
    deniesAbsent: prng.chance(0.2),
    upgrades: prng.chance(0.2),
  };
  return prng.chance(0.5) ? ordinary : { ...ordinary, ...prng.pick(specialties) };
}
