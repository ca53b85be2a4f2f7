/** Sums up the audits of all data sets: what is only here, and how far behind each member is. */
import type { PeerId } from "../../../core/ports.ts";
import { isNothing, isSettled, type Lack } from "../../../durability/amount.ts";
import type { DataReport, HolderReport } from "../../../durability/auditor.ts";
import { lackView } from "../../safety/sync/views.ts";
import type { CopiesSummary, DataPart, MemberStanding } from "./schema.ts";

export type ComparedMember = {
  readonly peer: PeerId;
  readonly name: string;
  /** Verdicts audit only those. */
  readonly isNeighbour: boolean;
  readonly isDown: boolean;
  /** Audits look one way. This is true unless reconciliation has found that this node lacks nothing either. */
  readonly mayDiffer: boolean;
  /** True if it or this node is untrusted. */
  readonly isBlind?: boolean;
};

type Holding = HolderReport & { readonly data: DataReport };

export function summarizeCopies(
  reports: readonly DataReport[],
  members: readonly ComparedMember[],
): CopiesSummary {
  const holdings = Map.groupBy(
    reports.flatMap((data) => data.holders.map((holder) => ({ ...holder, data }))),
    ({ peer }) => peer,
  );
  return {
    onlyHere: reports.flatMap((data) => partOf(data, data.onlyHere)),
    incoming: reports.flatMap((data) => partOf(data, data.incoming)),
    members: members.map((member) => {
      const held = holdings.get(member.peer) ?? [];
      return member.isBlind ? blindStanding(member, held) : standingOf(member, held);
    }),
  };
}

function standingOf(member: ComparedMember, held: readonly Holding[]): MemberStanding {
  const lacks = held.flatMap((holding) => partOf(holding.data, lackOf(holding)));
  return { peerId: member.peer, name: member.name, state: stateOf(member, held), lacks };
}

/** Such a member neither lacks nor agrees about the public state. Only its sealed copies can be behind. */
function blindStanding(member: ComparedMember, held: readonly Holding[]): MemberStanding {
  const sealed = held.filter(({ data }) => data.kind !== "state");
  const standing = standingOf({ ...member, mayDiffer: true }, sealed);
  if (sealed.length > 0) return { ...standing, gets: "sealed" };
  const isCurrent = member.isNeighbour && !member.mayDiffer;
  return { ...standing, state: isCurrent ? "complete" : "unconfirmed", gets: "directory" };
}

function partOf({ kind, name }: DataReport, amount: Lack): DataPart[] {
  return isNothing(amount) ? [] : [{ kind, name, amount: lackView(amount) }];
}

/**
 * Audits leave out what is not on offer, such as edits in a paused folder. A member that is away may have from a keeper whatever was
 * written before it left.
 */
function lackOf({ contact, data, lacks, missed }: Holding): Lack {
  if (isSettled(lacks)) return data.onlyHere;
  if (!data.hasKeepers || contact !== "offline") return lacks;
  if (missed === undefined || missed.items <= data.onlyHere.items) return data.onlyHere;
  return missed.items < lacks.items ? missed : lacks;
}

function stateOf(member: ComparedMember, held: readonly Holding[]): MemberStanding["state"] {
  const lacking = held.filter((holding) => !isNothing(lackOf(holding)));
  if (lacking.length > 0) {
    // a member that is reached through others gets changes without confirming them
    const isKnown = member.isNeighbour || member.isDown;
    const hasAnswered = held.some(({ checkedAt }) => checkedAt !== undefined);
    // A neighbour whose audit is still running probably has what it has not confirmed.
    const found = lacking.filter(({ isPresumed }) => member.isDown || isPresumed !== true);
    const isCertain = found.some(({ data, lacks }) => !isSettled(lacks) || data.onlyHere.items > 0);
    return isKnown && hasAnswered && isCertain ? "behind" : "unconfirmed";
  }
  const answers = held.length > 0 && held.every(({ contact }) => contact === "online");
  if (!member.isNeighbour || !answers) return "unconfirmed";
  const isFetching = held.some(({ data }) => data.incoming.items > 0);
  return member.mayDiffer || isFetching ? "complete" : "inSync";
}
