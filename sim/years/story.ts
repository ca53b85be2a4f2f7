/** Draws two years in the life of a few laptops, as data that does not depend on how the nodes behave. */
import type { OperationKind } from "../plan.ts";
import type { Prng } from "../prng.ts";

export const dayMs = 86_400_000;
const hourMs = 3_600_000;
const storyMs = 730 * dayMs;

/** What happens to a laptop while it is off. `pick` chooses among its backups or copies. */
export type Mishap = {
  readonly kind: "restored" | "copied" | "put back" | "moved" | "repaired";
  readonly pick: number;
};

/** What the user of a running laptop does. The bulk kinds write or delete many keys in one batch. */
export type Act =
  | { readonly kind: OperationKind; readonly key: number }
  | { readonly kind: "bulk put" | "bulk delete"; readonly keys: readonly number[] }
  | { readonly kind: "backup" }
  | { readonly kind: "remove member" | "readmit member"; readonly subject: number };

/** One laptop in a meeting. */
export type Visit = {
  readonly laptop: number;
  readonly mishap: Mishap | undefined;
  /** After the previous laptop. */
  readonly startsAfterMs: number;
  /** Its clock has stood still while it was off, and is set after this time, if it is still on then. */
  readonly clockSetAfterMs: number | undefined;
  /** Right after its start, and once all have started. */
  readonly early: readonly Act[];
  readonly late: readonly Act[];
  readonly isKilled: boolean;
};

/** Some laptops, or a single one, are on at the same time. */
export type Meeting = {
  readonly atMs: number;
  readonly visits: readonly Visit[];
  /** They are switched off after this time, whether or not they are in sync. */
  readonly cutShortMs: number | undefined;
  /** How long they stay on once they are in sync. */
  readonly lingerMs: number;
};

export type Story = {
  readonly laptops: number;
  readonly quotaBytes: number;
  readonly meetings: readonly Meeting[];
};

/** Laptop 0 admits the others. */
export const owner = 0;
const bulkKeys = 40;
const defaultQuotaBytes = 2 ** 30;

/** The kinds whose deletions are collected come up more often. */
const writeKinds: readonly OperationKind[] = [
  ...Array<OperationKind>(6).fill("put"),
  ...Array<OperationKind>(4).fill("delete"),
  ...(["add", "add", "remove", "remove", "multi", "multi", "multi delete"] as const),
  ...(["count", "uncount", "append", "compact", "log delete", "edit", "doc delete"] as const),
  ...(["set field", "remove field", "record delete", "atomic", "future"] as const),
];

const mishaps: readonly Mishap["kind"][] = [
  ...(["restored", "repaired", "copied", "put back"] as const).flatMap((kind) => [kind, kind]),
  "moved",
];

export function drawStory(prng: Prng): Story {
  return new StoryTeller(prng).story();
}

/** True if nothing keeps deletions from waiting for every laptop, so that each return must be an ordinary merge. */
export function isCalm({ quotaBytes, meetings }: Story): boolean {
  const joined = new Set<number>();
  for (const { visits, cutShortMs } of meetings) {
    for (const { laptop, mishap, clockSetAfterMs, early, late } of visits) {
      if (mishap !== undefined || clockSetAfterMs !== undefined) return false;
      if ([...early, ...late].some(({ kind }) => kind === "remove member")) return false;
      // The others may not have heard of a laptop whose first meeting was cut short.
      if (cutShortMs !== undefined && !joined.has(laptop)) return false;
      joined.add(laptop);
    }
  }
  return quotaBytes === defaultQuotaBytes;
}

class StoryTeller {
  readonly #prng: Prng;
  readonly #laptops: number;
  readonly #keys: number;
  /** The chance of a mishap before each start. Some groups are lucky, so that long calm lives occur too. */
  readonly #badLuck: number;
  readonly #inDrawerUntilMs: number[] = [];
  #joined = 2;
  /** While there is a split, only laptops on the same side meet. */
  #split: { readonly untilMs: number; readonly side: readonly number[] } | undefined;

  constructor(prng: Prng) {
    this.#prng = prng;
    this.#laptops = prng.pick([2, 2, 3, 3, 3, 4, 4, 5, 6]);
    this.#keys = prng.pick([2, 4, 10]);
    this.#badLuck = prng.pick([0, 0.1, 0.25, 0.4]);
  }

  story(): Story {
    const meetings = [this.#meeting(0, [owner, 1])];
    for (let atMs = this.#gapMs(); atMs < storyMs; atMs += this.#gapMs())
      meetings.push(this.#meeting(atMs, this.#present(atMs)));
    // The small quota leaves room for some dozen deletions that members have not seen.
    const quotaBytes = this.#prng.chance(0.25) ? 2 ** 18 : defaultQuotaBytes;
    return { laptops: this.#laptops, quotaBytes, meetings };
  }

  #gapMs(): number {
    const prng = this.#prng;
    const roll = prng.float();
    if (roll < 0.3) return prng.between(1, 24) * hourMs;
    if (roll < 0.7) return prng.between(1, 15) * dayMs;
    return (roll < 0.96 ? prng.between(15, 45) : prng.between(45, 365)) * dayMs;
  }

  #present(atMs: number): number[] {
    const prng = this.#prng;
    if (this.#joined < this.#laptops && prng.chance(0.4)) return [owner, this.#joined++];
    const all = Array.from({ length: this.#joined }, (_, laptop) => laptop);
    if (prng.chance(0.1))
      this.#inDrawerUntilMs[prng.pick(all)] = atMs + prng.between(16, 365) * dayMs;
    if (prng.chance(0.05)) {
      const side = prng.some(all, Math.floor(all.length / 2));
      this.#split = { untilMs: atMs + prng.between(30, 200) * dayMs, side };
    }
    const side = this.#split && atMs < this.#split.untilMs ? this.#split.side : undefined;
    const isOnSide = prng.chance(0.5);
    const around = all.filter((laptop) => {
      const isInDrawer = atMs < (this.#inDrawerUntilMs[laptop] ?? 0);
      return !isInDrawer && (side === undefined || side.includes(laptop) === isOnSide);
    });
    return prng.some(around, prng.chance(0.35) ? around.length : 1 + prng.below(around.length));
  }

  #meeting(atMs: number, present: readonly number[]): Meeting {
    const prng = this.#prng;
    return {
      atMs,
      visits: present.map((laptop) => this.#visit(laptop)),
      cutShortMs: prng.chance(0.15) ? prng.pick([20, 60, 200, 1_500]) : undefined,
      lingerMs: prng.chance(0.03) ? prng.between(60_000, 180_000) : prng.between(0, 2_000),
    };
  }

  #visit(laptop: number): Visit {
    const prng = this.#prng;
    const mishap = { kind: prng.pick(mishaps), pick: prng.u32() };
    const acts = (most: number): Act[] =>
      Array.from({ length: prng.below(most + 1) }, () => this.#act(laptop));
    return {
      laptop,
      mishap: prng.chance(this.#badLuck) ? mishap : undefined,
      startsAfterMs: prng.pick([0, 100, 3_000]),
      clockSetAfterMs: prng.chance(this.#badLuck / 4) ? prng.pick([5_000, 20_000]) : undefined,
      early: acts(2),
      late: acts(3),
      isKilled: prng.chance(0.2),
    };
  }

  #act(laptop: number): Act {
    const prng = this.#prng;
    if (prng.chance(0.08)) return { kind: "backup" };
    if (laptop === owner && prng.chance(0.08)) {
      const kind = prng.pick(["remove member", "readmit member", "readmit member"] as const);
      return { kind, subject: 1 + prng.below(this.#joined - 1) };
    }
    if (prng.chance(0.04)) {
      const all = Array.from({ length: bulkKeys }, (_, key) => key);
      const keys = prng.some(all, 1 + prng.below(bulkKeys));
      return { kind: prng.pick(["bulk put", "bulk delete"] as const), keys };
    }
    return { kind: prng.pick(writeKinds), key: prng.below(this.#keys) };
  }
}
