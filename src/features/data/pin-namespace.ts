/** A client that holds content pins its namespace, so that it never writes that content into a later one of the same name. */
import type { Client } from "../../client/client.ts";

export type PinnedNamespace = {
  /** The name to use in requests. */
  readonly ns: string;
  /** Missing for a public namespace and a read-only old copy. */
  readonly id?: string;
  /** The ids of removed namespaces of the same name. */
  readonly removed: readonly string[];
};

export async function pinNamespace(
  client: Pick<Client, "request">,
  target: { readonly ns: string; readonly signal?: AbortSignal },
): Promise<PinnedNamespace> {
  const { ns, signal } = target;
  if (!ns.startsWith("@") || ns.includes(".old-")) return { ns, removed: [] };
  const { id, removed } = await client.request("GET /v1/binding/{ns}", {
    ns,
    ...(signal && { signal }),
  });
  return { ns: `${ns.split(".")[0]}.${id}`, id, removed };
}
