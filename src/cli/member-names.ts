import { escapeText, shortPeerId } from "./format.ts";
import { displayWidth, truncate } from "./table.ts";

export type NameOf = (peerId: string) => string;

/**
 * Names members in at most `columns`, escaped. Those whose names look alike also get the end of their peer id, which commands accept
 * in place of a name. Peers without a name get only that.
 */
export function memberNames(
  members: readonly { readonly peerId: string; readonly name: string }[],
  columns = 24,
): NameOf {
  const names = new Map(
    members.map(({ peerId, name }) => [peerId, truncate(escapeText(name), columns)]),
  );
  const keyOf = (name: string): string => name.normalize("NFKC").trim().toLowerCase();
  const alike = Map.groupBy(names.values(), keyOf);
  return (peerId) => {
    const [name = "", id] = [names.get(peerId), shortPeerId(peerId)];
    if (name === "") return id;
    if (alike.get(keyOf(name))?.length === 1) return name;
    return `${truncate(name, columns - displayWidth(id) - 1)} ${id}`;
  };
}
