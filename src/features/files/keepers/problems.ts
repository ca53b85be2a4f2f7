/** What `status` warns of, on holders and on keepers. An offline keeper, or work in flight, is no problem. */
import { humanAgo, humanBytes } from "../../../cli/format.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { KeeperReasonCode } from "../../../durability/reasons.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { WipeRisk } from "../../framework/feature.ts";
import { distinctName, keptName } from "../../framework/namespace-errors.ts";
import {
  failure,
  type Problem,
  published,
  warning,
  type WarningCode,
} from "../../framework/problem.ts";
import { keeperFixes, quotaFix, repairFix } from "../../safety/sync/keeper-fixes.ts";
import { onThisMachine } from "../../safety/sync/text.ts";
import { activityOf, fullText } from "./status-text.ts";
import type { Exchange } from "./holder/exchange.ts";
import type { ExchangeStatus } from "./holder/exchange-status.ts";
import { historyMsOf } from "./holder/parts.ts";
import { keeperLimits } from "./limits.ts";
import { keptCopies, type KeptView, type ViewContext } from "./kept.ts";
import { untilDismissed } from "../../framework/dismissals.ts";

const diskFix = "free up space on the disk of the data directory";

export function problemsOf(context: ViewContext): Problem[] {
  const ofExchanges = context.keepers.exchanges().flatMap((exchange) => {
    const policy = context.node.scopes.policies.get(exchange.place.scope);
    if (policy === undefined) return [];
    return Array.from(exchangeProblems(context, policy, exchange), (problem) => {
      const keeper = distinctName(context, exchange.place.keeper);
      const message = `keeper ${keeper} of ${keptName(policy)}: ${problem.message}`;
      return forReaders(policy, { ...problem, message });
    });
  });
  return [...ofExchanges, ...ownProblems(context)];
}

/** Only the root key opens the copy to a new machine, and that key is at hand only during the command. */
function recoveryFix(context: ViewContext, policy: Policy, peer: PeerId): string {
  const [name, keeper] = [quote(keptName(policy)), distinctName(context, peer)];
  const recover = `run: coterie keeper recover ${name} --root-key`;
  if (context.node.members.isConnected(peer)) return onThisMachine + recover;
  return `${onThisMachine}once ${keeper} is online, ${recover}; only if it is lost for good, run: coterie keeper rm ${name} ${quote(keeper)}`;
}

/** `sync` must not pass a recovery off as done. */
export function recoveryRisks(context: ViewContext): WipeRisk[] {
  return problemsOf(context).flatMap(({ code, message, fix }) =>
    code === "KEEPER_NOT_RECOVERED" ? { message, fix } : [],
  );
}

function forReaders(policy: Policy, problem: Problem): Problem {
  return {
    ...problem,
    messageFor: (peer) => (policy.accessOf(peer) === "none" ? undefined : problem.message),
  };
}

/** Those that stop all rounds come first. The messages name neither the keeper nor the data. */
export function* exchangeProblems(
  context: ViewContext,
  policy: Policy,
  exchange: Exchange,
): Generator<Problem, void> {
  const { place, status } = exchange;
  const { damage, failure: failed, formerWriter, hasLostBlocks, incident, phase } = status;
  const name = keptName(policy);
  const problem = (code: WarningCode, reason: KeeperReasonCode, message: string): Problem =>
    warning(code, message, keeperFixes(name, distinctName(context, place.keeper))[reason]);
  const roomFix = `on ${distinctName(context, place.keeper)}, ${status.isDiskBound ? diskFix : quotaFix}`;
  if (status.awaitsRecovery) {
    const message = "the recovery has not read it, so later changes may be missing here";
    yield warning("KEEPER_NOT_RECOVERED", message, recoveryFix(context, policy, place.keeper));
  }
  if (formerWriter !== undefined && !status.awaitsRecovery) {
    const message = `it has changes by ${distinctName(context, formerWriter)}, who may no longer write, so nothing is exchanged`;
    yield problem("KEEPER_FORMER_WRITER", "formerWriter", message);
  }
  if (failed?.code === "notSealed" && !status.awaitsRecovery)
    yield problem("KEEPER_NOT_SEALED", "notSealed", "its copy is not sealed to this node yet");
  if (failed?.code === "laterFormat")
    yield problem("KEEPER_LATER_FORMAT", "laterFormat", "a later version has written its copy");
  if (failed?.code === "tooManyReaders") {
    const message = `nothing can be sealed, since more than ${keeperLimits.readersMax} members have access`;
    yield problem("KEEPER_TOO_MANY_READERS", "tooManyReaders", message);
  }
  if (
    (failed?.code === "keeperFull" || status.lacksRoom) &&
    phase !== "checkpoint" &&
    !activityOf(status)
  ) {
    yield warning("KEEPER_FULL", fullText(status), roomFix);
  }
  if (damage === "unread") {
    const message =
      "a part of its list of changes cannot be read, so files may be missing or outdated here";
    yield problem("KEEPER_DAMAGED", "unreadable", message);
  } else if (hasLostBlocks || failed?.code === "sealedDamaged") {
    yield problem("KEEPER_DAMAGED", "sealedDamaged", "its copy is damaged");
  } else if (incident !== undefined) {
    const noticed = `noticed ${humanAgo(incident.at, context.clock.wallMs())}`;
    const fix = `${onThisMachine}run: coterie keeper verify ${quote(name)}; and check the keeper's disk`;
    const found =
      incident.kind === "rolledBack"
        ? warning("KEEPER_ROLLED_BACK", `its copy was rolled back (${noticed})`, fix)
        : warning("KEEPER_DAMAGED", `its copy was damaged (${noticed})`, fix);
    // The incident itself stays until the copy is verified, since it voids the keeper's earlier receipts.
    const mark = `dismissed-incidents/1/${place.keeper}/${incident.at}`;
    yield* untilDismissed(exchange.sync.copy.store, name, [mark], found);
  }
  yield* historyProblems(context, policy, place.keeper, status, roomFix);
}

function* historyProblems(
  context: ViewContext,
  policy: Policy,
  keeper: PeerId,
  { cut, freeBytes = 0, usedBytes = 0 }: ExchangeStatus,
  roomFix: string,
): Generator<Problem, void> {
  const [periodMs, nowMs] = [historyMsOf(policy, keeper), context.clock.wallMs()];
  if (periodMs === 0) return;
  // What was dropped cannot return, so the warning ends once there is room for more.
  if (cut !== undefined && cut.atMs > nowMs - periodMs && freeBytes < usedBytes + cut.bytes) {
    const message = `its history is cut short for lack of room: it lacks versions that were replaced up to ${humanAgo(cut.atMs, nowMs)}`;
    yield warning("KEEPER_HISTORY_CUT", message, roomFix);
  }
}

/** Those of this node as a keeper. With `only`, those that concern that copy. */
export function ownProblems(context: ViewContext, only?: Pick<Policy, "id">): Problem[] {
  const all = keptCopies(context);
  const copies = all.filter(({ scope }) => scope === (only?.id ?? scope));
  const isRemoved = ({ scope }: KeptView): boolean =>
    context.node.scopes.policies.get(scope)?.removal !== undefined;
  // Nobody can repair the copy of a removed namespace.
  const damaged = copies
    .filter((copy) => copy.isDamaged && !isRemoved(copy))
    .map(({ name }) =>
      warning(
        "SEALED_COPY_DAMAGED",
        `the sealed copy of ${name} is damaged on this disk`,
        `${repairFix(name)}; and check the keeper's disk. Damage in the history stays until that expires`,
      ),
    );
  if (copies.length === 0) return [];
  const { quotaBytes } = context.keepers.server;
  const usedBytes = all.reduce((sum, { bytes }) => sum + bytes, 0);
  if (quotaBytes === 0) {
    const message = "this node is a keeper, but its keeper.quota is 0";
    return [
      published(warning("SEALED_QUOTA_UNSET", message, onThisMachine + quotaFix)),
      ...damaged,
    ];
  }
  if (usedBytes < quotaBytes && !copies.some(({ isFull }) => isFull)) return damaged;
  const { isDiskBound } = context.keepers.server;
  const bound = isDiskBound
    ? `the disk is full, apart from ${humanBytes(keeperLimits.headroomBytes)} that stay free`
    : `keeper.quota is ${humanBytes(quotaBytes)}`;
  const message = `this keeper has no room for what members would send: sealed data takes ${humanBytes(usedBytes)}, and ${bound}`;
  const hasRemoved = all.some(isRemoved);
  const purge = hasRemoved
    ? "; or purge a copy that this lists: coterie namespace ls --removed"
    : "";
  const fix = onThisMachine + (isDiskBound ? diskFix : quotaFix) + purge;
  return [published(failure("SEALED_QUOTA_FULL", message, fix)), ...damaged];
}
