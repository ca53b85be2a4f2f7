/** The faults that a testnet leaves for a node's next start. Sent through the API, they would come after its first sync. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { Check } from "typebox/schema";
import { CoterieError } from "../core/errors.ts";
import type { FeatureContext } from "../features/feature.ts";
import { InjectedFaults, injectFaults } from "../features/members/faults.ts";

/** Deletes the file, since later requests replace these faults. */
export async function injectStartFaults(net: FeatureContext["net"], file: string): Promise<void> {
  if (!existsSync(file)) return;
  const faults = parseJson(readFileSync(file, "utf8"));
  if (!Check(InjectedFaults, faults)) {
    throw new CoterieError("BAD_FORMAT", `${file} does not describe faults`, { hint: "delete it" });
  }
  await injectFaults(net, faults);
  rmSync(file);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
