/** What a farewell would lose, in words. For the daemon, the command line and the page; the results are not escaped. */
import { isNothing } from "../../../durability/amount.ts";
import type { Loss } from "./loss-schema.ts";
import type { DataCopies } from "../sync/schema.ts";
import { dataTitle, lackText } from "../sync/text.ts";

export function lossOf(
  { kind, name }: Pick<Loss, "kind" | "name">,
  risk: Loss["risk"],
  detail: string,
  amount?: Loss["amount"],
): Loss {
  return {
    kind,
    name,
    risk,
    message: `${dataTitle({ kind, name })}: ${detail}`,
    ...(amount && { amount }),
  };
}

export function unchecked(reason: string): Loss {
  return { kind: "node", name: "", risk: "unchecked", message: `not checked: ${reason}` };
}

const risks = ["lastCopy", "majority", "lastWriter", "unconfirmed", "unchecked", "omitted"];

export function worstFirst(losses: readonly Loss[]): Loss[] {
  return losses.toSorted((a, b) => risks.indexOf(a.risk) - risks.indexOf(b.risk));
}

/** Adds the field only if there are any, so that other output stays as released. */
export function withLosses<T extends object>(
  result: T,
  losses: readonly Loss[],
): T & { losses?: Loss[] } {
  return losses.length === 0 ? result : { ...result, losses: [...losses] };
}

/** What would be lost with this node's copies. `lead` follows the name in each message. */
export function lossesOf(copies: readonly DataCopies[], lead = ""): Loss[] {
  return copies.flatMap((data) => {
    const { onlyHere: amount } = data;
    if (isNothing(amount)) return [];
    if (amount.items === 0)
      return lossOf(data, "unchecked", `${lead}not checked: ${amount.reason}`);
    const what = [lackText(data, amount), amount.reason].filter(Boolean).join("; ");
    return lossOf(data, "lastCopy", `${lead}only this machine has ${what}`, amount);
  });
}
