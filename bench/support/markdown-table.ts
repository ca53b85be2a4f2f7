import { table } from "../../scripts/reference/markdown.ts";

export type Cell = string | number | null;

export function markdownTable(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) => row.map(cellText));
  return table(head, texts);
}

/** Numbers below 100 get one decimal. */
export function cellText(cell: Cell): string {
  if (cell === null || (typeof cell === "number" && !Number.isFinite(cell))) return "-";
  if (typeof cell === "string") return cell;
  const digits = Math.abs(cell) >= 100 ? 0 : 1;
  return Number(cell.toFixed(digits)).toLocaleString("en");
}
