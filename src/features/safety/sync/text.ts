/** Words for who lacks what. The results are not escaped. */
import { humanBytes, humanCount, plural } from "../../../cli/format.ts";
import type { Lack } from "../../../durability/amount.ts";

type Named = { readonly kind: string; readonly name: string };

const namesMax = 3;

export const fixLead = "to fix this ";
/** Leads a fix whose commands are for this node, and so may need its `--data-dir`. */
export const onThisMachine = "on this machine, ";

/** Adapts the commands of a fix to this node, unless it begins by naming another machine. */
export function runnableFix(fix: string, runnable: (text: string) => string): string {
  return fix.startsWith("on ") && !fix.startsWith(onThisMachine) ? fix : runnable(fix);
}

/** Such as `public state`, `@pay` or `folder notes`. */
export function dataTitle({ kind, name }: Named): string {
  return kind === "state" || kind === "namespace" ? name : `${kind} ${name}`;
}

/** Such as `3 changes` or `1 file (40 MiB)`; of a share, only the size. */
export function amountText(
  { kind }: Pick<Named, "kind">,
  { items, bytes, isAtLeast, nonFiles = 0 }: Lack,
): string {
  if (kind === "share") return humanBytes(bytes);
  const changes = isAtLeast ? `${humanCount(items)}+ changes` : plural(items, "change");
  if (kind !== "folder" || bytes === 0) return changes;
  // A count that stopped early cannot tell files from other paths.
  if (isAtLeast) return `${changes} (${humanBytes(bytes)})`;
  const files = `${plural(items - nonFiles, "file")} (${humanBytes(bytes)})`;
  return nonFiles === 0 ? files : `${files} and ${plural(nonFiles, "other change")}`;
}

/** As `amountText`, with the examples. */
export function lackText(data: Pick<Named, "kind">, lack: Lack): string {
  const { examples = [], items } = lack;
  const lead = examples.length < items ? ", such as" : ":";
  return `${amountText(data, lack)}${examples.length === 0 ? "" : `${lead} ${examples.join(", ")}`}`;
}

/** Such as `lena, tom and 3 others`. */
export function namesText(names: readonly string[]): string {
  const parts =
    names.length > namesMax
      ? [...names.slice(0, namesMax - 1), `${names.length - namesMax + 1} others`]
      : names;
  return parts.length < 2 ? parts.join("") : `${parts.slice(0, -1).join(", ")} and ${parts.at(-1)}`;
}
