/** What a farewell means for the sealed copies on keepers. Such a copy is of use only to a member that can open it, or with the root key. */
import { plural } from "../../../cli/format.ts";
import { quotePath } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { Access, Policy } from "../../../private-namespaces/policy.ts";
import type { OnlySealed, SealedCopies } from "../../framework/feature.ts";
import { keptName } from "../../framework/namespace-errors.ts";
import { type LossContext, peersText, scopeNamed } from "./holder-losses.ts";
import { farewellLimits } from "./limits.ts";
import type { Loss } from "./loss-schema.ts";
import { lossOf } from "./losses.ts";

/** The network after a change. */
export type Outlook = {
  readonly accessOf: (peer: PeerId) => Access;
  /** The members that stay keepers. */
  readonly keepers: readonly PeerId[];
};

const noKeepers: SealedCopies = {
  keptHere: () => [],
  purge: async () => undefined,
  isResealed: () => false,
  read: async () => "this node does not run keepers",
  onlyThere: async () => ({ files: [], hasHistory: false, isUnreadable: false }),
};
const examplesMax = 3;

export function sealedCopies({ daemon }: LossContext): SealedCopies {
  const [found = noKeepers] = daemon
    .features()
    .values()
    .flatMap(({ sealedCopies: copies }) => (copies ? [copies] : []));
  return found;
}

const readyHolders = (policy: Policy): PeerId[] =>
  policy.holders().filter((peer) => policy.copies.get(peer)!.isReady);

const recoverCommand = (policy: Policy): string =>
  `coterie keeper recover ${quote(keptName(policy))}`;

/** The namespaces of which this node has a sealed copy, even if its setting has lapsed. */
export function keptHere(context: LossContext): Policy[] {
  const ids = sealedCopies(context).keptHere();
  return context.node.scopes.policies.all().filter(({ id }) => ids.includes(id));
}

/** The members besides `keeper` that may have all of the data. A folder's list of files is not enough, and a holder may have only a part. */
export function otherSources(policy: Policy, keeper: PeerId): PeerId[] {
  const holders = readyHolders(policy).filter((peer) => !policy.listOnly.has(peer));
  return [...holders, ...policy.keepers()].filter((peer) => peer !== keeper);
}

/** The loss of one sealed copy. `unread` says why this node may lack some of it. */
function discardLosses(
  context: LossContext,
  policy: Policy,
  keeper: PeerId,
  unread: string | undefined,
): Loss[] {
  const [data, copy] = [scopeNamed(policy), `the sealed copy on ${peersText(context, [keeper])}`];
  if (otherSources(policy, keeper).length === 0)
    return [lossOf(data, "lastCopy", `${copy} is the only copy`)];
  if (unread === undefined) return [];
  return [
    lossOf(
      data,
      "unconfirmed",
      `${copy} may have changes that the holders have yet to exchange (${unread})`,
    ),
  ];
}

/** Takes in what a keeper has before its copy is lost, and resolves with what is at risk all the same. */
export async function readBeforeDiscard(
  context: LossContext,
  policy: Policy,
  keeper: PeerId,
  withinMs: number = farewellLimits.keeperReadMs,
): Promise<Loss[]> {
  const unread = await sealedCopies(context).read(policy.id, keeper, { withinMs, withFiles: true });
  const losses = discardLosses(context, policy, keeper, unread);
  if (losses[0]?.risk === "lastCopy") return losses;
  const only = await sealedCopies(context).onlyThere(policy.id, keeper);
  return [...uniqueLosses(context, policy, keeper, only), ...losses];
}

/** The loss of what this node does not have, although it is up to date. */
function* uniqueLosses(
  context: LossContext,
  policy: Policy,
  keeper: PeerId,
  { files, hasHistory, isUnreadable }: OnlySealed,
): Generator<Loss> {
  const [data, copy] = [scopeNamed(policy), `the sealed copy on ${peersText(context, [keeper])}`];
  const others = otherSources(policy, keeper).filter((peer) => peer !== context.node.scopes.self);
  const risk = others.length === 0 ? "lastCopy" : "unconfirmed";
  if (files.length > 0) {
    const examples = files.slice(0, examplesMax).map(quotePath).join(", ");
    const where = others.length === 0 ? "no other member has" : "this node does not have";
    yield lossOf(
      data,
      risk,
      `${copy} has ${plural(files.length, "file")} that ${where}, such as ${examples}`,
    );
  }
  if (isUnreadable)
    yield lossOf(data, risk, `${copy} has a damaged part, whose changes this node has never read`);
  if (hasHistory)
    yield lossOf(
      data,
      "unconfirmed",
      `${copy} has earlier versions of files, which members may not have`,
    );
}

/**
 * Reads the keepers before a change takes a keeper or a writer away. A former writer's commit no longer counts, and stops the writers that
 * have not read it. One writer that has read it is enough, since that one seals the log again.
 */
export async function readKeepersFirst(
  context: LossContext,
  policy: Policy,
  after: Outlook,
  withinMs: number,
): Promise<Loss[]> {
  const { self } = context.node.scopes;
  const former = [...policy.everHolders].filter(
    (peer) => policy.accessOf(peer) === "write" && after.accessOf(peer) !== "write",
  );
  const reseals = policy.isReadyWriter(self) && after.accessOf(self) === "write";
  const staysWritten = readyHolders(policy).some((peer) => after.accessOf(peer) === "write");
  const check = async (keeper: PeerId): Promise<Loss[]> => {
    if (!after.keepers.includes(keeper))
      return readBeforeDiscard(context, policy, keeper, withinMs);
    // Without a writer, the loss of the last copy or of the last writer says what to do.
    if (former.length === 0 || !staysWritten) return [];
    const unread = reseals
      ? await sealedCopies(context).read(policy.id, keeper, { withinMs, withFiles: false })
      : "this node is not a remaining writer with a complete copy";
    if (unread === undefined) return [];
    const detail = `the sealed copy on ${peersText(context, [keeper])} was not read first (${unread}); if it has unread changes by ${peersText(context, former)}, it stops syncing until a writer takes them with: ${recoverCommand(policy)}`;
    return [lossOf(scopeNamed(policy), "unchecked", detail)];
  };
  return (await Promise.all(policy.keepers().map(check))).flat();
}

/** The members that could open a sealed copy after a change. */
function openersOf(policy: Policy, after: Outlook): PeerId[] {
  return policy
    .members()
    .filter((peer) => policy.accessOf(peer) !== "none" && after.accessOf(peer) !== "none");
}

function onlySealed(context: LossContext, policy: Policy, after: Outlook, canOpen: boolean): Loss {
  const rest = `afterwards only the sealed copy on ${peersText(context, after.keepers)} remains`;
  const opens = canOpen
    ? `${peersText(context, openersOf(policy, after))} can open it: ${recoverCommand(policy)}`
    : `only the root key is known to open it: ${recoverCommand(policy)} --root-key`;
  return lossOf(scopeNamed(policy), "unconfirmed", `${rest}, and ${opens}`);
}

/** Corrects the loss of the last readable copy where a keeper has the data too. */
export function withSealedCopies(
  context: LossContext,
  policy: Policy,
  after: Outlook,
  losses: readonly Loss[],
): Loss[] {
  return losses.map((loss) =>
    loss.risk === "lastCopy" && after.keepers.length > 0
      ? onlySealed(context, policy, after, openersOf(policy, after).length > 0)
      : loss,
  );
}

/** For leaving the network: the copies that this node keeps, and those that no other member could open. */
export function* leavingSealedLosses(context: LossContext): Generator<Loss> {
  const { policies, self } = context.node.scopes;
  for (const policy of keptHere(context))
    yield* discardLosses(context, policy, self, "a keeper cannot tell");
  for (const policy of policies.all()) {
    const [keepers, holders] = [policy.keepers(), readyHolders(policy)];
    if (keepers.length === 0 || holders.join() !== self) continue;
    const after: Outlook = {
      keepers,
      accessOf: (peer) => (peer === self ? "none" : policy.accessOf(peer)),
    };
    const isResealed = keepers.some((peer) => sealedCopies(context).isResealed(policy.id, peer));
    if (!isResealed || openersOf(policy, after).length === 0)
      yield onlySealed(context, policy, after, false);
  }
}
