/** `kv del --prefix`. It deletes the very values that it asked about, and none that were written meanwhile. */
import { sendWrite, type WriteInput } from "../../../api/client/write-options.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount, plural } from "../../../cli/format.ts";
import { changedMeanwhile, confirm } from "../../../cli/input.ts";
import { confirmIrreversible } from "../../../cli/irreversible.ts";
import { listPages } from "../../../cli/listing.ts";
import { quote } from "../../../cli/next-steps.ts";
import type { NamespaceOptions } from "../../../cli/options.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { MultiItem } from "./multi-values.ts";
import type { KvItem } from "./routes.ts";
import { type WriteFlags, writeOptionsOf } from "./write-flags.ts";
import { requestNames } from "./list-names.ts";

export type DeleteOptions = NamespaceOptions &
  WriteFlags & { readonly multi?: boolean; readonly yes?: boolean; readonly all?: boolean };

const shownKeys = 5;
const keysPerRequest = 512;

export async function deletePrefix(
  call: CommandContext,
  prefix: string,
  options: DeleteOptions,
): Promise<void> {
  const { out } = call;
  const { namespace: ns, multi = false, yes = false } = options;
  if (prefix === "" && yes && !options.all) {
    throw new CoterieError("USAGE", "the prefix is empty, as from an unset variable", {
      hint: "to delete every key, give --all instead of --prefix",
    });
  }
  const versions = await listVersions(call, prefix, options);
  const keys = [...versions.keys()];
  if (keys.length > 0 && !yes) {
    await confirmIrreversible(call, "kv", { ns, key: keys[0]! });
    const listing = `coterie kv ls -n ${quote(ns)} --prefix ${quote(prefix)}${multi ? " --multi" : ""}`;
    await askToDelete(call, keys, listing);
    for (const [key, version] of await listVersions(call, prefix, options)) {
      if (versions.has(key) && versions.get(key) !== version)
        throw changedMeanwhile(`the key ${JSON.stringify(key)}`);
    }
  }
  // Keys that were written together are stored together, so they are several times cheaper to delete in that order.
  const byStamp = [...versions].toSorted(([, a], [, b]) => Number(a > b) - Number(a < b));
  await deleteKeys(
    call,
    byStamp.map(([key]) => key),
    options,
  );
  if (out.json) await out.printJson({ deleted: keys.length });
  else out.note(`deleted ${plural(keys.length, "key")}`);
}

/** Resolves with the keys, each with a text that changes whenever it is written. */
async function listVersions(
  { client }: CommandContext,
  prefix: string,
  { namespace: ns, multi }: DeleteOptions,
): Promise<Map<string, string>> {
  const versions = new Map<string, string>();
  const pages = listPages<Pick<KvItem, "key" | "stamp"> | MultiItem>({ prefix }, (query) =>
    multi ? client.request("GET /v1/multi/{ns}", { ns, query }) : requestNames(client, ns, query),
  );
  for await (const { items } of pages) {
    for (const item of items) {
      const values = "values" in item ? item.values : [item];
      versions.set(item.key, values.map(({ stamp }) => stamp).join());
    }
  }
  return versions;
}

/** If copies time out, the remaining keys are still deleted, as the error says that they are. */
async function deleteKeys(
  call: CommandContext,
  keys: readonly string[],
  options: DeleteOptions,
): Promise<void> {
  const { client, io } = call;
  const { namespace: ns, multi, copies } = options;
  const send = (at: number, input: WriteInput): Promise<unknown> => {
    if (multi)
      return client.request("DELETE /v1/multi/{ns}/{key}", { ...input, ns, key: keys[at]! });
    const ops = keys.slice(at, at + keysPerRequest).map((key) => ({ key, delete: true as const }));
    return client.request("POST /v1/kv/{ns}", { ...input, ns, json: { ops } });
  };
  const progress = new ProgressLine(io.stderr);
  let timeout: CoterieError | undefined;
  try {
    for (let at = 0; at < keys.length; at += multi ? 1 : keysPerRequest) {
      progress.show(() => `deleted ${humanCount(at)} of ${plural(keys.length, "key")}`);
      if (copies === undefined || timeout !== undefined) await send(at, {});
      else
        timeout = await timeoutOf(
          sendWrite(writeOptionsOf(call, options), (input) => send(at, input)),
        );
    }
  } finally {
    progress.clear();
  }
  if (timeout !== undefined) throw timeout;
}

async function timeoutOf(write: Promise<unknown>): Promise<CoterieError | undefined> {
  const error = await write.then(() => undefined, toCoterieError);
  if (error !== undefined && error.code !== "TIMEOUT") throw error;
  return error;
}

/** `listing` is what the user can run to see them. */
export async function askToDelete(
  { io, out }: CommandContext,
  keys: readonly string[],
  listing: string,
): Promise<void> {
  const count = plural(keys.length, "key");
  if (io.stdin.isTTY !== true) {
    throw new CoterieError("USAGE", `this would delete ${count} on every member`, {
      hint: `add --yes to delete them, or list them with: ${listing}`,
    });
  }
  for (const key of keys.slice(0, shownKeys)) out.note(`  ${escapeText(key)}`);
  if (keys.length > shownKeys) out.note(`  and ${humanCount(keys.length - shownKeys)} more`);
  await confirm(io, `Delete ${count} on every member?`);
}
