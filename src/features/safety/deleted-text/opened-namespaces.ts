/** Tells which namespaces a grant would open to somebody who cannot read them yet. */
import type { CommandContext } from "../../../cli/context.ts";
import { systemNamespaces } from "../../../core/ids.ts";
import { ifFound } from "../../../core/if-found.ts";
import { hasTag, parseTag, type Tags } from "../../../core/tags.ts";

type Caller = Pick<CommandContext, "client">;

/** A new member has no `peerId` yet. */
type Reader = { readonly peerId?: string; readonly tags: Tags };
type Rule = { readonly who: string; readonly access: string };

/** A malformed tag matches no rule, and the grant itself refuses it. */
export const tagsOf = (texts: readonly string[]): Tags =>
  Object.fromEntries(
    texts.flatMap((text) => parseTag(text) ?? []).map(({ name, value }) => [name, value]),
  );

function matches(who: string, { tags }: Reader): boolean {
  const [, key, value] = /^tag:([^=]+)(?:=(.*))?$/s.exec(who) ?? [];
  if (key === undefined) return who === "all";
  return value === undefined ? Object.hasOwn(tags, key) : hasTag(tags, key, value);
}

/** A member's own rule decides, as in private-namespaces/policy.ts. */
function mayRead(rules: readonly Rule[], reader: Reader): boolean {
  const own = rules.filter(({ who }) => who === reader.peerId);
  const deciding = own.length > 0 ? own : rules.filter(({ who }) => matches(who, reader));
  return deciding.some(({ access }) => access !== "none");
}

async function privateWhere(
  { client }: Caller,
  isOpened: (rules: readonly Rule[]) => boolean,
): Promise<string[]> {
  const { namespaces } = await client.request("GET /v1/namespaces");
  const { folders, others } = await client.request("GET /v1/folders");
  const folderNames = new Set([...folders, ...others].map(({ name }) => `@${name}`));
  const opened: string[] = [];
  for (const { name, id, readyCopies } of namespaces) {
    const hasNamesake = namespaces.some((other) => other.name === name && other.id !== id);
    // A folder has no documents.
    if (readyCopies === 0 || (folderNames.has(name) && !hasNamesake)) continue;
    const ns = `${name.split(".")[0]}.${id}`;
    const found = await ifFound(client.request("GET /v1/namespaces/{ns}", { ns }));
    if (found && isOpened(found.rules)) opened.push(hasNamesake ? ns : name);
  }
  return opened;
}

async function publicNames({ client }: Caller): Promise<string[]> {
  const { namespaces } = (await client.request("GET /v1/status")).state;
  return namespaces.map(({ name }) => name).filter((name) => !systemNamespaces.includes(name));
}

export async function openedByAdmission(call: Caller, reader: Reader): Promise<string[]> {
  const matching = await privateWhere(call, (rules) => mayRead(rules, reader));
  return [...(await publicNames(call)), ...matching];
}

/** No list has the tags of a removed member, so every rule for a tag counts, and every rule for somebody who is no member. */
export async function openedByReadmission(call: Caller): Promise<string[]> {
  const { members } = await call.client.request("GET /v1/members");
  const present = new Set(members.flatMap(({ peerId, rank }) => (rank === null ? [] : peerId)));
  const matching = await privateWhere(call, (rules) =>
    rules.some(({ who, access }) => access !== "none" && !present.has(who)),
  );
  return [...(await publicNames(call)), ...matching];
}

/** `member` is a name, or the start of a peer id. */
export async function openedByTags(call: Caller, member: string, tags: Tags): Promise<string[]> {
  const { members } = await call.client.request("GET /v1/members");
  const named = members.filter(({ name }) => name === member);
  const [found] =
    named.length > 0 ? named : members.filter(({ peerId }) => peerId.startsWith(member));
  if (found?.untrusted) return [];
  // The daemon also accepts other spellings of a member, which must not skip the offer.
  const before = found ?? { tags: {} };
  return privateWhere(
    call,
    (rules) => mayRead(rules, { ...before, tags }) && !mayRead(rules, before),
  );
}

/** A rule for a tag or for all also admits members of the future, so it opens the namespace unless that rule allows reading already. */
export async function openedByRules(
  { client }: Caller,
  ns: string,
  whos: readonly string[],
): Promise<string[]> {
  const { readers, writers, rules } = await client.request("GET /v1/namespaces/{ns}", { ns });
  const allowed = rules.flatMap(({ who, access }) => (access === "none" ? [] : who));
  const known = new Set([...readers, ...writers, ...allowed]);
  return whos.every((who) => known.has(who)) ? [] : [ns];
}
