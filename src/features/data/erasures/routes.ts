import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { peerIdOf } from "../../../core/ids.ts";
import { ifFound } from "../../../core/if-found.ts";
import { erasedBytes } from "../../../history/erasure-rows.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import type { Documents } from "../documents/documents.ts";
import {
  openHistory,
  openNamespace,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import {
  erasedKeys,
  type KeyErasure,
  keyRefIn,
  type TypePlace,
  untilSwept,
} from "./erased-keys.ts";
import { chooseErasures, listErasures, restoreKey, restorers } from "./restore.ts";
import {
  ErasurePage,
  ErasureQuery,
  type ErasureView,
  RestoredPage,
  RestoreQuery,
  RoomQuery,
  UndoProgress,
  UndoRoom,
} from "../erasure-schema.ts";

const keysPerPage = 100;
/** A page ends with the key whose erasures reach this size. */
const pageBytes = 1024 * 1024;
const erasuresPerKeyMax = 1_000;
/** The work depends on the size of one erasure, which has no limit. A client that gives up ends it. */
const waitMs = (): number => 86_400_000;

export function erasureRoutes(context: ResolverContext, allDocuments: Documents) {
  /** The undos that are running. */
  const running = new Set<UndoProgress["items"][number] & { readonly place: TypePlace }>();
  return [
    defineRoute("GET /v1/erasures/{ns}", {
      summary:
        "List what deletions, imports and overwrites have erased from keys other than registers",
      query: ErasureQuery,
      response: { as: "json", schema: ErasurePage },
      waitMs,
      handle: async ({ params, query, signal }) => {
        const place = { ...openHistory(context, params, "read"), type: query.type };
        const reading = { place, documents: allDocuments.of(place), includesUndone: true, signal };
        const breathe = createYielder(place.clock);
        const { keys, next } = await pageOfKeys(place, query, signal);
        const items: ErasureView[] = [];
        for (const key of keys) {
          if (items.length >= erasuresPerKeyMax)
            return jsonReply({ items, next: items.at(-1)!.key });
          for (const erasure of (await listErasures(place, key, signal)).take(erasuresPerKeyMax)) {
            // A part of the erasure can expire while it is read.
            const found = await ifFound(
              restorers[place.type].describe({ ...reading, key, erasures: [erasure] }),
            );
            if (found) items.push(viewOf(key, erasure, found.content));
            await breathe();
            signal.throwIfAborted();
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
      waitMs,
      handle: async ({ params, query, signal }) => {
        checkChoice(query);
        const { dryRun = false, type } = query;
        const place = { ...openHistory(context, params, dryRun ? "read" : "restore"), type };
        const { chosen, next } = await choosePage(place, query, signal);
        if (query.key !== undefined && chosen.length === 0) throw nothingErased();
        const documents = allDocuments.of(place);
        const restore = async ({ key, erasures }: ChosenKey) => {
          const progress = { place, key, done: 0, count: 0 };
          running.add(progress);
          return restoreKey({ place, documents, key, erasures, signal }, query, (done, count) =>
            Object.assign(progress, { done, count }),
          ).finally(() => running.delete(progress));
        };
        const items = await Promise.all(chosen.map(restore));
        const { action, left } = items[0] ?? {};
        if (query.key !== undefined && action === "none" && left !== undefined) {
          throw new CoterieError("CONFLICT", `nothing was restored: ${left}`, {
            hint: "to restore this node's version anyway, add --replace; what that replaces stays in the history",
          });
        }
        return jsonReply({ items, next });
      },
    }),
    defineRoute("GET /v1/erasures/{ns}/progress", {
      summary: "Tell how far the running undos of logs and sets have got",
      response: { as: "json", schema: UndoProgress },
      handle: ({ params }) => {
        const { state, namespace } = openNamespace(context, params);
        const here = [...running].filter(
          ({ place }) => place.state === state && place.namespace === namespace,
        );
        return jsonReply({ items: here.map(({ key, done, count }) => ({ key, done, count })) });
      },
    }),
    defineRoute("GET /v1/erasures/{ns}/room", {
      summary:
        "Tell whether the disk is too full for the history to keep a key that is deleted now",
      query: RoomQuery,
      response: { as: "json", schema: UndoRoom },
      handle: async ({ params, query }) => {
        const open = openNamespace(context, params, "write");
        const { history } = open.state;
        if (!history.isOn || history.canKeep(Infinity)) return jsonReply({ isTooFull: false });
        if (query.type === undefined) return jsonReply({ isTooFull: !history.canKeep(0) });
        const breathe = createYielder(open.clock);
        let bytes = 0;
        for (const row of open.state.live(
          keyRefIn({ ...open, type: query.type }, keyParam(query)),
        )) {
          bytes += erasedBytes([row]);
          if (!row.isDeletion && !history.canKeep(bytes)) return jsonReply({ isTooFull: true });
          await breathe();
        }
        return jsonReply({ isTooFull: false });
      },
    }),
  ];
}

function viewOf(key: string, { stamp, author, hold }: KeyErasure, content: string): ErasureView {
  return {
    key,
    stamp: timestampText(stamp),
    erasedAt: timestampMs(stamp),
    author: author ? peerIdOf(author) : null,
    unseen: hold !== undefined,
    content,
  };
}

async function pageOfKeys(
  place: TypePlace,
  { key, prefix = "", after }: ErasureQuery,
  signal: AbortSignal,
): Promise<{ keys: string[]; next: string | null }> {
  const keys =
    key === undefined
      ? erasedKeys(place, prefix, after)
          .take(place.type === "doc" || place.type === "log" ? 1 : keysPerPage)
          .toArray()
      : [keyParam({ key })];
  for (const each of keys) await untilSwept(place, each, signal);
  return { keys, next: key === undefined ? (keys.at(-1) ?? null) : null };
}

type ChosenKey = { readonly key: string; readonly erasures: KeyErasure[] };

async function choosePage(
  place: TypePlace,
  query: RestoreQuery,
  signal: AbortSignal,
): Promise<{ chosen: ChosenKey[]; next: string | null }> {
  const { keys, next } = await pageOfKeys(place, query, signal);
  const breathe = createYielder(place.clock);
  const chosen: ChosenKey[] = [];
  let bytes = 0;
  for (const key of keys) {
    if (bytes >= pageBytes) return { chosen, next: chosen.at(-1)!.key };
    const erasures = await chooseErasures(place, key, query, signal);
    if (erasures.length > 0) chosen.push({ key, erasures });
    // The keys of a page are restored together, so that their writes share batches.
    for (const erasure of keys.length > 1 ? erasures : [])
      bytes += erasedBytes([...erasure.entries()]);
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
