/**
 * Confirmations that say what a write did. The daemon records a deletion whether or not it has the key, since the key may be on its way.
 * So a command looks before it writes, which also works with daemons and holders of earlier releases.
 */
import { ifFound } from "../core/if-found.ts";
import type { CommandContext } from "./context.ts";
import { escapeText, plural } from "./format.ts";
import { confirmIrreversible } from "./irreversible.ts";
import { quote } from "./next-steps.ts";

type Client = CommandContext["client"];
export type KeyTarget = { readonly ns: string; readonly key: string };

/** Reads what a confirmation needs, if one will be shown. Returns undefined if that fails, which must not prevent the write. */
export async function readForNote<Found>(
  { out }: CommandContext,
  read: () => Promise<Found>,
): Promise<Found | undefined> {
  return out.tty && !out.json ? read().catch(() => undefined) : undefined;
}

/** Each type has keys of its own. The names are those of its routes. */
const keyTypes = {
  kv: { noun: "key", removal: "kv del" },
  multi: { noun: "multi-value key", removal: "kv del --multi" },
  record: { noun: "record", removal: "record rm" },
  counter: { noun: "counter", removal: "counter del" },
  set: { noun: "set", removal: "set rm" },
  log: { noun: "log", removal: "log del" },
  doc: { noun: "document", removal: "doc del" },
} as const;
type KeyType = keyof typeof keyTypes;

async function exists(client: Client, type: KeyType, { ns, key }: KeyTarget): Promise<boolean> {
  if (type === "doc") {
    // A listing also has the documents that are too large to read.
    const query = { prefix: key, limit: 1 };
    const { items } = await client.request("GET /v1/doc/{ns}", { ns, query });
    return items[0]?.key === key;
  }
  if (type === "set" || type === "log") {
    const { items } = await client.request(`GET /v1/${type}/{ns}/{key}`, {
      ns,
      key,
      query: { limit: 1 },
    });
    return items.length > 0;
  }
  return (await ifFound(client.request(`GET /v1/${type}/{ns}/{key}`, { ns, key }))) !== undefined;
}

/** Runs `send`, which deletes a key, and reports what went and what stays. `suffix` ends the confirmation. */
export async function deleteAndReport(
  call: CommandContext,
  type: KeyType,
  target: KeyTarget,
  send: () => Promise<unknown>,
  {
    suffix = "",
    yes = false,
  }: { readonly suffix?: string; readonly yes?: boolean | undefined } = {},
): Promise<void> {
  const { client, out } = call;
  if (!yes) await confirmIrreversible(call, type, target);
  const existed = await readForNote(call, () => exists(client, type, target));
  const result = await send();
  if (out.json) return out.printJson(result);
  const key = escapeText(target.key);
  if (existed === undefined) return out.noteOnTerminal(`deleted ${key} if it existed${suffix}`);
  if (existed) out.note(`deleted ${key}${suffix}`);
  else out.note(`this node had no such ${keyTypes[type].noun} in namespace ${target.ns}: ${key}`);
  await noteNamesakes(call, type, target);
  if (!existed && (type === "kv" || type === "multi")) await notePrefix(call, type, target);
}

/** Names the other types that have the key, since people may not remember which it was. */
async function noteNamesakes(call: CommandContext, own: KeyType, target: KeyTarget): Promise<void> {
  const others = (Object.keys(keyTypes) as KeyType[]).filter((type) => type !== own);
  const found = await Promise.all(
    others.map((type) => readForNote(call, () => exists(call.client, type, target))),
  );
  for (const type of others.filter((_, at) => found[at])) {
    const { noun, removal } = keyTypes[type];
    call.out.note(`there is a ${noun} of this name, which stays; see "${removal}"`);
  }
}

/** `cfg/` and `cfg/*` are keys like any other, but whoever types them usually means a prefix. */
async function notePrefix(
  call: CommandContext,
  type: "kv" | "multi",
  { ns, key }: KeyTarget,
): Promise<void> {
  if (!/.[/*]$/.test(key)) return;
  const prefix = key.replace(/\*$/, "");
  const page = await readForNote(call, () =>
    call.client.request(`GET /v1/${type}/{ns}`, { ns, query: { prefix, limit: 1 } }),
  );
  if (page === undefined || page.items.length === 0) return;
  const command = call.commandLine(
    `${keyTypes[type].removal} -n ${quote(ns)} --prefix ${quote(prefix)}`,
  );
  call.out.note(`to delete the keys with this prefix, run: ${command}`);
}

const shownPartsMax = 5;

/** Reports the removal of elements or fields. `present` has those that were there before, if that is known. */
export async function noteRemovedParts(
  call: CommandContext,
  type: "set" | "record",
  target: KeyTarget,
  given: readonly string[],
  present: ReadonlySet<string> | undefined,
): Promise<void> {
  const { out } = call;
  const noun = type === "set" ? "element" : "field";
  const key = escapeText(target.key);
  const parts = [...new Set(given)];
  if (present === undefined)
    return out.noteOnTerminal(`removed up to ${plural(parts.length, noun)} from ${key}`);
  const absent = parts.filter((part) => !present.has(part));
  const removed = parts.length - absent.length;
  if (removed > 0) out.note(`removed ${plural(removed, noun)} from ${key}`);
  if (absent.length === 0) return;
  const shown = absent.slice(0, shownPartsMax).join(", ");
  const more = absent.length > shownPartsMax ? ` and ${absent.length - shownPartsMax} more` : "";
  out.note(`this node had no such ${noun} in ${key} (namespace ${target.ns}): ${shown}${more}`);
  if (removed === 0) await noteNamesakes(call, type, target);
}
