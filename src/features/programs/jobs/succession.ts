import { commandOf } from "../../../cli/next-steps.ts";
import type { Mention, Succession } from "../../framework/succession.ts";
import type { LendingSettings } from "./worker/lending.ts";

/** `lend` replaces only the lists that it is given. */
export function lendingMentions(
  settings: LendingSettings | undefined,
  { peer, replaceIn }: Succession,
): Mention[] {
  const options = (["to", "unsandboxed"] as const).flatMap((option) => {
    const list = settings?.[option] ?? [];
    if (!list.includes(peer)) return [];
    return replaceIn(list).flatMap((word) => [`--${option}`, word]);
  });
  if (options.length === 0) return [];
  return [{ what: "its permission to run jobs here", command: commandOf("lend", ...options) }];
}
