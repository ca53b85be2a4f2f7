/**
 * Any member that has the losing version can resolve a conflict, so the author of a merge or a conflict copy may never have touched the
 * file. Such a version therefore names the members that wrote the two sides.
 */

/** Peer ids. A side has several if it was a merge itself. */
export type Sides = { readonly lost: readonly string[]; readonly won: readonly string[] };

type Authored = {
  readonly author: string;
  readonly editor?: string | undefined;
  readonly isMerge: boolean;
  readonly sides?: Sides | undefined;
};

const authorsPerSideMax = 4;

export const isPeerId = (value: unknown): value is string =>
  typeof value === "string" && /^\w{52}$/.test(value);

/** The members that wrote a version's content; at least one. */
export function editorsOf({ author, editor = author, isMerge, sides }: Authored): string[] {
  if (sides === undefined) return [editor];
  return [...new Set([...sides.lost, ...(isMerge ? sides.won : [])])];
}

export function sidesOf(lost: readonly Authored[], won: readonly Authored[]): Sides {
  const side = (versions: readonly Authored[]): string[] =>
    [...new Set(versions.flatMap(editorsOf))].slice(0, authorsPerSideMax);
  return { lost: side(lost), won: side(won) };
}

export function validSides(value: unknown): Sides | undefined {
  const side = (ids: unknown): string[] =>
    Array.isArray(ids) ? ids.slice(0, authorsPerSideMax).filter(isPeerId) : [];
  const fields: Partial<Record<keyof Sides, unknown>> = Object(value);
  const lost = side(fields.lost);
  return lost.length === 0 ? undefined : { lost, won: side(fields.won) };
}
