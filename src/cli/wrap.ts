import { displayWidth } from "./table.ts";

/** Breaks a line at spaces. A word or a `coterie` command that is wider than `columns` stays whole, so that it can be copied. */
export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.match(/(?<=: )(?:npx |node \S*)?coterie\b[^;]*;? *|\S+ */g) ?? []) {
    if (line !== "" && displayWidth((line + word).trimEnd()) > columns) {
      lines.push(line.trimEnd());
      line = "";
    }
    line += word;
  }
  return [...lines, line.trimEnd()];
}
