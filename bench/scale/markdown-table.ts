export type Cell = string | number | null;

export function markdownTable(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const line = (cells: readonly Cell[]): string => `| ${cells.map(cellText).join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}

/** Numbers below 100 get one decimal. */
export function cellText(cell: Cell): string {
  if (cell === null || (typeof cell === "number" && !Number.isFinite(cell))) return "-";
  if (typeof cell === "string") return cell;
  const digits = Math.abs(cell) >= 100 ? 0 : 1;
  return Number(cell.toFixed(digits)).toLocaleString("en");
}
