/** What users do with private namespaces, and what they are refused. */
import { isDeepStrictEqual } from "node:util";
import { CoterieError } from "../../../core/errors.ts";
import type { PrivateName } from "../../../core/ids.ts";
import { invariant } from "../../../core/invariant.ts";
import type { PeerId } from "../../../core/ports.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import { quote } from "../../../host/platform/shell.ts";
import { waitUntil } from "../../../host/wait.ts";
import {
  allowRuleText,
  parseAllowRule,
  resolveAllowRule,
  untrustedNamedBy,
  untrustedRuleError,
} from "../../../membership/access.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { PolicyWrite } from "../../../private-namespaces/policies.ts";
import {
  accessLevels,
  keeperPrefix,
  type Policy,
  rulePrefix,
  type Sharding,
} from "../../../private-namespaces/policy.ts";
import { overrulingWrites } from "../../../private-namespaces/removal.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { LossContext } from "../../safety/losses/holder-losses.ts";
import { reportLosses } from "../../safety/losses/own-losses.ts";
import { sealedCopies } from "../../safety/losses/sealed-losses.ts";
import {
  ambiguousName,
  checkManager,
  keeperAccessRefusal,
  lost,
  memberName,
  noSuchCopy,
  noSuchNamespace,
  refusal,
  removalHint,
  sealedCure,
} from "../../framework/namespace-errors.ts";
import {
  findBound,
  findHeld,
  frozenNames,
  hasName,
  inUse,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import { needsText } from "./placement-views.ts";
import type { PolicyChange } from "./schema.ts";

export type ManageContext = ResolverContext & Pick<FeatureContext, "admission">;

/** How long `join` waits for the copy to fill, and `purge` for a writer to confirm that it has everything. */
const waitLimits = { timeoutMs: 10_000, everyMs: 20 };

/** The one that this node has joined, or else the only one of that name. Throws `NOT_FOUND` or `CONFLICT`. */
export function findPolicy(context: ResolverContext, name: PrivateName): Policy {
  const { scopes } = context.node;
  const named = scopes.policies.all().filter((policy) => hasName(policy, name));
  const used = inUse(named);
  const joined = named.filter((policy) => scopes.hasJoined(policy));
  const [policy, another] = [joined, used].find(({ length }) => length > 0) ?? named;
  if (policy === undefined) throw noSuchNamespace(context, name, "NOT_FOUND");
  if (another === undefined) return policy;
  throw ambiguousName(context, named);
}

/** `extra` are settings of a feature that is built on the namespace. */
export function createNamespace(
  context: ManageContext,
  name: PrivateName,
  change: PolicyChange,
  extra: readonly Omit<PolicyWrite, "scope">[] = [],
) {
  const { scopes } = context.node;
  const shown = `@${name.name}`;
  if (name.idStart !== undefined || name.setAside !== undefined) {
    throw new CoterieError("BAD_NAMESPACE", "the name of a new namespace cannot contain a dot");
  }
  if (!context.admission.roster.isMember(scopes.self)) {
    const hint = "see why with: coterie status";
    throw new CoterieError("REFUSED", "this node is not a member of its network yet", { hint });
  }
  const isTaken = (policy: Policy): boolean =>
    hasName(policy, name) && !scopes.hasJoined(policy) && policy.isStored;
  const joined = scopes.policies
    .all()
    .find((policy) => hasName(policy, name) && scopes.hasJoined(policy));
  if (joined) checkNotLost(context, joined);
  if (joined && isCreatedAs(context, joined, change, extra)) return Promise.resolve(joined);
  if (scopes.policies.all().some(isTaken)) {
    throw new CoterieError("CONFLICT", `${shown} already exists`, {
      hint: `choose another name, or run: coterie namespace join ${quote(shown)}`,
    });
  }
  return scopes.create(name.name, [...firstSettings(context, change), ...extra]);
}

function checkNotLost(context: ResolverContext, policy: Policy): void {
  const cause = lost(context, policy);
  if (cause) throw new CoterieError("CONFLICT", cause.message, { hint: cause.hint });
}

/** The creator starts as a writer, even if it is listed as a reader. */
function firstSettings(context: ManageContext, change: PolicyChange): Omit<PolicyWrite, "scope">[] {
  return settingsOf(context, change).filter(
    ({ name }) => name !== rulePrefix + context.node.scopes.self,
  );
}

/** True if this node has created the namespace, and creating it like this would give it exactly the settings that it has. */
export function isCreatedAs(
  context: ManageContext,
  policy: Policy,
  change: PolicyChange,
  extra: readonly Omit<PolicyWrite, "scope">[] = [],
): boolean {
  if (policy.genesis.creator !== context.node.scopes.self) return false;
  const wanted = [...firstSettings(context, change), ...extra];
  const isInForce = ({ name, fields }: (typeof wanted)[number]): boolean =>
    Object.entries(fields).every(([key, value]) =>
      isDeepStrictEqual(policy.inForce.get(name)?.fields[key], value),
    );
  const isExpected = (name: string): boolean =>
    ["genesis", "recovery"].includes(name) ||
    isOfKeeper(policy, name) ||
    wanted.some((each) => each.name === name);
  return wanted.every(isInForce) && policy.inForce.keys().every(isExpected);
}

/** True for what `keeper add` writes: the keeper's setting, and its denial. */
function isOfKeeper(policy: Policy, name: string): boolean {
  if (!name.startsWith(rulePrefix)) return name.startsWith(keeperPrefix);
  const who = name.slice(rulePrefix.length);
  return policy.keeperSetting(who) !== undefined && policy.rules.get(who)?.access === "none";
}

export async function changePolicy(context: ManageContext, policy: Policy, change: PolicyChange) {
  await context.node.scopes.policies.write(policyWrites(context, policy, change));
}

/** Throws if the change is refused. */
export function policyWrites(
  context: ManageContext,
  policy: Policy,
  change: PolicyChange,
): PolicyWrite[] {
  checkManager(context, policy);
  const sharding = policy.sharding ?? policy.lapsedSharding;
  if (sharding === undefined && (change.copies ?? change.replaceAfterMs) !== undefined) {
    throw new CoterieError("CONFLICT", `@${policy.genesis.name} is not sharded`, {
      hint: "unless it is a folder, create another with --copies, and move the data with coterie export and import",
    });
  }
  const settings = settingsOf(context, change, sharding);
  if (settings.length === 0) throw new CoterieError("BAD_REQUEST", "there is nothing to change");
  for (const { name, fields } of settings) {
    const keeper = policy.keepers().find((peer) => name === rulePrefix + peer);
    if (keeper && fields["access"] !== "none") throw keeperAccessRefusal(context, policy, keeper);
  }
  return [...settings.map((each) => ({ ...each, scope: policy.id })), ...overrulingWrites(policy)];
}

/** Who is in several lists gets the most generous access. */
function settingsOf(
  context: ManageContext,
  change: PolicyChange,
  before?: Sharding,
): Omit<PolicyWrite, "scope">[] {
  const settings = new Map<string, PolicyWrite["fields"]>();
  for (const access of accessLevels) {
    for (const who of change[access] ?? []) {
      const text = ruleText(context, who);
      const named = untrustedNamedBy([parseAllowRule(text)!], context);
      if (named !== undefined && access !== "none")
        throw untrustedRuleError(context.node.members.label(named), "read a private namespace");
      settings.set(rulePrefix + text, { access });
    }
  }
  if (change.quotaBytes !== undefined) settings.set("quota", { bytes: change.quotaBytes });
  const { copies: count = before?.copies, replaceAfterMs = before?.replaceAfterMs } = change;
  if (count === undefined && replaceAfterMs !== undefined) {
    throw new CoterieError(
      "BAD_REQUEST",
      "only a namespace with a number of copies replaces holders",
    );
  }
  if ((change.copies ?? change.replaceAfterMs) !== undefined)
    settings.set("copies", {
      count,
      replaceAfterMs,
      ...(before?.isEndorsed === false && { needsJoin: true }),
    });
  return Array.from(settings, ([name, fields]) => ({ name, fields }));
}

function ruleText(context: ManageContext, who: string): string {
  const isName = parseAllowRule(who) === undefined && !who.startsWith("tag:");
  return isName ? findMember(context, who) : allowRuleText(resolveAllowRule(who, context.node));
}

/** Members choose their own names, so one that is online must not be taken for a namesake that is not. */
export function findMember({ node, admission }: ManageContext, nameOrId: string): PeerId {
  const isAmong = (peer: PeerId): boolean => admission.roster.isMember(peer);
  return node.members.find(nameOrId, { isAmong, isPreferred: () => true });
}

function liveSources({ node }: ResolverContext, policy: Policy): PeerId[] {
  const isSource = (peer: PeerId): boolean =>
    policy.isReadyWriter(peer) &&
    (peer === node.scopes.self || node.members.status(peer) === "alive");
  return policy.holders().filter(isSource);
}

/** Waits until the copy is ready, unless no source is online. After a timeout, it keeps filling in the background. */
export async function joinNamespace(
  context: ResolverContext,
  policy: Policy,
  signal: AbortSignal,
  keepsCopy = false,
) {
  const { scopes } = context.node;
  if (policy.accessOf(scopes.self) === "none") throw refusal(context, policy, "read");
  if (keepsCopy && policy.sharding && policy.accessOf(scopes.self) !== "write")
    throw refusal(context, policy, "write");
  if (keepsCopy && policy.sharding) checkNotLost(context, policy);
  await scopes.join(policy, keepsCopy);
  if (policy.sharding !== undefined && !keepsCopy) return;
  const isReady = (): boolean => scopes.get(policy.id)?.current.isReady ?? !keepsCopy;
  const hasKeeper = policy.keepers().some((peer) => context.node.members.status(peer) === "alive");
  if (hasKeeper || liveSources(context, policy).length > 0)
    await waitUntil(isReady, { ...waitLimits, signal });
}

const readKeeperMs = 4_000;

/** Makes a holder a writer, and declares its copy complete. Afterwards it throws `PARTIAL` if a keeper or an absent writer may have more. */
export async function recoverNamespace(
  context: ManageContext & LossContext,
  policy: Policy,
  member: string,
) {
  checkManager(context, policy);
  const { scopes } = context.node;
  const name = `@${policy.genesis.name}`;
  const peer = findMember(context, member);
  const [source] = liveSources(context, policy).filter((each) => each !== peer);
  if (source !== undefined) {
    throw new CoterieError(
      "CONFLICT",
      `${memberName(context, source)} has a complete copy of ${name}`,
      {
        hint: "other copies sync from it; if one does not, its status says why",
      },
    );
  }
  const store =
    peer === scopes.self
      ? scopes.get(policy.id)?.sync.copy.storeText
      : policy.copies.get(peer)?.store;
  if (store === undefined) {
    throw new CoterieError("NOT_FOUND", `${memberName(context, peer)} has no copy of ${name}`, {
      hint:
        sealedCure(context, policy) ??
        lost(context, policy)?.hint ??
        `choose one of the holders that this shows: coterie namespace show ${quote(name)}`,
    });
  }
  const unread = await unreadSources(context, policy, peer);
  await scopes.policies.write([
    { scope: policy.id, name: rulePrefix + peer, fields: { access: "write" } },
    { scope: policy.id, name: "recovery", fields: { peer, store } },
    ...overrulingWrites(policy),
  ]);
  if (unread.length === 0) return;
  const names = unread.map((each) => memberName(context, each)).join(", ");
  const cure = sealedCure(context, policy);
  throw new CoterieError(
    "PARTIAL",
    `${name} is in use again, but without the changes that may be only on ${names}`,
    { hint: `start ${names}, unless lost for good${cure === undefined ? "" : `; ${cure}`}` },
  );
}

/** Reads the keepers, and returns those that it cannot, with the other writers that have a complete copy. */
async function unreadSources(context: LossContext, policy: Policy, peer: PeerId) {
  const options = { withinMs: readKeeperMs, withFiles: false };
  const keepers = policy.keepers();
  const failures = await Promise.all(
    keepers.map((keeper) => sealedCopies(context).read(policy.id, keeper, options)),
  );
  return [
    ...policy.holders().filter((each) => each !== peer && policy.isReadyWriter(each)),
    ...keepers.filter((_, at) => failures[at] !== undefined),
    ...policy.lapsedKeepers(),
  ];
}

/** As `HeldScope.handOver`, but another member must also have flushed a writer's entries. Equal states do not prove that. */
async function handOver(
  context: ResolverContext,
  held: HeldScope,
  signal: AbortSignal,
): Promise<boolean> {
  if (!(await held.handOver((holds) => waitUntil(holds, { ...waitLimits, signal })))) return false;
  if (held.access !== "write") return true;
  let isSpare = false;
  try {
    const reports = await context.node.durability.check({
      select: ({ id }) => id === scopeDataId(held.id),
      isForPurge: true,
      withinMs: waitLimits.timeoutMs,
      signal,
    });
    // Releases that answer no audits leave it unconfirmed.
    isSpare = reportLosses(context, reports).length === 0;
    return isSpare;
  } finally {
    held.sync.isLeaving = isSpare;
  }
}

/** Without `force`, only a copy that has nothing which would be lost. */
export async function purgeNamespace(
  context: ResolverContext,
  name: PrivateName,
  { force, signal }: { readonly force: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const { scopes } = context.node;
  const bound = findBound(context, name);
  if (bound) scopes.checkReadable(bound.id);
  if (bound?.sharding !== undefined && scopes.get(bound.id) === undefined)
    return scopes.unjoin(bound);
  const { held, policy } = findHeld(context, name);
  if (policy.sharding !== undefined && held.access === "write" && !force) {
    throw new CoterieError("CONFLICT", `the copies of @${name.name} are placed automatically`, {
      hint: policy.joined.get(scopes.self)?.keepsCopy
        ? `stop keeping an extra one with: coterie namespace join ${quote(`@${name.name}`)}`
        : (needsText(context, policy) ??
          `move this node's copies to others with: coterie namespace drain; --force deletes this one at once; to delete it on all members, ${removalHint(context, policy)}`),
    });
  }
  const frozen = frozenNames(held, policy);
  const { setAside } = name;
  if (setAside !== undefined && !frozen.some((each) => each.endsWith(`.old-${setAside}`)))
    throw noSuchCopy(name.name);
  const isOld = setAside !== undefined && held.setAside.includes(setAside);
  if (!isOld && held.setAside.length > 0 && (!force || setAside !== undefined)) {
    throw new CoterieError("CONFLICT", `${frozen[0]} has writes that no writer has`, {
      hint: "export and purge that copy first",
    });
  }
  if (!force && (isOld || !(await handOver(context, held, signal)))) {
    const copy = isOld || policy.keepers().length === 0 ? "copy" : "readable copy";
    throw new CoterieError(
      "CONFLICT",
      `this may be the only ${copy} of some data of @${name.name}`,
      {
        hint: `${isOld || held.access === "none" ? "" : "connect to a writer that keeps a complete copy, or "}export the data and add --force`,
      },
    );
  }
  invariant(force || held.sync.isLeaving, "a copy is purged only by force, or after a handover");
  await (isOld ? held.purgeSetAside(setAside) : scopes.purge(held.id));
  if (isOld && policy.removal !== undefined) scopes.remover.reconsider(held.id);
  if (!isOld && policy.sharding !== undefined) await scopes.unjoin(policy);
}
