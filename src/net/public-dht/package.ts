/** Where the optional `hyperdht` package is. `packaging/hyperdht` pins it and its dependencies. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { canRunHyperDht } from "../../host/platform/native-code.ts";
import { DhtError } from "./causes.ts";

export const hyperDhtVersion = "6.37.0";

/** Each version has its own folder, so that a rollback finds the one that it was tested with. */
export function installationIn(folder: string): string {
  return join(folder, hyperDhtVersion);
}

export function packageIn(folder: string): string {
  return join(installationIn(folder), "node_modules", "hyperdht");
}

export function packageProblem(folder: string): DhtError | undefined {
  if (!canRunHyperDht()) return new DhtError("unsupported");
  return existsSync(packageIn(folder)) ? undefined : new DhtError("missing");
}
