/** The words for who wrote the sides of a conflict. The web page uses them too. */
type Named = {
  readonly kind: "copy" | "loser" | "merge";
  readonly losers: readonly string[];
  readonly winners: readonly string[];
};

export function sidesText({ kind, losers, winners }: Named): string {
  const list = (names: readonly string[]): string => [...new Set(names)].join(" and ");
  if (kind === "merge") return `edits by ${list([...losers, ...winners])}`;
  if (winners.length === 0) return `${list(losers)}'s version`;
  return `${list(losers)}'s version ${kind === "copy" ? "lost" : "loses"} to ${list(winners)}'s`;
}
