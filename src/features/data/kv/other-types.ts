/** Finds what the commands for plain keys leave out. */
import type { Client } from "../../../client/client.ts";

const otherTypes = {
  counter: "counters",
  doc: "documents",
  log: "logs",
  multi: "multi-value registers",
  record: "records",
  set: "sets",
} as const;

/** Returns the plural nouns of the other types that have keys in a namespace. */
export async function otherTypesIn(
  client: Client,
  ns: string,
  selection: { readonly prefix?: string },
): Promise<string[]> {
  const found: string[] = [];
  for (const type of Object.keys(otherTypes) as (keyof typeof otherTypes)[]) {
    const query = { ...selection, limit: 1 };
    const { items } = await client.request(`GET /v1/${type}/{ns}`, { ns, query });
    if (items.length > 0) found.push(otherTypes[type]);
  }
  return found;
}
