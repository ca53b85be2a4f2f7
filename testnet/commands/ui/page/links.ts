/** The links that the map draws. */
import type { TestnetView } from "../messages.ts";
import { sidesOf } from "./sides.ts";

/** `one-way`: nothing gets from `a` to `b`. `impaired`: the pair has a link fault, such as latency or loss. */
export type LinkKind = "mesh" | "connection" | "impaired" | "cut" | "one-way";
export type DrawnLink = { readonly a: number; readonly b: number; readonly kind: LinkKind };
export type Network = Omit<TestnetView, "links"> & { readonly links: readonly DrawnLink[] };

/**
 * Every cut within a box is drawn. Between boxes that would be too many, so only the connections that the page has seen are. Daemons
 * forget a connection once it has closed, so the page keeps those for as long as they are cut.
 */
export function withCutLinks(before: Network | undefined, view: TestnetView): Network {
  const { nodes } = view;
  const isBlocked = (from: number, to: number): boolean => nodes[from]!.blockedTo.includes(to);
  const isImpaired = (from: number, to: number): boolean => nodes[from]!.impairedTo.includes(to);
  const seen = new Set([...(before?.links ?? []), ...view.links].map(linkName));
  const reported = new Map(view.links.map((link) => [linkName(link), link]));
  const sideOf = new Map(
    sidesOf(view).flatMap(({ name, members }) => members.map(({ index }) => [index, name])),
  );
  const between = (a: number, b: number): DrawnLink[] => {
    if (isBlocked(a, b) !== isBlocked(b, a))
      return [isBlocked(a, b) ? { a, b, kind: "one-way" } : { a: b, b: a, kind: "one-way" }];
    const name = linkName({ a, b });
    if (isBlocked(a, b))
      return seen.has(name) || sideOf.get(a) === sideOf.get(b) ? [{ a, b, kind: "cut" }] : [];
    if (isImpaired(a, b) || isImpaired(b, a)) return [{ a, b, kind: "impaired" }];
    const link = reported.get(name);
    return link === undefined ? [] : [{ a, b, kind: link.inMesh ? "mesh" : "connection" }];
  };
  const links = nodes.flatMap(({ index: a }) =>
    nodes.slice(a + 1).flatMap(({ index: b }) => between(a, b)),
  );
  return { ...view, links };
}

export function linkName({ a, b }: Pick<DrawnLink, "a" | "b">): string {
  return `${Math.min(a, b)}-${Math.max(a, b)}`;
}

/** The indexes of the nodes that have a link of this kind with `index`, in order. A one-way cut counts only for its sender. */
export function neighboursOf(links: readonly DrawnLink[], index: number, kind: LinkKind): number[] {
  return links
    .filter((link) => link.kind === kind)
    .filter(({ a, b }) => a === index || (b === index && kind !== "one-way"))
    .map(({ a, b }) => (a === index ? b : a))
    .toSorted((one, other) => one - other);
}
