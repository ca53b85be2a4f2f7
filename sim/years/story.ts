/** Draws two years in the life of a few laptops, as data that does not depend on how the nodes behave. */
import type { Access } from "../../src/private-namespaces/policy.ts";
import type { OperationKind } from "../plan.ts";
import { Prng } from "../engine/prng.ts";
import { editorsChance, withEditors } from "./editors.ts";
import { drawHabits, type Habits, type MishapKind } from "./habits.ts";
import { opening } from "./opening.ts";
import { drawSizes, type Sizes } from "./sizes.ts";

export const dayMs = 86_400_000;
const hourMs = 3_600_000;
const storyMs = 730 * dayMs;

/** `pick` chooses among the laptop's backups or copies. */
export type Mishap = { readonly kind: MishapKind; readonly pick: number };

/** What the user of a running laptop does. The bulk kinds write or delete many keys in one batch. */
export type Act =
  | { readonly kind: OperationKind; readonly key: number }
  | { readonly kind: "doc compact"; readonly key: number }
  /** The clock is stepped by some seconds and back, which ends the temporary writer id as sleep does. */
  | { readonly kind: "step clock"; readonly key: number }
  | { readonly kind: "bulk put" | "bulk delete"; readonly keys: readonly number[] }
  | { readonly kind: "backup" }
  | { readonly kind: "snapshot" }
  | { readonly kind: "set access"; readonly subject: number; readonly access: Access }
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
  /** Decides what the story leaves open, such as delays and which rows are damaged. */
  readonly seed: number;
  /** True if the data is in a private namespace. */
  readonly isPrivate: boolean;
  readonly laptops: number;
  /** The laptops that may only read the private namespace, unless the owner sets another access. */
  readonly readers: readonly number[];
  /** Until this time, the laptops behave as under a release that neither collects deletions nor keeps version vectors. */
  readonly upgradeAtMs: number;
  readonly sizes: Sizes;
  readonly quotaBytes: number;
  readonly meetings: readonly Meeting[];
};

/** Laptop 0 admits the others. */
export const owner = 0;
const bulkKeys = 40;
const defaultQuotaBytes = 2 ** 30;

export function drawStory(seed: number, isPrivate: boolean): Story {
  const teller = new StoryTeller(new Prng(seed).fork("story"), isPrivate);
  const drawn = { seed, isPrivate, ...teller.story() };
  const editors = new Prng(seed).fork("editors");
  const story = editors.chance(editorsChance) ? withEditors(drawn, editors) : drawn;
  return new Prng(seed).fork("opening").chance(opening.chance) ? withOpening(story) : story;
}

function withOpening(story: Story): Story {
  const delayMs = opening.meetings.at(-1)!.atMs + dayMs;
  const later = story.meetings.map((meeting) => ({ ...meeting, atMs: meeting.atMs + delayMs }));
  return {
    ...story,
    laptops: Math.max(story.laptops, opening.laptops),
    readers: [],
    upgradeAtMs: 0,
    sizes: { ...story.sizes, archive: opening.archive },
    meetings: [...opening.meetings, ...later],
  };
}

/** True if nothing keeps deletions from waiting for every laptop, so that each return must be an ordinary merge. */
export function isCalm({ quotaBytes, meetings }: Story): boolean {
  const joined = new Set<number>();
  for (const { visits, cutShortMs } of meetings) {
    for (const { laptop, mishap, clockSetAfterMs, early, late } of visits) {
      if (mishap !== undefined || clockSetAfterMs !== undefined) return false;
      if ([...early, ...late].some(({ kind }) => kind === "remove member" || kind === "set access"))
        return false;
      // The others may not have heard of a laptop whose first meeting was cut short.
      if (cutShortMs !== undefined && !joined.has(laptop)) return false;
      joined.add(laptop);
    }
  }
  return quotaBytes === defaultQuotaBytes;
}

class StoryTeller {
  readonly #prng: Prng;
  readonly #habits: Habits;
  readonly #upgradeAtMs: number;
  readonly #inDrawerUntilMs: number[] = [];
  readonly #denied = new Set<number>();
  #joined = 2;
  /** While there is a split, only laptops on the same side meet. */
  #split: { readonly untilMs: number; readonly side: readonly number[] } | undefined;

  constructor(prng: Prng, isPrivate: boolean) {
    this.#prng = prng;
    const habits = drawHabits(prng);
    this.#habits = isPrivate
      ? habits
      : { ...habits, accessChance: 0, readerChance: 0, deniesAbsent: false };
    this.#upgradeAtMs = habits.upgrades ? prng.between(0, storyMs / 2) : 0;
  }

  story(): Omit<Story, "seed" | "isPrivate"> {
    const prng = this.#prng;
    const meetings = [this.#meeting(0, [owner, 1])];
    for (let atMs = this.#gapMs(); atMs < storyMs; atMs += this.#gapMs())
      meetings.push(this.#meeting(atMs, this.#present(atMs)));
    // The small quota leaves room for some dozen deletions that members have not seen.
    const quotaBytes = prng.chance(0.25) ? 2 ** 18 : defaultQuotaBytes;
    const others = Array.from({ length: this.#habits.laptops - 1 }, (_, index) => 1 + index);
    return {
      laptops: this.#habits.laptops,
      readers: others.filter(() => prng.chance(this.#habits.readerChance)),
      upgradeAtMs: this.#upgradeAtMs,
      sizes: drawSizes(prng),
      quotaBytes,
      meetings,
    };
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
    if (this.#joined < this.#habits.laptops && prng.chance(0.4)) return [owner, this.#joined++];
    const all = Array.from({ length: this.#joined }, (_, laptop) => laptop);
    if (prng.chance(this.#habits.drawerChance))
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
      visits: present.map((laptop) => this.#visit(laptop, atMs)),
      cutShortMs: prng.chance(0.15) ? prng.pick([20, 60, 200, 1_500]) : undefined,
      lingerMs: prng.chance(0.03) ? prng.between(60_000, 180_000) : prng.between(0, 2_000),
    };
  }

  #visit(laptop: number, atMs: number): Visit {
    const prng = this.#prng;
    const { earlierMishaps, mishaps } = this.#habits;
    const kind = prng.pick(atMs < this.#upgradeAtMs ? earlierMishaps : mishaps);
    const mishap = { kind, pick: prng.u32() };
    const acts = (most: number): Act[] =>
      Array.from({ length: prng.below(most + 1) }, () => this.#act(laptop));
    return {
      laptop,
      mishap: prng.chance(this.#habits.mishapChance) ? mishap : undefined,
      startsAfterMs: prng.pick([0, 100, 3_000]),
      clockSetAfterMs: prng.chance(this.#habits.stoppedClockChance)
        ? prng.pick([5_000, 20_000])
        : undefined,
      early: acts(2),
      late: [...acts(3), ...(laptop === owner ? this.#denials(atMs) : [])],
      isKilled: prng.chance(0.2),
    };
  }

  /** The owner denies the laptops that have gone into drawers, and allows those that have come out. */
  #denials(atMs: number): Act[] {
    const acts: Act[] = [];
    for (let subject = 1; this.#habits.deniesAbsent && subject < this.#joined; subject++) {
      const isAway = atMs < (this.#inDrawerUntilMs[subject] ?? 0);
      if (isAway === this.#denied.has(subject)) continue;
      if (isAway) this.#denied.add(subject);
      else this.#denied.delete(subject);
      acts.push({ kind: "set access", subject, access: isAway ? "none" : "write" });
    }
    return acts;
  }

  #act(laptop: number): Act {
    const prng = this.#prng;
    if (prng.chance(this.#habits.backupChance))
      return { kind: prng.pick(["backup", "backup", "snapshot"] as const) };
    if (laptop === owner && prng.chance(this.#habits.accessChance)) {
      const access = prng.pick(["none", "none", "read", "write", "write"] as const);
      return { kind: "set access", subject: 1 + prng.below(this.#joined - 1), access };
    }
    if (laptop === owner && prng.chance(0.08)) {
      const kind = prng.pick(["remove member", "readmit member", "readmit member"] as const);
      return { kind, subject: 1 + prng.below(this.#joined - 1) };
    }
    if (prng.chance(0.04)) {
      const all = Array.from({ length: bulkKeys }, (_, key) => key);
      const keys = prng.some(all, 1 + prng.below(bulkKeys));
      return { kind: prng.pick(["bulk put", "bulk delete"] as const), keys };
    }
    return { kind: prng.pick(this.#habits.writeKinds), key: prng.below(this.#habits.keys) };
  }
}
