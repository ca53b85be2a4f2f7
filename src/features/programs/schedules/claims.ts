/**
 * Remembers which ticks were taken, so that none runs twice, whatever the clock does. It is a short list of ranges: if it gets too
 * long, the two that are closest to each other become one. So a clock that was years ahead for a while leaves a range far away, and
 * does not keep the ticks of today from running.
 */
import { type Static, Type } from "typebox";
import { scheduleLimits } from "./limits.ts";

const Claim = Type.Object({
  /** First and last tick, in Unix ms. */
  from: Type.Number(),
  to: Type.Number(),
  /** Peer id of the machine that took them; missing if it was several. */
  by: Type.Optional(Type.String({ maxLength: 64 })),
});
type Claim = Static<typeof Claim>;

export const Claims = Type.Array(Claim, { maxItems: scheduleLimits.claimsMax });
/** In order, and apart from each other. */
export type Claims = readonly Claim[];

export function claimOf(claims: Claims, tick: number): Claim | undefined {
  return claims.find(({ from, to }) => from <= tick && tick <= to);
}

/** Replaces the ranges that lie within it. */
export function addClaim(claims: Claims, added: Claim): Claims {
  const others = claims.filter(({ from, to }) => from < added.from || to > added.to);
  const all = [...others, added].toSorted((a, b) => a.from - b.from);
  return all.length > scheduleLimits.claimsMax ? mergeClosest(all) : all;
}

function mergeClosest(claims: Claims): Claims {
  const gaps = claims.slice(1).map(({ from }, index) => from - claims[index]!.to);
  const at = gaps.indexOf(Math.min(...gaps));
  const [one, other] = claims.slice(at, at + 2) as [Claim, Claim];
  const range = { from: one.from, to: Math.max(one.to, other.to) };
  const merged = one.by !== undefined && one.by === other.by ? { ...range, by: one.by } : range;
  return claims.toSpliced(at, 2, merged);
}
