/** `NAME` stands for the providers that the name leads to (pool.ts), and `NAME@MEMBER` for one. */
import type { PeerId } from "../../../core/ports.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { checkServiceName } from "./endpoint.ts";

export type Selection = { readonly name: string; readonly peer?: PeerId | undefined };
/** A service of one member. */
export type Provided = { readonly name: string; readonly peer: PeerId };
type Context = Pick<FeatureContext, "admission" | "members">;

export function splitSelection(text: string): { name: string; member: string | undefined } {
  const [, name = "", member] = /^([^@]*)(?:@(.*))?$/s.exec(text)!;
  return { name, member };
}

/** Throws `BAD_REQUEST`, `NOT_FOUND` or `CONFLICT`. */
export function parseSelection(text: string, context: Context): Selection {
  const { name, member } = splitSelection(text);
  return member === undefined
    ? { name }
    : { name: checkServiceName(name), peer: findProvider(member, context) };
}

export function selectionText(
  { name, peer }: Selection,
  { members }: Pick<Context, "members">,
): string {
  return peer === undefined ? name : `${name}@${members.label(peer)}`;
}

const namedMax = 5;

export function providerNames(
  providers: readonly { readonly peer: PeerId }[],
  { members }: Pick<Context, "members">,
): string {
  const names = providers.map(({ peer }) => members.label(peer)).toSorted();
  const more = names.length > namedMax ? ` and ${names.length - namedMax} more` : "";
  return names.slice(0, namedMax).join(", ") + more;
}

/** Whether a provider, or a forward to one, is among those selected. */
export function isSelected({ peer }: Selection, other: PeerId | undefined): boolean {
  return peer === undefined || peer === other;
}

/** Members that are offline count too: otherwise anyone could take a member's name while it is away. */
function findProvider(member: string, { admission, members }: Context): PeerId {
  return members.find(member, {
    isAmong: (peer) => admission.roster.isMember(peer),
    isPreferred: () => true,
    ignoresCase: true, // Browsers and ssh turn host names into lower case.
  });
}
