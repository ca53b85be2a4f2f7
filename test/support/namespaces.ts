import { CoterieError } from "../../src/core/errors.ts";
import { holdNamespaces } from "../../testnet/lab/netns/namespaces.ts";

/** Why this system gives us no network namespaces; undefined if it does. */
export async function namespacesRefusal(): Promise<string | undefined> {
  try {
    await (await holdNamespaces(1, process.env)).stop();
    return undefined;
  } catch (error) {
    if (error instanceof CoterieError && error.code === "REFUSED") return error.message;
    throw error;
  }
}
