/** Where requests get the state of a namespace: the public one, or for a name with `@` this node's copy of a private namespace. */
import { namespaceParam } from "../../api/router.ts";
import { CoterieError } from "../../core/errors.ts";
import { parsePrivateName, type PrivateName } from "../../core/ids.ts";
import type { Clock, PeerId } from "../../core/ports.ts";
import type { StateWithHistory } from "../../history/state-with-history.ts";
import { quote } from "../../host/platform/shell.ts";
import { nameWithId, scopeNamespace } from "../../private-namespaces/genesis.ts";
import type { HeldScope } from "../../private-namespaces/held-scope.ts";
import type { Policy } from "../../private-namespaces/policy.ts";
import {
  checkWritable,
  type Replication,
  type WriteOptions,
} from "../../state/writes/local-writes.ts";
import type { FeatureContext } from "./feature.ts";
import {
  lost,
  noSuchCopy,
  noSuchNamespace,
  notReady,
  onlySealedHere,
  refusal,
  roomHint,
} from "./namespace-errors.ts";
import { directoryNamespaces } from "../../reconciliation/directory/keys.ts";
import { untrustedError } from "../../trust/untrusted.ts";

export type ResolverContext = Pick<FeatureContext, "node" | "state" | "clock">;

export type OpenNamespace = {
  /** As users know it. */
  readonly shownAs: string;
  /** Its name in `state`. */
  readonly namespace: string;
  readonly state: StateWithHistory;
  readonly node: Replication;
  readonly clock: Clock;
  /** @internal When the caller's access began, in Unix ms. The names of keys that were deleted before are not shown. */
  readonly accessSinceMs?: () => number;
  /** @internal For a forwarded request, the same time. This node's history may reach further back than the caller may see. */
  readonly historySinceMs?: number | undefined;
  /** For streams: a signal that also aborts when this copy no longer answers for the namespace. */
  until(signal: AbortSignal): AbortSignal;
};

/** The parameters of a route. A holder adds `forwardedBy` to the request of another member. */
type NamespaceParams = { readonly ns: string; readonly forwardedBy?: PeerId };

/** `export` also reads what a node keeps after it has lost access. `restore` writes values to the namespace that they came from. */
type Purpose = "read" | "write" | "restore" | "export";

/** Throws `BAD_NAMESPACE`, `REFUSED`, `UNREACHABLE` for a copy that is not complete yet, and as `checkWritable`. */
export function openNamespace(
  context: ResolverContext,
  params: NamespaceParams,
  purpose: Purpose = "read",
): OpenNamespace {
  const { node, state, clock } = context;
  if (params.ns.startsWith("@"))
    return openPrivate(context, params, purpose === "restore" ? "write" : purpose);
  const namespace = namespaceParam(params);
  if (purpose === "write") checkMeantPublic(context, namespace);
  if (purpose === "write" || purpose === "restore") checkWritable(namespace, state);
  else if (namespace === state.openNamespace) state.author.closeBatch();
  // Its operator can still read the leftovers.
  if (
    state.isUntrusted &&
    !directoryNamespaces.includes(namespace) &&
    state.valueCount(namespace) === 0
  )
    throw untrustedError(`read namespace ${namespace}`);
  const accessSinceMs = (): number => state.history.accessSinceMs;
  return {
    shownAs: namespace,
    namespace,
    state,
    node,
    clock,
    accessSinceMs,
    until: (signal) => signal,
  };
}

/** @internal For the writes that programs make in loops. As with puts, only public ones may wait for each other before they leave. */
export function runOptions({ shownAs }: OpenNamespace): WriteOptions {
  return { joinsRun: !shownAs.startsWith("@") };
}

/** Refuses to start a public namespace under the name of a private one that this node uses, since the `@` was probably forgotten. */
function checkMeantPublic({ node: { scopes }, state }: ResolverContext, namespace: string): void {
  if (namespace === state.openNamespace) return;
  const isNamesake = (policy: Policy): boolean =>
    policy.genesis.name === namespace &&
    !policy.inForce.has("folder") &&
    (scopes.hasJoined(policy) || policy.accessOf(scopes.self) === "write");
  if (!scopes.policies.all().some(isNamesake) || state.valueCount(namespace) > 0) return;
  throw new CoterieError(
    "BAD_NAMESPACE",
    `${namespace} would be a new namespace that every member can read, but there is a private @${namespace}`,
    { hint: `write to ${quote(`@${namespace}`)}, or give the public namespace another name` },
  );
}

/** @internal As `openNamespace`. Throws `REFUSED` if this node keeps no history. */
export function openHistory(
  context: ResolverContext,
  params: NamespaceParams,
  purpose: Purpose,
): OpenNamespace {
  const place = openNamespace(context, params, purpose);
  if (place.state.history.isOn) return place;
  throw new CoterieError("REFUSED", "this node keeps no history", {
    hint: "use another member, or a backup; the setting state.historyDays turns it on",
  });
}

function openPrivate(
  context: ResolverContext,
  params: NamespaceParams,
  purpose: Purpose,
): OpenNamespace {
  const name = privateName(params.ns);
  const { held, policy } = findHeld(context, name);
  const shownAs = `@${name.name}`;
  const { access } = held;
  if (name.setAside !== undefined) checkFrozen(held, policy, name, purpose);
  else if (access !== "write" && purpose === "write") throw refusal(context, policy, "write");
  else if (access === "none" && purpose !== "export") throw refusal(context, policy, "read");
  else if (access !== "none" && !held.current.isReady) throw notReady(context, held, policy);
  const { state, node, ended } = held.serve(name.setAside);
  const write: Replication["write"] = (...request) =>
    node.write(...request).catch((error: unknown) => {
      if (!(error instanceof CoterieError) || error.code !== "STATE_QUOTA") throw error;
      throw new CoterieError("STATE_QUOTA", `${shownAs} has used up its quota`, {
        hint: roomHint(context, policy, state),
      });
    });
  const until = (signal: AbortSignal): AbortSignal =>
    name.setAside === undefined ? AbortSignal.any([signal, ended]) : signal;
  const { clock } = context;
  const { forwardedBy } = params;
  const historySinceMs = forwardedBy === undefined ? undefined : policy.accessSinceMs(forwardedBy);
  const accessSinceMs = (): number => historySinceMs ?? state.history.accessSinceMs;
  return {
    shownAs,
    namespace: scopeNamespace,
    state,
    node: { ...node, write },
    clock,
    accessSinceMs,
    historySinceMs,
    until,
  };
}

/** Throws `BAD_NAMESPACE`. */
export function privateName(text: string): PrivateName {
  const name = parsePrivateName(text);
  if (name !== undefined) return name;
  throw new CoterieError(
    "BAD_NAMESPACE",
    `${JSON.stringify(text)} is not a valid private namespace name`,
    {
      hint: `write @ and 1 to 63 lower-case letters, digits and inner hyphens, as in ${quote("@pay")}`,
    },
  );
}

export const hasName = ({ id, genesis }: Policy, { name, idStart = "" }: PrivateName): boolean =>
  genesis.name === name && id.startsWith(idStart);

/** Of namesakes, those that have copies. Copies without access, such as a removed member's, count only if there are no others. */
export function inUse(named: readonly Policy[]): Policy[] {
  const held = named.filter(({ isStored }) => isStored);
  return held.length > 0 ? held : named.filter(({ copies }) => copies.size > 0);
}

/**
 * Only `create` and `join` bind a name, or any member could create a namespace of that name and collect the writes. An admin's sharded
 * namespace needs neither. Throws `CONFLICT` if admins have made several of one name.
 */
export function findBound(
  { node: { scopes } }: ResolverContext,
  name: PrivateName,
): Policy | undefined {
  const named = scopes.policies.all().filter((policy) => hasName(policy, name));
  const endorsed = inUse(named.filter(({ sharding }) => sharding?.isEndorsed));
  const meant = named.find((policy) => scopes.hasJoined(policy));
  if (meant !== undefined || endorsed.length < 2) return meant ?? endorsed[0];
  throw new CoterieError(
    "CONFLICT",
    `${endorsed.length} sharded namespaces are named @${name.name}`,
    {
      hint: `choose one with: coterie namespace join ${quote(`@${name.name}`)}`,
    },
  );
}

/** True if this node uses it, though perhaps only by its id. */
export const isBound = (context: ResolverContext, { id, genesis }: Policy): boolean =>
  findBound(context, { name: genesis.name, idStart: id }) !== undefined;

/** True if the text names this namespace here. While a name is ambiguous, it refers to the copies that this node has. */
export function refersTo(context: ResolverContext, text: string, policy: Policy): boolean {
  const name = parsePrivateName(text);
  if (name === undefined || !hasName(policy, name)) return false;
  try {
    return findBound(context, name)?.id === policy.id;
  } catch {
    return context.node.scopes.get(policy.id) !== undefined;
  }
}

/** False if such requests for a sharded namespace go to another member. */
export function answersHere(
  { node: { scopes } }: Pick<ResolverContext, "node">,
  { id }: Policy,
  needed: "read" | "write",
): boolean {
  const held = scopes.get(id);
  if (held?.access !== "write" && held?.access !== needed) return false;
  return held.current.isReady && !held.sync.isLeaving;
}

/** Throws `BAD_NAMESPACE`, since clients take `NOT_FOUND` for a missing key; or `UNREACHABLE` if other members keep it. */
export function findHeld(context: ResolverContext, name: PrivateName) {
  const { scopes } = context.node;
  const named = scopes.policies.all().filter((policy) => hasName(policy, name));
  // a copy stays here after the name is no longer bound
  const isLeftOver = ({ id }: Policy): boolean =>
    name.idStart !== undefined && scopes.get(id) !== undefined;
  const removed = (): Policy[] => scopes.policies.removed().filter((each) => hasName(each, name));
  const policy = findBound(context, name) ?? [...named, ...removed()].find(isLeftOver);
  const held = policy && scopes.get(policy.id);
  if (policy !== undefined && held !== undefined) return { held, policy };
  for (const { id } of policy ? [policy] : [...named, ...removed()]) scopes.checkReadable(id);
  if (named.length === 0) throw noSuchNamespace(context, name, "BAD_NAMESPACE");
  const shown = `@${name.name}`;
  const cause = policy && lost(context, policy);
  if (cause) throw new CoterieError("UNREACHABLE", cause.message, { hint: cause.hint });
  if (policy !== undefined) {
    throw new CoterieError(
      "UNREACHABLE",
      `this needs a copy of ${shown}, which other members keep`,
      {
        hint: `keep one here too with: coterie namespace join ${quote(shown)} --keep`,
      },
    );
  }
  const [sealed] = named.flatMap((each) => onlySealedHere(context, each) ?? []);
  if (sealed) throw new CoterieError("BAD_NAMESPACE", sealed.message, { hint: sealed.hint });
  throw new CoterieError("BAD_NAMESPACE", `this node has not joined ${shown}`, {
    hint: `run: coterie namespace join ${quote(shown)}`,
  });
}

/** The names of the copies that get no more updates. Reading one takes its full name, so that nobody does by mistake. */
export function frozenNames(held: HeldScope, policy: Policy): string[] {
  const kept = held.access === "none" ? [held.current.generation] : [];
  return [...held.setAside, ...kept].map((generation) => frozenName(policy, generation));
}

/** @internal The copy of a removed namespace needs its id, since the plain name means the successor. */
export function frozenName({ id, genesis, removal }: Policy, generation: number): string {
  const name = removal ? nameWithId(genesis.name, id) : `@${genesis.name}`;
  return `${name}.old-${generation}`;
}

function checkFrozen(
  held: HeldScope,
  policy: Policy,
  { name, setAside }: PrivateName,
  purpose: Purpose,
): void {
  const isIncomplete = setAside === held.current.generation && !held.current.isReady;
  const isFrozen = frozenNames(held, policy).some((each) => each.endsWith(`.old-${setAside}`));
  if (!isFrozen && !isIncomplete) throw noSuchCopy(name);
  if (purpose === "write") throw new CoterieError("REFUSED", "an old copy is read-only");
}
