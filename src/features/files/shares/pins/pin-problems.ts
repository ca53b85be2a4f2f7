/** Says which pins lack the version that their user would expect. Other members get no names. */
import { withAge } from "../../../../core/backoff.ts";
import { type Problem, warning } from "../../../framework/problem.ts";
import { shareCommand } from "../copies/copy-problems.ts";
import { quotaAdvice } from "../limits.ts";
import type { PinView } from "../schemas.ts";
import type { StalledPin } from "./pin-fetcher.ts";
import type { PinFile } from "./pin-file.ts";

export function* pinFileProblems(fault: PinFile["fault"]): Generator<Problem, void> {
  if (fault === undefined) return;
  yield warning("SHARE_PIN_STALLED", `no pin follows updates: ${fault.message}`, fault.hint ?? "");
}

/** A version that is also pinned by its CID, or beside the current one, is kept on purpose. */
export function* outdatedPinProblems(pins: readonly PinView[]): Generator<Problem, void> {
  const byName = Map.groupBy(pins, ({ name }) => name);
  const byCid = new Set(byName.get(null)?.map(({ root }) => root));
  for (const [name, versions] of byName) {
    const { root } = versions.at(-1)!;
    const isOutdated = versions.every(({ state, follows }) => state === "outdated" && !follows);
    if (name === null || !isOutdated || byCid.has(root)) continue;
    yield warning(
      "SHARE_PIN_OUTDATED",
      `the pin of ${name} is outdated: the share has a newer version`,
      `replace it and follow updates with: ${shareCommand("pin --follow", name)}; or keep this version with: ${shareCommand("pin", root)}; or remove it with: ${shareCommand("unpin", name)}`,
    );
  }
}

export function stalledPinProblem({ pin, error, ageMs }: StalledPin): Problem {
  const what = pin.follows ? (pin.name ?? pin.root) : pin.root;
  const fetch = shareCommand(pin.follows ? "pin --follow" : "pin", what);
  const remedy =
    error?.code === "FILES_QUOTA" ? quotaAdvice : `while a holder is online, run: ${fetch}`;
  const lacked = pin.isHere ? "the latest version" : "its content";
  return warning(
    "SHARE_PIN_STALLED",
    `the pin of ${pin.name ?? pin.root} lacks ${lacked}: ${withAge(error?.message ?? "the connection is metered", ageMs)}`,
    `${remedy}; or remove it with: ${shareCommand("unpin", what)}`,
  );
}
