/** Words the evidence for every verdict: what was expected of a key or file, and what each group of nodes has. */
import { escapeText, humanCount, plural } from "../../../src/cli/format.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";

/** `value` is a phrase of any length that follows "node 0 has", such as `"blue"` or `nothing`. */
export type Holding = { readonly node: number; readonly value: string };

export type Evidence = {
  /** Such as `counter "visits" in default`. */
  readonly subject?: string;
  /** Absent if the nodes only have to agree. */
  readonly expected?: string;
  readonly held: readonly Holding[];
};

export const nothing = "nothing";

/** An excerpt begins this many characters before the first difference. */
const contextChars = 20;

export function quoted(text: string): string {
  return JSON.stringify(text);
}

/** One escaped line of bounded length: `counter "visits" in default: expected 5, but nodes 0-2 have 4, node 3 has nothing`. */
export function evidenceText({ subject, expected, held }: Evidence): string {
  const groups = [...Map.groupBy(held, ({ value }) => value)]
    .map(([value, same]) => ({
      value,
      nodes: same.map(({ node }) => node).toSorted((a, b) => a - b),
    }))
    .toSorted((a, b) => b.nodes.length - a.nodes.length || a.nodes[0]! - b.nodes[0]!);
  const shown = groups.slice(0, testnetLimits.evidenceGroupsMax);
  const rest = groups.slice(shown.length).flatMap(({ nodes }) => nodes);
  const values = [expected ?? [], shown.map(({ value }) => value)].flat();
  const holdings = shown.map(({ nodes, value }) => `${whoHas(nodes)} ${excerpt(value, values)}`);
  if (rest.length > 0)
    holdings.push(
      `${whoHas(rest.toSorted((a, b) => a - b))} ${plural(groups.length - shown.length, "other value")}`,
    );
  const isMet = expected === undefined || groups.every(({ value }) => value === expected);
  const wanted = isMet ? "" : `expected ${excerpt(expected, values)}, but `;
  return escapeText(
    `${subject === undefined ? "" : `${subject}: `}${wanted}${holdings.join(", ")}`,
  );
}

function whoHas(nodes: readonly number[]): string {
  return nodes.length === 1 ? `node ${nodes[0]} has` : `nodes ${formatNodeSet(nodes)} have`;
}

/** Cuts a long value to the part where it departs from the most similar of the others. */
function excerpt(value: string, all: readonly string[]): string {
  const { evidenceValueCharsMax: charsMax } = testnetLimits;
  if (value.length <= charsMax) return value;
  const shared = all.map((other) => (other === value ? 0 : sharedLength(value, other)));
  const differsAt = Math.max(...shared);
  const from = differsAt < charsMax - contextChars ? 0 : differsAt - contextChars;
  // A cut can split a surrogate pair.
  const part = value.slice(from, from + charsMax).replaceAll(/\p{Cs}/gu, "");
  const after = from + charsMax < value.length ? "…" : "";
  return `${from > 0 ? "…" : ""}${part}${after} (${humanCount(value.length)} characters)`;
}

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
