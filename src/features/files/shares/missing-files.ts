/** Decides whether a `share get` may go on without some entries, and names them. */
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { GetResult, OutsideLinks } from "./schemas.ts";

export type MissingEntry = {
  /** Relative. The path of a directory stands for any of its entries. */
  readonly path: string;
} & (
  | { readonly unavailable: CoterieError }
  | {
      /** Why the target's disk cannot hold it. */ readonly reason: string;
      readonly isLink: boolean;
    }
);

type Consent = {
  readonly partial: boolean;
  readonly links: OutsideLinks;
  readonly replace: boolean;
};

const namesMax = 5;

/** Throws unless the user has agreed to a copy without these entries. */
export function acceptMissing(
  entries: readonly MissingEntry[],
  { partial, links, replace }: Consent,
): Pick<GetResult, "missing" | "unwritable"> {
  const unwritable = entries.filter((entry) => "reason" in entry);
  const areLinks = entries.every((entry) => "isLink" in entry && entry.isLink);
  if (partial || (areLinks && links === "skip" && !replace)) {
    const reasons = unwritable.map(({ path, reason }) => ({ path, reason }));
    const missing = entries.map(({ path }) => path);
    return { missing, ...(reasons.length > 0 && { unwritable: reasons }) };
  }
  const lost = entries.filter((entry) => "unavailable" in entry);
  const cause = lost[0]?.unavailable;
  const problems = Array.from(
    Map.groupBy(unwritable, ({ reason }) => reason),
    ([reason, alike]) => `cannot write ${namesOf(alike)}: ${reason}`,
  );
  if (cause) problems.unshift(`cannot get ${namesOf(lost)}: ${cause.message}`);
  const flag = replace ? "--partial and another path, instead of --replace" : "--partial";
  const otherDisk = unwritable.length > 0 ? "choose another disk with -o, or " : "";
  const hint = `${otherDisk}write the other files, and list all that are missing, with ${flag}`;
  throw new CoterieError(cause?.code ?? "BAD_FILE", problems.join("; "), { cause, hint });
}

function namesOf(entries: readonly MissingEntry[]): string {
  const names = entries.slice(0, namesMax).map(({ path }) => quotePath(path));
  const rest = entries.length - namesMax;
  return names.join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}
