/** Compares who may read a synchronized folder with who may read a private namespace. */
import { realpath } from "node:fs/promises";
import type { Client } from "../client/client.ts";

/** True if the directory is a folder of this node, and all who may read it, future members too, may read the namespace. */
export async function showsNoMore(client: Client, directory: string, ns: string): Promise<boolean> {
  const { folders } = await client.request("GET /v1/folders");
  const paths = await Promise.all(folders.map(({ path }) => realpath(path).catch(() => path)));
  const own = folders[paths.indexOf(directory)];
  if (own === undefined) return false;
  const folder = await client.request("GET /v1/namespaces/{ns}", { ns: `@${own.name}` });
  const secret = await client.request("GET /v1/namespaces/{ns}", { ns });
  return isWithin(folder, secret);
}

type Readers = {
  readonly rules: readonly { readonly who: string; readonly access: string }[];
  readonly holders: readonly { readonly peerId: string; readonly access: string }[];
};

const accessBy = ({ rules }: Readers): Map<string, boolean> =>
  new Map(rules.map(({ who, access }) => [who, access !== "none"]));

const isGroup = (who: string): boolean => who === "all" || who.startsWith("tag:");

/** A member's own rule overrules those of its groups. */
export function isWithin(folder: Readers, secret: Readers): boolean {
  const [inFolder, inSecret] = [accessBy(folder), accessBy(secret)];
  const isHolder = (who: string): boolean =>
    secret.holders.some(({ peerId, access }) => peerId === who && access !== "none");
  const hasNoDeniedReader = inSecret
    .entries()
    .every(([who, mayRead]) => mayRead || isGroup(who) || inFolder.get(who) === false);
  return inFolder.entries().every(([who, mayRead]) => {
    if (!mayRead) return true;
    if (!isGroup(who)) return inSecret.get(who) ?? (inSecret.get("all") === true || isHolder(who));
    return hasNoDeniedReader && (inSecret.get(who) === true || inSecret.get("all") === true);
  });
}
