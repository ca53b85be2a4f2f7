/** Lists registers without their values. */
import type { CommandContext } from "../../cli/context.ts";
import type { KvItem } from "./routes.ts";

/** A media type rather than a parameter, so that a daemon or a holder of 0.8.0 answers too, with whole items. */
export const namesType = "application/vnd.coterie.names+json";

export function requestNames(
  client: CommandContext["client"],
  ns: string,
  query: { readonly limit: number; readonly prefix?: string; readonly after?: string },
): Promise<{
  readonly items: readonly Pick<KvItem, "key" | "stamp">[];
  readonly next: string | null;
}> {
  const input = { ns, query, accept: namesType };
  return client.request("GET /v1/kv/{ns}", input);
}
