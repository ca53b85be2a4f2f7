/** Words for the copies in a verdict. The results are not escaped. */
import { humanBytes, plural } from "../../../cli/format.ts";
import { sumOf } from "../../../durability/amount.ts";
import { amountText, dataTitle, namesText } from "../../safety/sync/text.ts";
import type { CopiesSummary, DataPart, MemberStanding } from "./schema.ts";

const partsMax = 3;

/** Such as `1 file (40 MiB) of folder notes, 2 changes of public state`. */
export function partsText(parts: readonly DataPart[]): string {
  const texts = parts.slice(0, partsMax).map((part) => {
    const { items, reason } = part.amount;
    const amount = items === 0 ? "any unnoticed changes" : amountText(part, part.amount);
    return `${amount} of ${dataTitle(part)}${reason === undefined ? "" : ` (${reason})`}`;
  });
  const rest = parts.length - partsMax;
  return [...texts, ...(rest > 0 ? [`and ${rest} more`] : [])].join(", ");
}

/** Such as `1 file (40 MiB), 2 changes`. */
function totalText(parts: readonly DataPart[]): string {
  const byUnit = Map.groupBy(
    parts.filter(({ amount }) => amount.items > 0),
    ({ kind, amount }) => (kind === "share" || (kind === "folder" && amount.bytes > 0) ? kind : ""),
  );
  return Array.from(byUnit, ([kind, some]) => {
    const sum = sumOf(some.map(({ amount }) => amount));
    if (kind !== "share") return amountText({ kind }, sum);
    return `${plural(some.length, "share")} (${humanBytes(sum.bytes)})`;
  }).join(", ");
}

const stateTexts = {
  inSync: "in sync",
  complete: "lacks nothing",
  behind: "behind",
  unconfirmed: "unconfirmed",
} as const;

export function standingText({ gets, state, lacks }: MemberStanding): string {
  if (gets === "directory") return "directory only";
  if (gets === "sealed" && state === "complete") return "has its sealed copies";
  const total = state === "behind" ? totalText(lacks) : "";
  return total === "" ? stateTexts[state] : `lacks ${total}`;
}

/** What this node has alone, or has yet to get. Nothing for the only member of a network. */
export function ownCopyLines(copies: CopiesSummary | undefined): string[] {
  if (copies === undefined || copies.members.length === 0) return [];
  return Object.entries({
    "Only on this machine": copies.onlyHere,
    "Still to fetch": copies.incoming,
  }).flatMap(([title, parts]) => (parts.length === 0 ? [] : `${title}: ${partsText(parts)}`));
}

/** As `ownCopyLines`, and what members lack. Those that lack the same share a line. */
export function copyLines(copies: CopiesSummary | undefined): string[] {
  const behind = copies?.members.filter(({ state }) => state === "behind") ?? [];
  const ofMembers = Array.from(
    Map.groupBy(behind, ({ lacks }) => partsText(lacks)),
    ([text, some]) =>
      `${namesText(some.map(({ name }) => name))} ${some.length === 1 ? "lacks" : "lack"} ${text}`,
  );
  return [...ownCopyLines(copies), ...ofMembers];
}
