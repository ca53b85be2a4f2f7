/** What `status` warns of, on holders and on keepers. An offline keeper, or work in flight, is no problem. */
import { humanAgo, humanBytes } from "../../cli/format.ts";
import type { KeeperReasonCode } from "../../durability/reasons.ts";
import { quote } from "../../host/platform/shell.ts";
import type { Policy } from "../../scopes/policy.ts";
import { distinctName, keptName } from "../namespace-errors.ts";
import { failure, type Problem, published, warning, type WarningCode } from "../problem.ts";
import { keeperFixes, quotaFix, repairFix } from "../sync/keeper-fixes.ts";
import { onThisMachine } from "../sync/text.ts";
import { activityOf, fullText } from "./status-text.ts";
import type { Exchange } from "./holder/exchange.ts";
import { keeperLimits } from "./limits.ts";
import { keptCopies, type ViewContext } from "./kept.ts";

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
  { place, status }: Exchange,
): Generator<Problem, void> {
  const { failure: failed, formerWriter, hasLostBlocks, incident, phase } = status;
  const name = keptName(policy);
  const problem = (code: WarningCode, reason: KeeperReasonCode, message: string): Problem =>
    warning(code, message, keeperFixes(name, distinctName(context, place.keeper))[reason]);
  if (formerWriter !== undefined) {
    const message = `it has changes by ${distinctName(context, formerWriter)}, who may no longer write, so nothing is exchanged`;
    yield problem("KEEPER_FORMER_WRITER", "formerWriter", message);
  }
  if (failed?.code === "notSealed")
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
    yield problem("KEEPER_FULL", "keeperFull", fullText(status));
  }
  if (hasLostBlocks || failed?.code === "sealedDamaged") {
    yield problem("KEEPER_DAMAGED", "sealedDamaged", "its copy is damaged");
  } else if (incident !== undefined) {
    const noticed = `noticed ${humanAgo(incident.at, context.clock.wallMs())}`;
    const fix = `${onThisMachine}run: coterie keeper verify ${quote(name)}; and check the keeper's disk`;
    yield incident.kind === "rolledBack"
      ? warning("KEEPER_ROLLED_BACK", `its copy was rolled back (${noticed})`, fix)
      : warning("KEEPER_DAMAGED", `its copy was damaged (${noticed})`, fix);
  }
}

/** Those of this node as a keeper. With `only`, those that concern that copy. */
export function ownProblems(context: ViewContext, only?: Pick<Policy, "id">): Problem[] {
  const all = keptCopies(context);
  const copies = all.filter(({ scope }) => scope === (only?.id ?? scope));
  const damaged = copies
    .filter(({ isDamaged }) => isDamaged)
    .map(({ name }) =>
      warning(
        "SEALED_COPY_DAMAGED",
        `the sealed copy of ${name} is damaged on this disk`,
        `${repairFix(name)}; and check the keeper's disk`,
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
  const message = `this keeper has no room for what members would send: sealed data takes ${humanBytes(usedBytes)}, and keeper.quota is ${humanBytes(quotaBytes)}`;
  const fix = `${onThisMachine}${quotaFix}; the disk needs room too`;
  return [published(failure("SEALED_QUOTA_FULL", message, fix)), ...damaged];
}
