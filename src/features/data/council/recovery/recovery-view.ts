/** What the API says about a recovery. */
import { type Static, Type } from "typebox";
import { withoutToken } from "../leases/leases.ts";
import { councilLimits } from "../limits.ts";
import type { Discard } from "./recovery-choice.ts";
import type { Salvage } from "./recovery.ts";
import type { Voter } from "../voters.ts";

const DiscardView = Type.Object(
  {
    key: Type.String({ description: "`key/NAME` or `lease/NAME`" }),
    value: Type.String(),
    kept: Type.Union([Type.String(), Type.Null()], { description: "null if it stays deleted" }),
    council: Type.String({ description: "id of the council that had the value" }),
    voters: Type.Array(Type.String(), { description: "survivors that had the value" }),
  },
  { title: "DiscardedValue" },
);
export type DiscardView = Static<typeof DiscardView>;

export const SalvageView = Type.Object({
  survivors: Type.Array(Type.String(), { description: "voters whose registers were read" }),
  restored: Type.Array(Type.String(), {
    description: "survivors that no longer voted, and may have forgotten changes",
  }),
  missing: Type.Array(Type.String(), { description: "voters that could not be read" }),
  registers: Type.Integer({ description: "registers and leases that are kept" }),
  mayBeStale: Type.Boolean({ description: "a majority may have decided without the survivors" }),
  disputed: Type.Array(Type.String(), {
    description: "`key/NAME` or `lease/NAME` on which the survivors differ",
  }),
  firstVersion: Type.Integer({ description: "versions and fencing tokens continue here" }),
  sources: Type.Optional(
    Type.Array(Type.Object({ id: Type.String(), voters: Type.Array(Type.String()) }), {
      description: "the councils that are replaced",
    }),
  ),
  discarded: Type.Optional(
    Type.Array(DiscardView, {
      description: `all values that are not kept, each cut after ${councilLimits.charactersShown} characters`,
    }),
  ),
});

type NameOf = (voter: Voter) => string;

export function salvageView(found: Salvage, nameOf: NameOf): Static<typeof SalvageView> {
  const restored = found.survivors.filter(({ isIntact }) => !isIntact);
  return {
    survivors: found.survivors.map(({ voter }) => nameOf(voter)).toSorted(),
    restored: restored.map(({ voter }) => nameOf(voter)).toSorted(),
    missing: found.missing.map(nameOf).toSorted(),
    registers: found.keys.length,
    mayBeStale: found.mayBeStale,
    disputed: [...found.disputedKeys],
    firstVersion: found.floor.version + 1,
    sources: found.councils.map(({ id, voters }) => ({ id, voters: voters.voters.map(nameOf) })),
  };
}

export function discardView(
  { key, value, kept, council, voters }: Discard,
  nameOf: NameOf,
): DiscardView {
  return {
    key,
    value: withoutToken(key, value),
    kept: kept && withoutToken(key, kept),
    council,
    voters: voters.map(nameOf).toSorted(),
  };
}

export function abridged(view: DiscardView): DiscardView {
  return { ...view, value: cut(view.value), kept: view.kept && cut(view.kept) };
}

function cut(text: string): string {
  if (text.length <= councilLimits.charactersShown) return text;
  // A slice would keep the whole text in memory.
  return `${Buffer.from(text.slice(0, councilLimits.charactersShown)).toString()}…`;
}
