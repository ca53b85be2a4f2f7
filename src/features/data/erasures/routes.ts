import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { peerIdOf } from "../../../core/ids.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import type { Documents } from "../documents/documents.ts";
import type { WriteItems } from "../export/write-items.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { openHistory, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { describeItems, erasedItems } from "./erased-items.ts";
import {
  bytesOf,
  eachErasure,
  erasedKeys,
  type KeyErasure,
  type TypePlace,
} from "./erased-keys.ts";
import { chooseErasures, restoreKey } from "./restore.ts";
import {
  ErasurePage,
  ErasureQuery,
  type ErasureView,
  RestoredPage,
  RestoreQuery,
} from "../erasure-schema.ts";

const keysPerPage = 100;
/** A page ends with the key whose erasures reach this size. */
const pageBytes = 1024 * 1024;
const erasuresPerKeyMax = 1_000;

export function erasureRoutes(
  context: ResolverContext & Pick<FeatureContext, "identity">,
  allDocuments: Documents,
  writeItems: WriteItems,
) {
  return [
    defineRoute("GET /v1/erasures/{ns}", {
      summary:
        "List what deletions, imports and overwrites have erased from keys other than registers",
      query: ErasureQuery,
      response: { as: "json", schema: ErasurePage },
      handle: async ({ params, query, signal }) => {
        const place = { ...openHistory(context, params, "read"), type: query.type };
        const [documents, breathe] = [allDocuments.of(place), createYielder(place.clock)];
        const { keys, next } = pageOfKeys(place, query);
        const items: ErasureView[] = [];
        let bytes = 0;
        for (const key of keys) {
          if (bytes >= pageBytes) return jsonReply({ items, next: items.at(-1)!.key });
          let left = erasuresPerKeyMax;
          for await (const erasure of eachErasure(place, key)) {
            bytes += bytesOf(erasure);
            const { stamp, author, hold } = erasure;
            items.push({
              key,
              stamp: timestampText(stamp),
              erasedAt: timestampMs(stamp),
              author: author ? peerIdOf(author) : null,
              unseen: hold !== undefined,
              content: describeItems(await erasedItems(documents, place, key, erasure)),
            });
            await breathe();
            signal.throwIfAborted();
            if (--left === 0) break;
          }
        }
        if (query.key !== undefined && items.length === 0) throw nothingErased();
        return jsonReply({ items, next });
      },
    }),
    defineRoute("POST /v1/erasures/{ns}/undo", {
      summary: "Bring back what was erased from a key, or from one page of keys",
      query: RestoreQuery,
      response: { as: "json", schema: RestoredPage },
      handle: async ({ params, query, signal }) => {
        checkChoice(query);
        const { dryRun = false, type } = query;
        const place = { ...openHistory(context, params, dryRun ? "read" : "restore"), type };
        const { chosen, next } = await choosePage(place, query);
        if (query.key !== undefined && chosen.length === 0) throw nothingErased();
        const deps = {
          documents: allDocuments.of(place),
          write: (items: Parameters<WriteItems>[1]) => writeItems(params.ns, items, signal),
          self: context.identity.peer,
          place,
          signal,
        };
        const items = await Promise.all(
          chosen.map(({ key, erasures }) => restoreKey(deps, key, erasures, dryRun)),
        );
        return jsonReply({ items, next });
      },
    }),
  ];
}

function pageOfKeys(place: TypePlace, { key, prefix = "", after }: ErasureQuery) {
  if (key !== undefined) return { keys: [keyParam({ key })], next: null };
  const keys = erasedKeys(place, prefix, after)
    .take(place.type === "doc" || place.type === "log" ? 1 : keysPerPage)
    .toArray();
  return { keys, next: keys.at(-1) ?? null };
}

type ChosenKey = { readonly key: string; readonly erasures: KeyErasure[] };

async function choosePage(
  place: TypePlace,
  query: RestoreQuery,
): Promise<{ chosen: ChosenKey[]; next: string | null }> {
  const { keys, next } = pageOfKeys(place, query);
  const breathe = createYielder(place.clock);
  const chosen: ChosenKey[] = [];
  let bytes = 0;
  for (const key of keys) {
    if (bytes >= pageBytes) return { chosen, next: chosen.at(-1)!.key };
    const erasures = await chooseErasures(place, key, query);
    if (erasures.length > 0) chosen.push({ key, erasures });
    for (const erasure of erasures) bytes += bytesOf(erasure);
    await breathe();
  }
  return { chosen, next };
}

function checkChoice({ key, prefix, to, since }: RestoreQuery): void {
  const isForKey =
    key !== undefined && prefix === undefined && (to === undefined || since === undefined);
  if (isForKey || (key === undefined && since !== undefined && to === undefined)) return;
  throw new CoterieError(
    "BAD_REQUEST",
    "give either a key, with at most one of `to` and `since`, or `since` without a key",
  );
}

const nothingErased = (): CoterieError =>
  new CoterieError("NOT_FOUND", "this node's history has nothing that was erased from this key", {
    hint: "try a member that had the value, or read a backup with: coterie export --from-backup FILE",
  });
