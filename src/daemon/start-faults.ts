/** The faults that a testnet leaves for a node's next start. Sent through the API, they would come after its first sync. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { Check } from "typebox/schema";
import { badFormat } from "../core/codec.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { parseJson } from "../core/value.ts";
import type { FeatureContext } from "../features/framework/feature.ts";
import { InjectedFaults, injectFaults } from "../features/network/members/faults.ts";

/** Deletes the file, since later requests replace these faults. */
export async function injectStartFaults(net: FeatureContext["net"], file: string): Promise<void> {
  if (!existsSync(file)) return;
  await injectFaults(net, readFaults(file));
  rmSync(file);
}

function readFaults(file: string): InjectedFaults {
  try {
    const faults = parseJson(readFileSync(file, "utf8"));
    return Check(InjectedFaults, faults) ? faults : badFormat("does not describe faults");
  } catch (error) {
    const message = `${file}: ${toCoterieError(error).message}`;
    throw new CoterieError("BAD_FORMAT", message, { hint: "delete it", cause: error });
  }
}
