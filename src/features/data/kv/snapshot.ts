/** `snapshot`: all keys of a namespace, and the cursor with which `watch` reports what changes afterwards. */
import { type Static, Type } from "typebox";
import { eventPageStream } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { limits } from "../../../core/limits.ts";
import { viewValue } from "../../../core/value.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import { liveKeys } from "../../../state/storage/list-keys.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import {
  eventPages,
  isSelected,
  type KeyEvent,
  type KeySelection,
  keyText,
  readKey,
  type WatchContext,
} from "../../../crdt/key-events.ts";
import { typesOfClass } from "../../../crdt/key-types.ts";
import { contentProperties, listRegisters, registerType } from "../../../crdt/register.ts";
import { cursorText, lastChangePerKey } from "../../../crdt/watch.ts";
import { keyProperties, selectionOf, SelectionQuery } from "./key-schema.ts";
import { openNamespace, type ResolverContext } from "../../framework/namespace-resolver.ts";

const SnapshotKey = Type.Object(keyProperties, { title: "SnapshotKey" });
const SnapshotEnd = Type.Object(
  { cursor: Type.String({ description: "for `watch`; comes last" }) },
  { title: "SnapshotEnd" },
);
export const SnapshotEvent = Type.Union([SnapshotKey, SnapshotEnd], { title: "SnapshotEvent" });
export type SnapshotEvent = Static<typeof SnapshotEvent>;

type SnapshotContext = Pick<WatchContext, "state" | "clock" | "shownAs">;

export function snapshotRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/snapshot/{ns}", {
      summary: "Stream all keys of a namespace, of all types, then a cursor with which to watch it",
      query: SelectionQuery,
      response: { as: "events", schema: SnapshotEvent },
      handle: ({ params, query, signal }) => {
        const open = openNamespace(context, params);
        return eventPageStream(
          readSnapshot(open, open.namespace, selectionOf(query), open.until(signal)),
        );
      },
    }),
  ];
}

/** Keys read from the store at a time. */
const pageItems = 256;

/**
 * Yields the keys in order, while others may write, then those that changed meanwhile, also if they were deleted. So nothing is
 * missing when the cursor comes, not even a key that was renamed to one whose turn was over.
 */
export async function* readSnapshot(
  context: SnapshotContext,
  namespace: string,
  selection: KeySelection,
  signal: AbortSignal,
): AsyncGenerator<readonly KeyEvent[], void> {
  const { storeId } = context.state;
  const begun = context.state.revision();
  for (const entryClass of Object.values(mergeClasses)) {
    for (const type of typesOfClass(context.state, namespace, entryClass)) {
      if (selection.types?.has(type) === false) continue;
      const space = { namespace, class: entryClass, type };
      const isRegister = entryClass === mergeClasses.lastWriterWins && type === registerType;
      const read = isRegister ? readRegisters : readKeys;
      yield* read(context, space, selection.prefix, signal);
    }
  }
  const revision = yield* readChanges(context, namespace, selection, begun, signal);
  yield [{ data: JSON.stringify({ cursor: cursorText(storeId, revision) }) }];
}

type KeySpace = Omit<KeyRef, "key">;

/** Faster than `readKeys`, since a batch is read once for all of its keys on a page. */
async function* readRegisters(
  { state, clock, shownAs }: SnapshotContext,
  space: KeySpace,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<readonly KeyEvent[], void> {
  let after: string | undefined;
  do {
    const options = { prefix, after, limit: limits.exportPageItems };
    const page = listRegisters(state, space.namespace, options, viewValue);
    yield* eventPages(page.items, (record) => ({
      data: `{${keyText({ ...space, key: record.key }, `,${contentProperties(record)}`, shownAs)}}`,
    }));
    after = page.next;
    await clock.sleep(0, signal);
  } while (after !== undefined);
}

async function* readKeys(
  context: SnapshotContext,
  space: KeySpace,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<readonly KeyEvent[], void> {
  const { state, clock } = context;
  let keys: string[];
  let after: string | undefined;
  do {
    keys = [];
    for (const key of liveKeys(state.reader(space.namespace, space.type), space, {
      prefix,
      after,
    })) {
      if (keys.push(key) === pageItems) break;
    }
    yield* eventPages(keys, async (key) => {
      const keyRef = { ...space, key };
      const held = await readKey(context, keyRef);
      return held?.content === undefined
        ? undefined
        : { data: `{${keyText(keyRef, held.content, context.shownAs)}}` };
    });
    after = keys.at(-1);
    await clock.sleep(0, signal);
  } while (keys.length === pageItems);
}

/** A reader that is slower than the writers would never catch up; `watch` tells it the rest. */
const catchUpRounds = 3;

/** Yields the keys that changed after a revision until there are no more, and returns the revision that it has reached. */
async function* readChanges(
  context: SnapshotContext,
  namespace: string,
  selection: KeySelection,
  after: bigint,
  signal: AbortSignal,
): AsyncGenerator<readonly KeyEvent[], bigint> {
  const { state, clock } = context;
  const selects = (keyRef: KeyRef): boolean => isSelected(keyRef, selection);
  let revision = after;
  for (let round = 0; round < catchUpRounds; round++) {
    const latest = state.revision();
    while (revision < latest) {
      const page = state.feedPage(revision, { namespace, selects });
      yield* eventPages(lastChangePerKey(page.changes), async ({ keyRef }) => {
        const held = await readKey(context, keyRef);
        return held && { data: `{${keyText(keyRef, held.content, context.shownAs)}}` };
      });
      revision = page.through;
      if (page.isLast) return revision;
      await clock.sleep(0, signal);
    }
  }
  return revision;
}
