/** What the councils would lose if this machine were wiped, for `coterie sync`. */
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import { ranks } from "../../../trust/statement.ts";
import type { FeatureContext, WipeRisk } from "../../framework/feature.ts";
import { distinctName } from "../../framework/namespace-errors.ts";
import { onThisMachine } from "../../safety/sync/text.ts";
import type { Council } from "./council.ts";
import type { Councils } from "./councils.ts";
import { isMajority, type Voter, voterId, votersOf } from "./voters.ts";

type Context = Pick<FeatureContext, "admission" | "identity" | "members" | "node">;

/** With fewer voters, a council needs each of them. */
const votersAdvised = 3;

export function councilWipeRisks(context: Context, councils: Councils): WipeRisk[] {
  return councils.all().flatMap((council) => riskOf(context, councils, council) ?? []);
}

function riskOf(context: Context, councils: Councils, council: Council): WipeRisk | undefined {
  const { admission, identity, members } = context;
  const { roster } = admission;
  const { id, name, voters, health } = council;
  const isSelf = ({ peer }: Voter): boolean => peer === identity.peer;
  // A voter that is only offline still has its registers and its vote.
  const votes = (voter: Voter): boolean =>
    isSelf(voter)
      ? councils.isConnected(id, voter)
      : roster.isMember(voter.peer) && health.get(voterId(voter)) !== "refuses";
  const stays = (voter: Voter): boolean => !isSelf(voter) && votes(voter);
  const all = votersOf(voters);
  if (!all.some(isSelf) || isMajority(voters, stays)) return undefined;

  const staying = all.filter(stays).map(({ peer }) => peer);
  const eligible = members
    .all()
    .filter((peer) => roster.isMember(peer) && !roster.isUntrusted(peer))
    .toSorted((a, b) => Number(members.isDown(a)) - Number(members.isDown(b)));
  const advised = [...new Set([identity.peer, ...staying, ...eligible])].slice(0, votersAdvised);
  const listOf = (peers: readonly PeerId[]): string =>
    quote(peers.map((peer) => distinctName(context, peer)).join(","));
  const recover = (list: string): string => `coterie council recover ${name} --voters ${list}`;
  const canDecide = isMajority(voters, votes);
  const isPair = all.length === 2 && voters.replaced === undefined;
  if (canDecide && isPair && advised.length < votersAdvised) {
    // Two members cannot do better, and each of two voters has every decision.
    const others = listOf(staying);
    return {
      message: `this machine's vote in council ${name}; ${others} has all its registers, and without this machine an admin rebuilds it with: ${recover(others)}`,
    };
  }
  const list = advised.length > 1 ? listOf(advised) : `${listOf(advised)},NEW`;
  const place = roster.hasRank(identity.peer, ranks.admin)
    ? onThisMachine
    : "on an admin's machine, ";
  const first = advised.length > 1 ? "" : "add a member with: coterie invite; then ";
  const command = canDecide ? `coterie council voters ${name} ${list}` : recover(list);
  const lack = staying.length === 0 ? "no other member votes" : "it has no majority";
  return {
    message: `council ${name}: without this machine, ${lack}`,
    fix: `${place}${first}run: ${command}`,
  };
}
