/** What a node shows that contradicts the acknowledged writes, and the evidence for it across all nodes. */
import { escapeText, humanCount, plural } from "../../../src/cli/format.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { type Finding, parseSubject } from "./check-history.ts";
import { evidenceText, quoted } from "../evidence/evidence.ts";

export type NodeLosses = { readonly node: number; readonly losses: readonly Finding[] };

/** Equal for the findings of different nodes about the same write. */
function identityOf({ kind, subject, place, expected, what }: Finding): string {
  return JSON.stringify([kind, subject, place, expected ?? what]);
}

/** Returns one finding for each write, however many nodes have it. */
export function distinctFindings(lost: readonly NodeLosses[]): Finding[] {
  const all = lost.flatMap(({ losses }) => losses);
  return [...new Map(all.map((finding) => [identityOf(finding), finding])).values()];
}

/** `lost: counter "visits" in shop`. */
function titleOf({ kind, subject, place }: Finding): string {
  const { type, key, element } = parseSubject(subject);
  const part = element === "" ? "" : `, ${type === "set" ? "element" : "field"} ${quoted(element)}`;
  return `${kind}: ${type} ${quoted(key)}${place === undefined ? "" : ` in ${place}`}${part}`;
}

/** A line with the counts, and then the first few findings, escaped. `checked` also has the nodes without findings. */
export function lossText(lost: readonly NodeLosses[], checked: readonly number[]): string {
  const all = lost.flatMap(({ node, losses }) => losses.map((finding) => ({ node, finding })));
  const groups = [...Map.groupBy(all, ({ finding }) => identityOf(finding)).values()];
  const counts = Array.from(
    Map.groupBy(groups, ([first]) => first!.finding.kind),
    ([kind, some]) => plural(some.length, `${kind} ${kind === "lost" ? "write" : "value"}`),
  );
  // The types take turns, so that many losses of one type do not hide another.
  const byType = Map.groupBy(groups, ([first]) => parseSubject(first!.finding.subject).type);
  const shown = [...byType.values()]
    .flatMap((some) => some.map((group, turn) => ({ group, turn })))
    .toSorted((a, b) => a.turn - b.turn)
    .slice(0, testnetLimits.evidenceKeysMax);
  const lines = shown.map(({ group }) => {
    const { finding } = group[0]!;
    const { expected, what, note } = finding;
    if (expected === undefined) return escapeText(`${titleOf(finding)}: ${what}`);
    const held = checked.map((node) => {
      const value = group.find((each) => each.node === node)?.finding.held;
      return { node, value: value ?? "what was expected" };
    });
    const text = evidenceText({ subject: titleOf(finding), expected, held });
    return note === undefined ? text : `${text} (${escapeText(note)})`;
  });
  if (groups.length > shown.length)
    lines.push(`and ${humanCount(groups.length - shown.length)} more`);
  return `${counts.join(", ")}:\n  ${lines.join(";\n  ")}`;
}
