/** The errors of a write that is on disk, but has fewer copies than it asked for. */
import { CoterieError } from "../../../core/errors.ts";
import type { Contact } from "../../../durability/auditor.ts";
import type { CopiesRequest, CopiesResult } from "../../../durability/copy-wait.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import { quote } from "../../../host/platform/shell.ts";
import { memberName, memberWord } from "../../framework/namespace-errors.ts";
import type { ResolverContext } from "../../framework/namespace-resolver.ts";

type CopiesGoal = Pick<CopiesRequest, "copies" | "data">;

const namedMax = 5;

const contactTexts: Readonly<Record<Contact, string>> = {
  online: "has not confirmed it",
  offline: "is offline",
  silent: "does not answer",
};

export function tooFewCopiesError(
  context: ResolverContext,
  request: CopiesGoal,
  result: CopiesResult,
): CoterieError {
  const { copies, data } = request;
  const { confirmed, unconfirmed } = result;
  const causes = unconfirmed.slice(0, namedMax).map(({ peer, contact, reason }) => {
    const name = memberName(context, peer);
    return reason === undefined ? `${name} ${contactTexts[contact]}` : `${name}: ${reason}`;
  });
  if (unconfirmed.length > namedMax) causes.push(`and ${unconfirmed.length - namedMax} more`);
  const holders = confirmed + unconfirmed.length;
  if (holders < copies) causes.unshift(holdersText(holders));
  const count = `${confirmed} of ${copies} other ${copies === 1 ? "member" : "members"}`;
  const message = `${writtenText(context, data)}, but ${count} confirmed it (${causes.join("; ")})`;
  return new CoterieError("TIMEOUT", message, { hint: hintOf(context, request, result) });
}

/** The code is not that of the cause, which could be taken to mean that nothing was written. */
export function interruptedError(
  context: ResolverContext,
  data: DataSet,
  cause: CoterieError,
): CoterieError {
  const message = `${writtenText(context, data)}, but its copies are unconfirmed: ${cause.message}`;
  return new CoterieError("UNKNOWN", message, { cause });
}

/** A write to a sharded namespace may have been forwarded, so "here" would mislead. */
function placeOf(context: ResolverContext, data: DataSet): string {
  return data.hasFixedHolders ? "here" : `on ${memberName(context, context.node.scopes.self)}`;
}

function writtenText(context: ResolverContext, data: DataSet): string {
  return `the write exists ${placeOf(context, data)} and will spread`;
}

function holdersText(holders: number): string {
  if (holders === 0) return "no other member keeps this namespace";
  return `only ${holders} other ${holders === 1 ? "member keeps" : "members keep"} this namespace`;
}

/** Empty unless the namespace has holders that a write does not count. */
function uncountedText({ node }: ResolverContext, data: DataSet): string {
  if (data.kind === "state" && node.publicData.holders().size > data.holders().size)
    return "an untrusted member does not count here; ";
  const policy = node.scopes.policies.all().find(({ id }) => scopeDataId(id) === data.id);
  return policy?.keepers().length ? "a sealed copy does not count here; " : "";
}

function hintOf(
  context: ResolverContext,
  { copies, data }: CopiesGoal,
  { outcome, confirmed, unconfirmed }: CopiesResult,
): string {
  if (confirmed + unconfirmed.length < copies)
    return `${uncountedText(context, data)}ask for fewer copies, or have more members keep the namespace`;
  if (outcome === "blocked") return "upgrade the members that are too old";
  const namespace = data.kind === "state" ? "default" : quote(data.name);
  // `sync --copies` would settle for a keeper or an untrusted member, so the members are named instead.
  const awaited = unconfirmed.slice(0, copies - confirmed);
  const goal = uncountedText(context, data)
    ? awaited.map(({ peer }) => `--with ${memberWord(context, peer)}`).join(" ")
    : `--copies ${copies}`;
  const command = `coterie sync -n ${namespace} ${goal}`;
  return `to keep waiting, run this ${placeOf(context, data)}: ${command}`;
}
