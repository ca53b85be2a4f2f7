import { shortPeerId } from "../../../../cli/format.ts";

type Named = { readonly peerId: string; readonly name: string };

/** The name that a member gave itself, or the end of its id. */
export function memberName({ name, peerId }: Named): string {
  return name === "" ? shortPeerId(peerId) : name;
}

/** `knownAs` is the name of a peer that is no longer a member. Its successor may have that name, so the end of the id stays. */
export function nameOf(
  peerId: string,
  members: ReadonlyMap<string, Named>,
  knownAs = peerId,
): string {
  const member = members.get(peerId);
  if (member !== undefined) return memberName(member);
  return knownAs === peerId ? shortPeerId(peerId) : `${knownAs} ${shortPeerId(peerId)}`;
}

/** Adds the end of the peer id to names that look alike. */
export function withDistinctNames<Member extends Named>(
  members: Iterable<Member>,
): Map<string, Member> {
  const looks = Map.groupBy(members, ({ name }) => {
    return name
      .normalize("NFKC")
      .replaceAll(/[\s\p{Cf}]/gu, "")
      .toLowerCase();
  });
  const named = [...looks.values()].flatMap((alike) =>
    alike.map((member): [string, Member] => {
      const { name, peerId } = member;
      const shown = alike.length > 1 ? `${name} ${shortPeerId(peerId)}`.trim() : memberName(member);
      return [peerId, { ...member, name: shown }];
    }),
  );
  return new Map(named);
}

export function byName(a: Pick<Named, "name">, b: Pick<Named, "name">): number {
  return a.name.localeCompare(b.name, "en", { numeric: true });
}

/** Expands `~` as a shell would. */
export function hostPath(typed: string, home: string): string {
  return typed.trim().replace(/^~(?=$|[/\\])/, () => home);
}
