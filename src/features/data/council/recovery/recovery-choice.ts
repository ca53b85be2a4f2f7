/** Which of the survivors' values a recovery keeps for one register. */
import type { VoterState } from "../voting/acceptor.ts";
import { refenced } from "../leases/leases.ts";
import type { Voter } from "../voters.ts";

/** The id of the change by which a recovery copies a register. */
export const copyId = "recovery";

/** What one survivor holds of the register. */
export type Holding = {
  readonly council: string;
  readonly voter: Voter;
  readonly isIntact: boolean;
  readonly state: VoterState;
};

export type ChoiceRules = {
  /** The ids of the councils in which every majority includes an intact survivor. */
  readonly complete: ReadonlySet<string>;
  /** The id of the council that the admin has chosen. */
  readonly preferred: string | undefined;
};

/** A value that is not kept, with the survivors of one council that hold it. `kept` is null if the register stays deleted. */
export type Discard = {
  readonly key: string;
  readonly value: string;
  readonly kept: string | null;
  readonly council: string;
  readonly voters: readonly Voter[];
};

type Choice = {
  readonly kept: string | null;
  readonly isDisputed: boolean;
  readonly discards: readonly Discard[];
};

export function choose(key: string, holdings: readonly Holding[], rules: ChoiceRules): Choice {
  const byCouncil = [...Map.groupBy(holdings, ({ council }) => council)];
  const latest = byCouncil.map(([id, held]) => latestOf(held, rules.complete.has(id)));
  const winner = latest.toSorted((a, b) => compareCouncils(b, a, rules.preferred))[0]!;
  const kept = valueOf(winner);
  // Two recoveries give the same lease different fencing tokens.
  const essence = (value: string | null): string | null => value && refenced(key, value, 0);
  const differs = (holding: Holding): boolean => essence(valueOf(holding)) !== essence(kept);
  const discards = byCouncil.flatMap(([council, held]) =>
    [...Map.groupBy(held.filter(differs), valueOf)].flatMap(([value, same]) =>
      value === null ? [] : { key, value, kept, council, voters: same.map(({ voter }) => voter) },
    ),
  );
  return { kept, isDisputed: holdings.some(differs), discards };
}

/**
 * Within a council the highest ballot wins, unless the register was deleted and collected since. A floor above the ballot is no proof
 * of that by itself, since its voter may have missed the write. But the intact survivors of a complete council have missed none.
 */
function latestOf(holdings: readonly Holding[], isComplete: boolean): Holding {
  const latest = holdings.reduce((a, b) => (b.state.accepted > a.state.accepted ? b : a));
  const intact = holdings.filter(({ isIntact }) => isIntact);
  if (!isComplete || intact.some(isKnown)) return latest;
  return intact.find(({ state }) => state.promised > latest.state.accepted) ?? latest;
}

/** Ballots of two councils are not comparable. Versions are higher in the one that was recovered later. */
function compareCouncils(a: Holding, b: Holding, preferred: string | undefined): number {
  const by = (rank: (holding: Holding) => boolean | number): number =>
    Number(rank(a)) - Number(rank(b));
  return (
    by(isKnown) ||
    by(({ council }) => council === preferred) ||
    by(({ state }) => state.register.changes[0] !== copyId) ||
    by(({ state }) => state.register.version) ||
    a.council.localeCompare(b.council)
  );
}

function isKnown({ state }: Holding): boolean {
  return state.accepted !== "";
}

function valueOf({ state }: Holding): string | null {
  return state.register.value;
}
