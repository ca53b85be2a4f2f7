/** The voters of a council. While they are changed, a majority of both the old and the new ones must agree. */
import { type Static, Type } from "typebox";
import { councilLimits } from "./limits.ts";

export const Voter = Type.Object({
  peer: Type.String({ maxLength: 64, description: "peer id" }),
  /** Random id of its store. A copied or restored store has another one, and does not vote. */
  store: Type.String({ pattern: "^[0-9a-f]{32}$" }),
});
export type Voter = Static<typeof Voter>;

const Voters = Type.Array(Voter, { minItems: 1, maxItems: councilLimits.votersMax });

export const VoterSet = Type.Object({
  /** Grows with each change of the voters. */
  epoch: Type.Integer({ minimum: 1 }),
  voters: Voters,
  /** Those that they are about to replace. */
  replaced: Type.Optional(Voters),
});
export type VoterSet = Static<typeof VoterSet>;

/** Identifies a voter in maps. */
export function voterId({ peer, store }: Voter): string {
  return `${peer}/${store}`;
}

export function votersOf({ voters, replaced = [] }: VoterSet): readonly Voter[] {
  return [...new Map([...voters, ...replaced].map((voter) => [voterId(voter), voter])).values()];
}

export function isMajority(
  { voters, replaced = voters }: VoterSet,
  isCounted: (voter: Voter) => boolean,
): boolean {
  return [voters, replaced].every((group) => 2 * group.filter(isCounted).length > group.length);
}
