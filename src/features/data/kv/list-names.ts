/** Lists registers without their values. */
import { namesType } from "../../../api/client/request.ts";
import type { CommandContext } from "../../../cli/context.ts";
import type { KvItem } from "./routes.ts";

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
