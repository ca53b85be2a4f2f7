/**
 * Judges whether this node works, in one sentence, and lists what is wrong. Problems of other members, such as one that
 * failed, are listed but leave this node healthy: otherwise one broken machine would make every container that checks its
 * health restart. A member that works for others but that this node cannot reach is an error, since folders, shares and
 * services between the two fail. So is a neighbour whose state stays different, since the two serve different values.
 *
 * A member agrees if audits show that it has all of this node's data, of every kind, and this node lacks nothing. Other members
 * get the sentence about that too, so it has no names or amounts of data.
 */
import { memberArgument } from "../../../cli/member-argument.ts";
import { problemView } from "./status-problems.ts";
import { clockProblem } from "./clock-problem.ts";
import { isError, markConsequences } from "./consequences.ts";
import { humanDuration, plural, sentence, shortPeerId } from "../../../cli/format.ts";
import { limits } from "../../../core/limits.ts";
import { version } from "../../../host/system.ts";
import type { PeerId } from "../../../core/ports.ts";
import { stuckMsMax } from "../../../reconciliation/agreement.ts";
import type { MemberStatus } from "../../../membership/effects.ts";
import {
  type Advice,
  failure,
  type Problem,
  published,
  warning,
  type WarningCode,
} from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import type { CopiesSummary, Health, MemberStanding } from "./schema.ts";
import { quotaFix } from "./quota.ts";

/** What is known about another member. */
export type OtherMember = {
  readonly peer: PeerId;
  readonly name: string;
  readonly status: MemberStatus;
  readonly connected: boolean;
  /** See `Node.outOfSyncForMs`. */
  readonly outOfSyncForMs: number | undefined;
  /** See `Agreement.stuckForMs`. */
  readonly stuckForMs?: number;
  /** True if it speaks another version of the sync protocol than this node, or has `oldRelease`. */
  readonly isIncompatible?: boolean;
  /** What it last ran, if this node refuses that release. */
  readonly oldRelease?: string | undefined;
  /** A member whose rank is high enough to remove it, if this node's is not. */
  readonly remover?: string | undefined;
  /** See `Duplicates`. */
  readonly runsTwice?: boolean;
  readonly seesUsTwice?: boolean;
  /** See `LinkFaults`. */
  readonly linkFault?: "unreachable" | "rejected" | "noGossip" | undefined;
};

export type NodeFacts = {
  /** Why this node is not a member; undefined if it is one. */
  readonly refusal: Advice | undefined;
  readonly writable: boolean;
  readonly isUntrusted?: boolean;
  readonly clock: { readonly offsetMs: number | null; readonly neighbours: number };
  readonly quotaProblems: readonly string[];
  /** Those that are not offline. */
  readonly others: readonly OtherMember[];
  /** How many are offline, as after `coterie down`, or while their machines sleep. */
  readonly offline: number;
  /** How long this node has had neighbours without being in sync with any of them. */
  readonly unsyncedForMs: number;
  /** See `Agreement.stalledForMs`. */
  readonly stalledForMs: number;
  /** Found elsewhere, as by features. */
  readonly problems: readonly Problem[];
};

export type HealthFacts = NodeFacts & { readonly copies: CopiesSummary };

/** A session that failed is repeated after some seconds. */
const outOfSyncMsMin = 10_000;
/** Sessions with random neighbours take place every `limits.syncIntervalMs`. */
const unsyncedMsMax = 120_000;
const stalledMsMax = 30_000;

export function judgeHealth(facts: HealthFacts): Health {
  const problems = allProblems(facts);
  return {
    ...verdictOf(facts, problems),
    problems: problems.map(problemView),
    copies: facts.copies,
  };
}

export function verdictOf(
  facts: HealthFacts,
  problems: readonly Problem[],
): Pick<Health, "healthy" | "summary"> {
  const error = problems.find(isError);
  return { healthy: error === undefined, summary: sentence(error?.message ?? agreement(facts)) };
}

/** The most severe first. The first error is never a consequence. */
export function allProblems(facts: NodeFacts): Problem[] {
  const ofNode = [
    ...ownProblems(facts),
    ...linkProblems(facts),
    ...clockProblems(facts),
    ...stuckMembers(facts.others),
    ...otherProblems(facts),
  ];
  return markConsequences([...ofNode.map(published), ...facts.problems]);
}

/** What keeps this node from doing its work, the most severe problem first. */
function ownProblems(facts: NodeFacts): Problem[] {
  const { refusal, writable, others, offline, stalledForMs, unsyncedForMs } = facts;
  const found: Problem[] = [];
  if (refusal !== undefined) found.push(failure("NOT_ADMITTED", refusal.message, refusal.fix));
  if (!writable) {
    found.push(
      failure(
        "STORE_READ_ONLY",
        "writes are refused: the disk is full or read-only",
        "free space on the disk, or make it writable; writes resume automatically; see what takes space with: coterie usage",
      ),
    );
  }
  const incompatible = incompatibleMembers(others);
  if (isAlone(others) && incompatible.length > 0) {
    for (const problem of incompatible) found.push({ ...problem, severity: "error" });
  } else if (isAlone(others)) {
    const absent = others.length + offline;
    const nobody = absent === 1 ? "the other member is not" : `none of the ${absent} others is`;
    found.push(
      failure(
        "NODE_ALONE",
        `this node is alone: ${nobody} connected`,
        "check the network and firewalls; for details, run: coterie doctor",
      ),
    );
  } else if (isDuplicate(others)) {
    found.push(
      failure(
        "NODE_RUNS_TWICE",
        "this node is running twice: another daemon has a copy of its data directory",
        duplicateHint,
      ),
    );
  } else if (others.length > 0 && stalledForMs > stalledMsMax) {
    found.push(
      failure(
        "SYNC_STALLED",
        `this node connects to members, but no state has got through for ${humanDuration(stalledForMs)}`,
        "the path may drop large packets, as some VPNs do: try a smaller MTU on the interface",
      ),
    );
  } else if (unsyncedForMs > unsyncedMsMax) {
    found.push(
      failure(
        "NODE_OUT_OF_SYNC",
        `this node has been out of sync with all neighbours for ${humanDuration(unsyncedForMs)}`,
        "look for errors in: coterie logs --level warn",
      ),
    );
  }
  return found;
}

function linkProblems({ others }: NodeFacts): Problem[] {
  if (isAlone(others)) return [];
  const alive = others.filter(
    ({ status, isIncompatible }) => status === "alive" && !isIncompatible,
  );
  const those = (fault: OtherMember["linkFault"]): OtherMember[] =>
    alive.filter(({ linkFault }) => linkFault === fault);
  const asError = (problem: Problem): Problem => ({ ...problem, severity: "error" });
  const unreachable = clauseOf(
    those("unreachable"),
    ["is", "are"].map((verb) => `${verb} alive, but cannot be reached from this node`),
  ).map((message) => failure("MEMBER_UNREACHABLE", message, unreachableHint(those("unreachable"))));
  const rejecting = problemOf(
    "MEMBER_REJECTS",
    those("rejected"),
    ["rejects", "reject"].map((verb) => `${verb} connections from this node`),
    "it may have reached network.connectionsMax, or banned this node; on that machine run: coterie doctor",
  );
  const gossip = problemOf(
    "GOSSIP_BROKEN",
    those("noGossip"),
    ["exchanges", "exchange"].map(
      (verb) => `${verb} no gossip with this node, so events can be lost and writes arrive late`,
    ),
    "upgrade that member if it is older than this node; otherwise, there and then here, run: coterie restart",
  );
  // Any other neighbour passes the messages on.
  const hasGossip = alive.some(({ connected, linkFault }) => connected && linkFault === undefined);
  return [...unreachable, ...rejecting, ...(hasGossip ? gossip : gossip.map(asError))];
}

function clockProblems({ clock: { offsetMs, neighbours } }: NodeFacts): Problem[] {
  const problem = clockProblem(offsetMs, neighbours);
  if (problem === undefined) return [];
  const kind = Math.abs(offsetMs ?? 0) > limits.futureToleranceMs ? failure : warning;
  return [kind("CLOCK_WRONG", problem.message, problem.fix)];
}

function otherProblems({ others, quotaProblems }: NodeFacts): Problem[] {
  const quotas = quotaProblems.map((message) => warning("STATE_QUOTA", message, quotaFix));
  const missing = isAlone(others) || isDuplicate(others) ? [] : missingMembers(others);
  return [...missing, ...quotas];
}

function stuckMembers(others: readonly OtherMember[]): Problem[] {
  return clauseOf(
    others.filter(isStuck),
    ["is", "are"].map((verb) => `${verb} connected, but cannot get in sync with this node`),
  ).map((message) => failure("MEMBER_OUT_OF_SYNC", message, stuckHint));
}

/** Members whose versions cannot work with this node's. */
function incompatibleMembers(others: readonly OtherMember[]): Problem[] {
  const incompatible = others.filter(({ isIncompatible }) => isIncompatible);
  return [...Map.groupBy(incompatible, ({ oldRelease }) => oldRelease)].flatMap(([release, some]) =>
    release === undefined
      ? problemOf(
          "MEMBER_INCOMPATIBLE",
          some,
          ["runs a version", "run versions"].map(
            (run) => `${run} that cannot work with this node's`,
          ),
          "install the same version on all members; to see their versions, run: coterie members",
        )
      : problemOf(
          "MEMBER_INCOMPATIBLE",
          some,
          ["its", "their"].map(
            (whose) =>
              `last ran ${release}, which this node no longer talks to; ${whose} data is kept`,
          ),
          `on ${some.length > 1 ? "each of them" : "that machine"}, install Coterie ${version}, and run: coterie down; then: coterie up --detach`,
        ),
  );
}

/** One problem for each way in which members are missing. */
function missingMembers(others: readonly OtherMember[]): Problem[] {
  // those that see this node twice answer its duplicate, and only seem to be missing
  const compatible = others.filter((each) => !each.isIncompatible && !each.seesUsTwice);
  const [failed, suspect] = (["failed", "suspect"] as const).map((wanted) =>
    compatible.filter(({ status }) => status === wanted),
  );
  const late = compatible.filter((member) => isOutOfSync(member) && !isStuck(member));
  return [
    ...incompatibleMembers(others),
    ...problemOf(
      "MEMBER_RUNS_TWICE",
      others.filter(({ runsTwice }) => runsTwice),
      ["is", "are"].map((verb) => `${verb} running twice, from a copied data directory`),
      duplicateHint,
    ),
    ...problemOf(
      "MEMBER_SEES_DUPLICATE",
      others.filter(({ seesUsTwice }) => seesUsTwice),
      ["sees", "see"].map((see) => `${see} a duplicate of this node`),
      duplicateHint,
    ),
    ...problemOf("MEMBER_FAILED", failed!, ["has failed", "have failed"], failedHint(failed!)),
    ...problemOf("MEMBER_SUSPECT", suspect!, ["does not answer", "do not answer"], suspectHint),
    ...problemOf(
      "MEMBER_OUT_OF_SYNC",
      late,
      ["has", "have"].map((verb) => `${verb} been out of sync for ${longestDelay(late)}`),
      outOfSyncHint,
    ),
  ];
}

const duplicateHint =
  "stop the duplicate, and let that machine join with a ticket and an empty data directory";
const unreachableHint = (members: readonly OtherMember[]): string =>
  `open the peer port on either machine, or on a member that both can reach; to see the paths that failed, run: ${commandsFor("ping", members)}`;
const suspectHint = "wait a few seconds: it will either answer or be marked as failed";
const outOfSyncHint =
  "it may still be catching up; if this lasts, on that machine run: coterie doctor";
const stuckHint =
  "a full disk, a wrong clock, a used-up quota or an older version can cause this; on both machines run: coterie doctor";

function failedHint(members: readonly OtherMember[]): string {
  const removal = commandsFor("members remove", members);
  const remover = members.find((member) => member.remover !== undefined)?.remover;
  return remover === undefined
    ? `start it again, or check its network; if it is gone for good: ${removal}`
    : `on that machine, start the daemon or check the network; if it is gone for good, run on ${remover}: ${removal}`;
}

/** Returns the command for each of the first few members. */
function commandsFor(words: string, members: readonly OtherMember[]): string {
  const commands = members.map(
    ({ name, peer }) => `coterie ${words} ${memberArgument(name, peer)}`,
  );
  return commands.toSorted().slice(0, 3).join("; ");
}

function problemOf(
  code: WarningCode,
  members: readonly OtherMember[],
  predicates: readonly string[],
  fix: string,
): Problem[] {
  return clauseOf(members, predicates).map((message) => warning(code, message, fix));
}

function clauseOf(members: readonly OtherMember[], [one, many]: readonly string[]): string[] {
  const names = members.map(({ name, peer }) => (name === "" ? shortPeerId(peer) : name));
  return names.length === 0
    ? []
    : [`${namesText(names.toSorted())} ${names.length === 1 ? one : many}`];
}

/** Says how many members agree, and who does not. */
function agreement(facts: HealthFacts): string {
  const { others, offline, copies } = facts;
  if (others.length + offline === 0) return "this node is the only member of its network";
  const verb = copies.onlyHere.some(({ amount }) => amount.items > 0) ? "is" : "may be";
  const own = [
    ...(copies.onlyHere.length > 0 ? [`some data ${verb} only on this machine`] : []),
    ...(copies.incoming.length > 0 ? ["this node has data to fetch"] : []),
  ];
  if (others.length === 0) {
    const who = offline === 1 ? "the other member is" : `${offline} other members are`;
    return ["this node is the only one online", `${who} offline`, ...own].join("; ");
  }
  const missing = missingMembers(others).map(({ message }) => message);
  if (offline > 0) missing.push(`${offline} ${offline === 1 ? "is" : "are"} offline`);
  return [...knownAgreement(facts, own), ...missing].join("; ");
}

/** `own` says why this node agrees with nobody. */
function knownAgreement(facts: HealthFacts, own: readonly string[]): string[] {
  const { others, offline, copies } = facts;
  const alive = others.filter(({ status }) => status === "alive");
  const living = `${share(alive.length + 1, others.length + offline + 1)} ${alive.length === 0 ? "is" : "are"} alive`;
  if (facts.isUntrusted) return [living, "this node is untrusted, and compares no user data"];
  if (own.length > 0) return [living, ...own];
  const standings = new Map(copies.members.map((standing) => [standing.peerId, standing]));
  const those = (state: MemberStanding["state"]): OtherMember[] =>
    alive.filter((member) => !isOutOfSync(member) && standings.get(member.peer)?.state === state);
  const [agreeing, behind] = [those("inSync").length, those("behind")];
  const rest = clauseOf(behind, ["is behind", "are behind"]);
  const trusted = alive.filter(({ peer }) => standings.get(peer)?.gets === undefined);
  const untrusted = copies.members.filter(({ gets }) => gets !== undefined).length;
  if (untrusted > 0 && trusted.length === 0)
    return [living, "no trusted one is there to compare with", ...rest];
  const differing = trusted.filter((member) => behind.includes(member) || isOutOfSync(member));
  const total = others.length + offline + 1 - untrusted;
  const agreed = share(agreeing + 1, total, untrusted > 0 ? "trusted member" : "member");
  if (agreeing + differing.length === trusted.length) return [`${agreed} agree`, ...rest];
  if (agreeing > 0) return [`${living}, ${agreeing + 1} are known to agree`, ...rest];
  return rest.length > 0 ? [living, ...rest] : [`${living}, not compared yet`];
}

function share(count: number, total: number, noun = "member"): string {
  if (count < total) return `${count} of ${plural(total, noun)}`;
  return total === 2 ? `both ${noun}s` : `all ${total} ${noun}s`;
}

function isAlone(others: readonly OtherMember[]): boolean {
  return others.length > 0 && !others.some(({ connected }) => connected);
}

/** It takes the word of all neighbours, so that a hostile one cannot make this node unhealthy. */
function isDuplicate(others: readonly OtherMember[]): boolean {
  const neighbours = others.filter(({ connected }) => connected);
  return neighbours.length > 0 && neighbours.every(({ seesUsTwice }) => seesUsTwice);
}

function isOutOfSync({ status, outOfSyncForMs = 0 }: OtherMember): boolean {
  return status === "alive" && outOfSyncForMs >= outOfSyncMsMin;
}

function isStuck({ connected, stuckForMs = 0 }: OtherMember): boolean {
  return connected && stuckForMs > stuckMsMax;
}

function longestDelay(members: readonly OtherMember[]): string {
  return humanDuration(Math.max(...members.map(({ outOfSyncForMs = 0 }) => outOfSyncForMs)));
}
