/**
 * Two authors edit a table that is written as JSON, CSV or TOML, and a program reads what `doc edit` makes of their files.
 *
 * 1. The result parses, the rows of a CSV have the same columns, and each value is one that an author has.
 * 2. Each value is in its own cell, so two new values of a cell need a refusal. A merge of text can know that only if values tell their
 *    rows apart, and if no author adds a column while the other adds or deletes rows.
 * 3. Equal edits, and changes of values in different rows, are not refused.
 */
import { isDeepStrictEqual } from "node:util";
import { parse as parseToml } from "smol-toml";
import type { Prng } from "../engine/prng.ts";
import { exchangeFiles } from "./roads.ts";
import { range } from "./story.ts";

type Cell = string | number | boolean;
/** Cells by row and column. */
type Table = Record<string, Record<string, Cell>>;
type Syntax = { write(table: Table): string; read(text: string): Table };

const cells: readonly Cell[] = [0, 5, 7, 950, 8080, 8081, 4.5, true, false, "tea", "5 mg", "张三"];

const syntaxes = {
  json: {
    write: (table) => `${JSON.stringify(table, undefined, 2)}\n`,
    read: (text) => JSON.parse(text) as Table,
  },
  toml: {
    write: (table) =>
      Object.entries(table)
        .flatMap(([name, row]) => [
          `[${name}]\n`,
          ...Object.entries(row).map(([key, cell]) => `${key} = ${JSON.stringify(cell)}\n`),
        ])
        .join(""),
    read: (text) => parseToml(text) as Table,
  },
  csv: {
    write: (table) =>
      [
        ["name", ...Object.keys(Object.values(table)[0]!)],
        ...Object.entries(table).map(([name, row]) => [name, ...Object.values(row)]),
      ]
        .map((row) => `${row.join(",")}\n`)
        .join(""),
    read(text) {
      const [head, ...rows] = text
        .trimEnd()
        .split("\n")
        .map((line) => line.split(","));
      if (rows.some(({ length }) => length !== head!.length)) throw new Error("columns differ");
      const cellsOf = (row: string[]) => row.map((cell, at) => [head![at], cell]).slice(1);
      return Object.fromEntries(rows.map((row) => [row[0], Object.fromEntries(cellsOf(row))]));
    },
  },
} satisfies Record<string, Syntax>;

/** Returns what happened, and the violations. */
export function simulateDataFile(
  prng: Prng,
  print?: (line: string) => void,
): { result: string; violations: string[] } {
  const format = prng.pick(["json", "csv", "toml"] as const);
  const { write, read }: Syntax = syntaxes[format];
  const isApart = prng.chance(0.5);
  const areDistinct = prng.chance(0.5);
  let serial = 100;
  const draw = (): Cell => (areDistinct ? prng.pick([++serial, `n${serial}`]) : prng.pick(cells));
  const base: Table = Object.fromEntries(
    ["rent", "water", "garden", "phone"].map((name) => [name, drawRow(draw, ["price", "day"])]),
  );
  const ann = edited(prng, draw, base, "ann");
  const bob = prng.chance(0.15) ? ann : edited(prng, draw, base, "bob");
  const [before, ...files] = [base, ann, bob].map(write) as [string, string, string];
  const road = `${format} ${isApart ? "apart" : "in turn"}`;
  print?.(`${road}: ${JSON.stringify([before, ...files])}`);
  const merged = exchangeFiles(before, files, { format, isApart });
  const versions = [before, ...files].map((text) => cellsIn(read(text)));
  const crosses = (one: Table, other: Table): boolean =>
    Object.keys(Object.values(one)[0]!).length > 2 &&
    !isDeepStrictEqual(Object.keys(other), Object.keys(base));
  const hasPlaces = areDistinct && !crosses(ann, bob) && !crosses(bob, ann);
  const fault =
    merged === undefined
      ? needlessRefusal(versions)
      : misreading(versions, () => read(merged), hasPlaces);
  return {
    result: `${road}: ${merged === undefined ? "refused" : "merged"}`,
    violations:
      fault === undefined ? [] : [`misread: ${road}: ${fault}: ${JSON.stringify(merged)}`],
  };
}

function drawRow(draw: () => Cell, columns: readonly string[]): Table[string] {
  return Object.fromEntries(columns.map((column) => [column, draw()]));
}

function edited(prng: Prng, draw: () => Cell, base: Table, author: string): Table {
  const rows = Object.entries(structuredClone(base));
  for (const step of range(0, 1 + prng.below(2))) {
    const [at, kind] = [prng.below(rows.length), prng.below(10)];
    const row = rows[at]![1];
    const columns = Object.keys(row);
    if (kind === 0) rows.splice(at, 1);
    else if (kind === 1) for (const [, each] of rows) each[`${author}${step}`] = draw();
    else if (kind < 4)
      rows.splice(prng.pick([at, rows.length]), 0, [`${author}${step}`, drawRow(draw, columns)]);
    else row[prng.pick(columns)] = draw();
  }
  return Object.fromEntries(rows);
}

/** By `row column`. */
type Cells = Map<string, Cell>;

function cellsIn(table: Table): Cells {
  return new Map(
    Object.entries(table).flatMap(([name, row]) =>
      Object.entries(typeof row === "object" ? row : { "": row }).map(
        ([column, cell]) => [`${name} ${column}`, cell] as const,
      ),
    ),
  );
}

function misreading(
  [base, ann, bob]: Cells[],
  read: () => Table,
  hasPlaces: boolean,
): string | undefined {
  let found: Cells;
  try {
    found = cellsIn(read());
  } catch (error) {
    return `it does not parse (${String(error).split("\n")[0]})`;
  }
  const [unwritten] = new Set(found.values()).difference(
    new Set([...ann!.values(), ...bob!.values()]),
  );
  if (unwritten !== undefined) return `nobody wrote ${JSON.stringify(unwritten)}`;
  if (!hasPlaces) return undefined;
  for (const place of new Set([base!, ann!, bob!, found].flatMap((each) => [...each.keys()]))) {
    const written = new Set([ann!.get(place), bob!.get(place)]);
    if (written.size > 1) written.delete(base!.get(place));
    if (written.size > 1) return `${place} has rival values`;
    if (!written.has(found.get(place))) return `${place} is ${found.get(place)}`;
  }
  return undefined;
}

function needlessRefusal([base, ann, bob]: Cells[]): string | undefined {
  if (isDeepStrictEqual(ann, bob)) return "equal edits are refused";
  const places = [...base!.keys()];
  if ([ann!, bob!].some((each) => !isDeepStrictEqual([...each.keys()], places))) return undefined;
  const [hers, his] = [ann!, bob!].map((each) => {
    const changed = places.filter((place) => each.get(place) !== base!.get(place));
    return new Set(changed.map((place) => place.split(" ")[0]));
  });
  return hers!.isDisjointFrom(his!) ? "changes of different rows are refused" : undefined;
}
