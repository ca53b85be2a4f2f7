import { escapeText, shortPeerId } from "./format.ts";
import { displayWidth, truncate } from "./table.ts";

/** `knownAs` is the name of a peer that is no longer listed, or whose id an older daemon omits. */
export type NameOf = (peerId: string | undefined, knownAs?: string) => string;

/**
 * Names members in at most `columns`, escaped. Those whose names look alike also get the end of their peer id, which commands accept
 * in place of a name. Peers without a name get only that.
 */
export function memberNames(
  members: readonly { readonly peerId: string; readonly name: string }[],
  columns = 24,
): NameOf {
  const fit = (name: string): string => truncate(escapeText(name), columns);
  const names = new Map(members.map(({ peerId, name }) => [peerId, fit(name)]));
  const keyOf = (name: string): string => name.normalize("NFKC").trim().toLowerCase();
  const alike = Map.groupBy(names, ([, name]) => keyOf(name));
  return (peerId, knownAs = "") => {
    if (peerId === undefined) return fit(knownAs);
    const name = names.get(peerId) || fit(knownAs);
    const id = shortPeerId(peerId);
    if (name === "") return id;
    if (!alike.get(keyOf(name))?.some(([other]) => other !== peerId)) return name;
    const room = columns - displayWidth(id) - 1;
    return room < 2 ? id : `${truncate(name, room)} ${id}`;
  };
}

/** Lists peers by name. `names` are the daemon's, and are used unless one needs an id. */
export function listNames(nameOf: NameOf, names: readonly string[], ids: readonly string[] = []) {
  const distinct = ids.map((peerId) => nameOf(peerId));
  return (distinct.some((name) => name.includes(" …")) ? distinct.toSorted() : names).join(", ");
}

/**
 * Orders by name, with `node-2` before `node-10`, and peers without a name last.
 * `localeCompare` would load ICU's data, which is slow.
 */
export function sortedByName<Named extends { readonly name: string | null }>(
  items: readonly Named[],
): Named[] {
  const keyOf = ({ name }: Named): string =>
    (name || "\uffff").toLowerCase().replaceAll(/\d+/g, (digits) => digits.padStart(12, "0"));
  return items
    .map((item) => ({ item, key: keyOf(item) }))
    .toSorted((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
    .map(({ item }) => item);
}

/** Lists access rules in order, with their members by name. */
export function listRules(nameOf: NameOf, rules: readonly string[]): string {
  const shown = rules.map((rule) =>
    rule === "all" || rule.startsWith("tag:") ? rule : nameOf(rule),
  );
  return shown.toSorted().join(", ");
}

/** Copies a report about members, with the names to print. */
export function withNames<
  Report extends { readonly members: readonly { peerId: string; name: string }[] },
>(report: Report, nameOf: NameOf): Report {
  const members = report.members.map((each) => ({ ...each, name: nameOf(each.peerId, each.name) }));
  return { ...report, members };
}
