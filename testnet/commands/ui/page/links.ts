/** The links that the map draws. */
import type { TestnetView } from "../messages.ts";

export type LinkKind = "mesh" | "connection" | "cut";
export type DrawnLink = { readonly a: number; readonly b: number; readonly kind: LinkKind };
export type Network = Omit<TestnetView, "links"> & { readonly links: readonly DrawnLink[] };

/** Daemons forget a connection once it has closed, so the page keeps those that it saw for as long as a partition cuts them. */
export function withCutLinks(before: Network | undefined, view: TestnetView): Network {
  const isCut = (a: number, b: number): boolean => view.nodes[a]?.cutFrom.includes(b) ?? false;
  const reported = view.links.map(({ a, b, inMesh }): DrawnLink => {
    if (isCut(a, b)) return { a, b, kind: "cut" };
    return { a, b, kind: inMesh ? "mesh" : "connection" };
  });
  const names = new Set(reported.map(linkName));
  const closed = (before?.links ?? [])
    .filter((link) => isCut(link.a, link.b) && !names.has(linkName(link)))
    .map((link): DrawnLink => ({ ...link, kind: "cut" }));
  return { ...view, links: [...closed, ...reported] };
}

export function linkName({ a, b }: DrawnLink): string {
  return `${a}-${b}`;
}

/** The indexes of the nodes that have a link of this kind with `index`, in order. */
export function neighboursOf(links: readonly DrawnLink[], index: number, kind: LinkKind): number[] {
  return links
    .filter((link) => link.kind === kind && (link.a === index || link.b === index))
    .map(({ a, b }) => (a === index ? b : a))
    .toSorted((one, other) => one - other);
}
