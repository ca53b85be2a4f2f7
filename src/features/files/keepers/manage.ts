/** What users do with keepers, and what they are refused. */
import { settledWithin } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { isNothing } from "../../../durability/amount.ts";
import type { ReasonCode } from "../../../durability/reasons.ts";
import { quote } from "../../../host/platform/shell.ts";
import { keeperPrefix, type Policy, rulePrefix } from "../../../private-namespaces/policy.ts";
import { discardWrite } from "../../../private-namespaces/removal.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { LossContext } from "../../safety/losses/holder-losses.ts";
import { readBeforeDiscard } from "../../safety/losses/sealed-losses.ts";
import { findPeer } from "../../network/members/ranks.ts";
import {
  checkManager,
  distinctName,
  keptName,
  memberName,
  onlySealedHere,
  refusal,
  sealedCure,
} from "../../framework/namespace-errors.ts";
import { hasName, privateName } from "../../framework/namespace-resolver.ts";
import { findMember, findPolicy, type ManageContext } from "../../data/namespaces/manage.ts";
import { readersOf } from "./format/commit.ts";
import type { Exchange, Outcome, RoundOptions } from "./holder/exchange.ts";
import type { ViewContext } from "./kept.ts";
import { keeperLimits } from "./limits.ts";
import type { KeeperRecovery, KeeperRemoval, KeeperVerification } from "./schema.ts";
import { copyOf, listCopies } from "./views.ts";

type KeeperContext = ManageContext & ViewContext;
export type RemovalContext = KeeperContext & LossContext & Pick<FeatureContext, "members">;

/** How long `add` waits for the keeper's first answer, and other commands for a connection or for the rules to reach it. */
const firstAnswerMs = 3_000;
const patienceMs = 20_000;
const pollMs = 100;
const passing: readonly (ReasonCode | undefined)[] = [
  "keeperOffline",
  "rulesDiffer",
  "clockUnchecked",
  undefined,
];

/** Takes the name of a folder, or of a private namespace with or without its `@`. Throws as `findPolicy`. */
export function findKept(context: KeeperContext, text: string): Policy {
  const name = privateName(text.replace(/^@?/, "@"));
  const { policies } = context.node.scopes;
  const isKnown = [...policies.all(), ...policies.removed()].some((each) => hasName(each, name));
  if (isKnown || text.startsWith("@")) return findPolicy(context, name);
  throw new CoterieError("NOT_FOUND", `there is no folder or private namespace ${name.name}`, {
    hint: "list them with: coterie namespace ls",
  });
}

function checkCanKeep(context: KeeperContext, policy: Policy, peer: PeerId): void {
  const [name, member] = [keptName(policy), memberName(context, peer)];
  const conflict = (message: string, hint: string): never => {
    throw new CoterieError("CONFLICT", message, { hint });
  };
  if (policy.sharding ?? policy.lapsedSharding)
    conflict(
      `${name} is sharded, so it cannot have a keeper`,
      "move its data into a private namespace without --copies",
    );
  if (policy.isManager(peer))
    conflict(
      `${member} manages ${name}, so it could give itself access`,
      "choose a member that has joined with: coterie invite --untrusted",
    );
  if (policy.copies.has(peer))
    conflict(
      `${member} has a readable copy of ${name}`,
      `choose another member, or run there: coterie namespace purge ${quote(`@${policy.genesis.name}`)}`,
    );
  if (readersOf(policy).filter((reader) => reader !== peer).length > keeperLimits.readersMax)
    conflict(
      `more than ${keeperLimits.readersMax} members have access to ${name}`,
      "give access to fewer members, by name or tag, with: coterie namespace allow",
    );
}

export async function addKeeper(
  context: KeeperContext,
  policy: Policy,
  member: string,
  { historyMs, signal }: { readonly historyMs?: number | undefined; readonly signal: AbortSignal },
): Promise<void> {
  const { clock, keepers, node } = context;
  checkManager(context, policy);
  const peer = findMember(context, member);
  checkCanKeep(context, policy, peer);
  if (historyMs && !policy.inForce.has("folder")) {
    throw new CoterieError(
      "BAD_REQUEST",
      `${keptName(policy)} is no folder, so a keeper has no history of it`,
      {
        hint: "leave out --history",
      },
    );
  }
  await node.scopes.policies.write([
    {
      scope: policy.id,
      name: keeperPrefix + peer,
      fields: {
        ...policy.keeperSetting(peer)?.fields,
        on: true,
        removedAt: policy.keeperRemovedAt(peer),
        ...(historyMs !== undefined && { historyMs }),
      },
    },
    // Without this rule, one for all members would give a trusted keeper access.
    { scope: policy.id, name: rulePrefix + peer, fields: { access: "none" } },
  ]);
  keepers.update();
  const exchange = keepers.exchanges(policy.id).find(({ place }) => place.keeper === peer);
  if (exchange !== undefined && !node.members.isDown(peer))
    await settledWithin(clock, firstAnswerMs, patiently(context, exchange, {}, signal));
}

/** Takes in what the keeper has, and then discards its copy. The denial stays. */
export async function removeKeeper(
  context: RemovalContext,
  policy: Policy,
  member: string,
  { dryRun, signal }: { readonly dryRun: boolean; readonly signal: AbortSignal },
): Promise<KeeperRemoval> {
  const { admission, clock, keepers, node } = context;
  checkManager(context, policy);
  // A removed member would resume as a keeper if it were readmitted.
  const peer = findPeer(context, member);
  const isSet = policy.keeperSetting(peer)?.fields["on"] === true;
  if (!isSet && !policy.lapsedKeepers().includes(peer)) {
    const message = `${memberName(context, peer)} is not a keeper of ${keptName(policy)}`;
    throw new CoterieError("NOT_FOUND", message, {
      hint: "list the keepers with: coterie keeper ls",
    });
  }
  const isMember = admission.roster.isMember(peer);
  const losses = isMember ? await readBeforeDiscard(context, policy, peer) : [];
  signal.throwIfAborted();
  if (!dryRun) {
    await node.scopes.policies.write([discardWrite(policy, peer, clock.wallMs())]);
    keepers.update();
  }
  return { keepers: listCopies(context, policy), isMember, losses };
}

/** Runs rounds until one ends for a reason that does not pass by itself. */
async function patiently(
  { clock }: KeeperContext,
  exchange: Exchange,
  options: RoundOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  for (const endMs = clock.monotonicMs() + patienceMs; ; await clock.sleep(pollMs, signal)) {
    const outcome = await exchange.round({ ...options, isUrgent: true });
    if (outcome.failure === undefined || !passing.includes(outcome.failure.code)) return outcome;
    if (clock.monotonicMs() > endMs) return outcome;
  }
}

function checkHasKeepers(context: KeeperContext, policy: Policy): void {
  if (policy.keepers().length > 0) return;
  throw new CoterieError("NOT_FOUND", `${keptName(policy)} has no keeper`, {
    hint:
      sealedCure(context, policy) ??
      `add one with: coterie keeper add ${quote(keptName(policy))} MEMBER`,
  });
}

export async function verifyKeepers(
  context: KeeperContext,
  policy: Policy,
  signal: AbortSignal,
): Promise<KeeperVerification> {
  const { keepers, node } = context;
  checkHasKeepers(context, policy);
  if (policy.accessOf(node.scopes.self) === "none") throw refusal(context, policy, "read");
  keepers.update();
  const exchanges = keepers.exchanges(policy.id);
  if (exchanges.length === 0) {
    throw new CoterieError("NOT_FOUND", `this node has no copy of ${keptName(policy)}`, {
      hint: "run this on a member that has joined it",
    });
  }
  const results: KeeperVerification["keepers"] = [];
  for (const exchange of exchanges) {
    const before = exchange.status.incident;
    const { failure, isRead, lack } = await patiently(
      context,
      exchange,
      { verifies: true },
      signal,
    );
    const { hasLostBlocks, incident } = exchange.status;
    const isChecked = isRead && (failure === undefined || failure.code !== undefined);
    const lostFiles = isChecked ? await exchange.survey.lostFiles() : [];
    const isWhole = isNothing(lack) && !hasLostBlocks && lostFiles.length === 0;
    if (isWhole) exchange.dismissIncident();
    const verdict = !isChecked
      ? "unchecked"
      : !isWhole
        ? "incomplete"
        : incident === before
          ? "intact"
          : "repaired";
    results.push({ ...copyOf(context, policy, exchange.place.keeper), lostFiles, verdict });
  }
  return { keepers: results };
}

/** Makes this node a writer, reads the keepers' logs including former writers' commits, and reseals them. `seeds` are further decryption keys. */
export async function recoverFromKeepers(
  context: KeeperContext,
  policy: Policy,
  seeds: readonly Uint8Array[],
  signal: AbortSignal,
): Promise<KeeperRecovery> {
  const { clock, keepers, node } = context;
  const { scopes } = node;
  checkHasKeepers(context, policy);
  if (onlySealedHere(context, policy)) throw refusal(context, policy, "read");
  if (policy.accessOf(scopes.self) !== "write") {
    if (seeds.length > 0 && !policy.isManager(scopes.self)) {
      throw new CoterieError("REFUSED", `this node may not write or manage ${keptName(policy)}`, {
        hint: "first make it an owner with: coterie network recover",
      });
    }
    checkManager(context, policy);
    await scopes.policies.write([
      { scope: policy.id, name: rulePrefix + scopes.self, fields: { access: "write" } },
    ]);
  }
  await scopes.join(policy);
  keepers.update();
  const recovery = { seeds, formerWriters: new Set<PeerId>() };
  const recover = async (exchange: Exchange): Promise<Outcome> => {
    const read = await patiently(context, exchange, { recovery }, signal);
    if (!read.isRead || !(exchange.sync.isFilled || exchange.sync.copy.isReady)) return read;
    while (!exchange.sync.copy.isReady && keepers.exchanges(policy.id).includes(exchange))
      await clock.sleep(pollMs, signal);
    const outcome = await patiently(context, exchange, { recovery, probes: true }, signal);
    await exchange.past.unlock(seeds);
    return outcome;
  };
  const exchanges = keepers.exchanges(policy.id);
  // One keeper fills the copy, so an interruption must not hide that another is still unread.
  await Promise.all(exchanges.map((each) => each.awaitRecovery()));
  const outcomes = await Promise.all(exchanges.map(recover));
  if (!outcomes.some(({ isRead }) => isRead) || !scopes.get(policy.id)?.sync.copy.isReady) {
    // A keeper that was not read may have what an empty one lacks.
    const at = Math.max(
      0,
      outcomes.findIndex(({ failure }) => failure !== undefined),
    );
    throw notRecovered(context, policy, exchanges[at]!, outcomes[at]!);
  }
  const formerWriters = Array.from(recovery.formerWriters, (peer) => memberName(context, peer));
  const read = exchanges.filter((_, at) => outcomes[at]!.isRead);
  const [lostFiles = [], ...others] = await Promise.all(
    read.map(({ survey }) => survey.lostFiles()),
  );
  const lostElsewhere = others.map((paths) => new Set(paths));
  const lost = lostFiles.filter((path) => lostElsewhere.every((paths) => paths.has(path)));
  const uncopied = await keepers.copyLosers(policy.id, signal);
  return {
    keepers: listCopies(context, policy),
    formerWriters,
    unread: [
      ...exchanges.flatMap((each) => (read.includes(each) ? [] : each.place.keeper)),
      ...policy.lapsedKeepers(),
    ].map((peer) => distinctName(context, peer)),
    lostFiles: [...new Set([...lost, ...uncopied])],
    isUnreadable: read.some(({ status }) => status.damage === "unread"),
  };
}

function notRecovered(
  context: KeeperContext,
  policy: Policy,
  { place, status }: Exchange,
  { failure }: Outcome,
): CoterieError {
  const [name, keeper] = [keptName(policy), memberName(context, place.keeper)];
  const message = `cannot recover ${name} from ${keeper}: ${failure?.reason ?? "its copy is empty"}`;
  if (failure === undefined)
    return new CoterieError("NOT_FOUND", message, { hint: "restore a member's backup instead" });
  if (failure.code === "formerWriter") {
    return new CoterieError("REFUSED", message, {
      hint: `${memberName(context, status.formerWriter!)} is untrusted, so its changes are not taken; restore a member's backup instead`,
    });
  }
  if (failure.code !== "notSealed")
    return new CoterieError("UNREACHABLE", message, {
      hint: "see the cause with: coterie status; then try again",
    });
  return new CoterieError("REFUSED", message, {
    hint: `start a member that writes to it, or run: coterie keeper recover ${quote(name)} --root-key`,
  });
}
