/** Brings a removed namespace back. This node's copy goes into a successor; for sealed copies, see removed-seals.ts. */
import { CoterieError } from "../../../core/errors.ts";
import type { PrivateName } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { Access, Policy } from "../../../private-namespaces/policy.ts";
import { presentHolders, unseenValues } from "../../../private-namespaces/removal.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName, removedText } from "../../framework/namespace-errors.ts";
import { findBound, frozenName, frozenNames, hasName } from "../../framework/namespace-resolver.ts";
import { createNamespace } from "./manage.ts";
import { namesakeOf, revive } from "./removed-seals.ts";
import { differenceId, restore, type Restored } from "./restore.ts";
import type { Difference, NamespaceUndo, UndoRequest } from "./schema.ts";

type RemovedCopy = { readonly held: HeldScope; readonly policy: Policy };

const differencesMax = 1_000;
const listHint = "list the copies here with: coterie namespace ls --removed";

/** Throws `NOT_FOUND` without a copy, `CONFLICT` for a successor that the user has not chosen, and the errors of a write. */
export async function undoRemoval(
  context: FeatureContext,
  name: PrivateName,
  { replace = [], newReaders = false }: UndoRequest,
  signal: AbortSignal,
): Promise<NamespaceUndo> {
  const { scopes } = context.node;
  const policy = findRemoved(context, name);
  if (usesSeals(context, policy, name)) return revive(context, policy);
  const held = findCopy(context, policy);
  const copy = { held, policy };
  const { generation } = held.current;
  const from = frozenName(policy, name.setAside ?? generation);
  if (!frozenNames(held, policy).includes(from))
    throw new CoterieError("NOT_FOUND", `there is no copy ${from}`, { hint: listHint });
  const found = findSuccessor(context, policy, from);
  if (found && !newReaders) checkReaders(context, policy, found, from);
  const successor = found ?? (await createSuccessor(context, policy));
  // What another holder has just written or restored must not count as missing.
  const target = scopes.get(successor.id);
  await presentHolders(successor, target, target?.sync.neighbours ?? []);
  const to = `@${name.name}.${successor.id}`;
  const restored = await restore(context, { from, to, replace: new Set(replace), signal });
  const isCurrent = (name.setAside ?? generation) === generation;
  const differences = await differencesOf(context, copy, restored, isCurrent);
  if (isCurrent && !differences.some(({ isUnseen }) => isUnseen))
    scopes.remover.onRestored(held.id);
  const leftOut = (access: Access): string[] =>
    policy
      .members()
      .filter(
        (peer) => policy.formerAccessOf(peer) === access && successor.accessOf(peer) === "none",
      )
      .map((peer) => memberName(context, peer));
  return {
    name: `@${name.name}`,
    from,
    isCreated: found === undefined,
    needsJoin: successor.sharding?.isEndorsed !== true,
    written: restored.written,
    unchanged: restored.unchanged,
    differing: differences.length,
    differences: differences.slice(0, differencesMax),
    formerWriters: leftOut("write"),
    formerReaders: leftOut("read"),
    ...(isCurrent && gapOf(context, copy, from)),
  };
}

/** A keeper serves a removed namespace to nobody, so this node cannot tell what its copy lacks of the keeper's. */
function gapOf(
  context: FeatureContext,
  { held, policy }: RemovedCopy,
  from: string,
): Pick<NamespaceUndo, "gap"> {
  const keepers = policy.retainedSeals().map(({ keeper }) => memberName(context, keeper));
  const undo = `coterie namespace undo ${quote(from)}`;
  if (keepers.length > 0) {
    const message = `the sealed copy on ${keepers.join(", ")} was not read, and may have changes that ${from} lacks`;
    const fix = `to get them, remove the new @${policy.genesis.name}, and have a manager of the old one run: ${undo}`;
    return { gap: { message, fix } };
  }
  if (held.current.isReady) return {};
  const message = `${from} was still being filled, so it may lack keys`;
  return { gap: { message, fix: `on a member that had a complete copy, run: ${undo}` } };
}

/** Of several removed namespaces of one name, it takes the one that was removed last. */
function findRemoved(context: FeatureContext, name: PrivateName): Policy {
  const [latest] = context.node.scopes.policies
    .removed()
    .filter((policy) => hasName(policy, name))
    .toSorted((a, b) => Number(b.removal!.position - a.removal!.position));
  if (latest !== undefined) return latest;
  throw new CoterieError("NOT_FOUND", `no namespace @${name.name} was removed`, { hint: listHint });
}

/** A sealed copy may have changes that no holder has read, so this node's copy is the second choice. */
function usesSeals(context: FeatureContext, policy: Policy, { setAside }: PrivateName): boolean {
  const { scopes } = context.node;
  if (setAside !== undefined || policy.retainedSeals().length === 0) return false;
  if (scopes.get(policy.id) === undefined) return true;
  return policy.isManager(scopes.self) && namesakeOf(context, policy) === undefined;
}

function findCopy(context: FeatureContext, latest: Policy): HeldScope {
  const { scopes } = context.node;
  scopes.checkReadable(latest.id);
  const held = scopes.get(latest.id);
  if (held) return held;
  if (latest.inForce.has("folder")) {
    throw new CoterieError(
      "NOT_FOUND",
      `${removedText(context, latest)}, but its files have stayed`,
      {
        hint: `share them again with: coterie folder add --name ${latest.genesis.name} DIRECTORY`,
      },
    );
  }
  const others = [...latest.everHolders]
    .filter((peer) => peer !== scopes.self && latest.members().includes(peer))
    .map((peer) => memberName(context, peer));
  const elsewhere =
    others.length > 0 ? `run this on a former holder: ${others.join(", ")}; or ` : "";
  throw new CoterieError(
    "NOT_FOUND",
    `${removedText(context, latest)}, and this node has no copy`,
    {
      hint: `${elsewhere}read a backup with: coterie export --from-backup FILE; ${listHint}`,
    },
  );
}

/** Any member can take a free name, so a namespace that this node has not joined gets none of the data. */
function findSuccessor(
  context: FeatureContext,
  { genesis }: Policy,
  from: string,
): Policy | undefined {
  const name = { name: genesis.name };
  const bound = findBound(context, name);
  const other = context.node.scopes.policies
    .all()
    .find((each) => hasName(each, name) && each.isStored);
  if (bound !== undefined || other === undefined) return bound;
  const shown = `@${genesis.name}`;
  throw new CoterieError(
    "CONFLICT",
    `${memberName(context, other.genesis.creator)} has created a new ${shown}, which this node has not joined`,
    {
      hint: `check and join it with: coterie namespace join ${quote(shown)}; then run this again; or save the copy with: coterie export ${genesis.name}.jsonl --namespace ${quote(from)}`,
    },
  );
}

function checkReaders(
  context: FeatureContext,
  removed: Policy,
  successor: Policy,
  from: string,
): void {
  const isNew = (peer: PeerId): boolean =>
    peer !== context.node.scopes.self &&
    successor.accessOf(peer) !== "none" &&
    removed.formerAccessOf(peer) === "none";
  const names = successor
    .members()
    .filter(isNew)
    .map((peer) => memberName(context, peer));
  if (names.length === 0) return;
  throw new CoterieError(
    "CONFLICT",
    `the new @${removed.genesis.name} has readers who may have had no access to the removed one: ${names.join(", ")}`,
    { hint: `to let them read its data, run: coterie namespace undo ${quote(from)} --new-readers` },
  );
}

/** It has the quota and the number of copies of the removed one, but none of its rules. */
function createSuccessor(context: FeatureContext, removed: Policy): Promise<Policy> {
  const { genesis, inForce, quotaBytes, sharding } = removed;
  return createNamespace(
    context,
    { name: genesis.name },
    {
      ...(inForce.has("quota") && { quotaBytes }),
      ...(sharding && { copies: sharding.copies, replaceAfterMs: sharding.replaceAfterMs }),
    },
  );
}

/** Returns one for each key, the unseen first. No manager has seen a store that was set aside. */
async function differencesOf(
  { clock, node: { scopes } }: FeatureContext,
  { held, policy }: RemovedCopy,
  { differences }: Restored,
  isCurrent: boolean,
): Promise<Difference[]> {
  const unseen = new Set(isCurrent ? [] : differences.keys());
  if (isCurrent && differences.size > 0 && !scopes.isRetained(held.id)) {
    for (const values of unseenValues(held.current, policy, scopes.self)) {
      const ids = values.map(({ entry }) => differenceId(entry.type, entry.key));
      for (const id of ids) if (differences.has(id)) unseen.add(id);
      await clock.sleep(0);
    }
  }
  const byKey = new Map<string, Difference>();
  for (const id of [...unseen, ...differences.keys()]) {
    const { type, key } = differences.get(id)!;
    const name = differenceId(type, key);
    if (!byKey.has(name)) byKey.set(name, { type, key, isUnseen: unseen.has(id) });
  }
  return [...byKey.values()];
}
