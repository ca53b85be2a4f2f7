/** `explain`: why a key has its value. Shows its live entries of every type, those in quarantine, and writes that lost. */
import { type Static, Type } from "typebox";
import { defineRoute } from "../../../api/route.ts";
import { KeyEtag } from "../key-etag.ts";
import { Etag } from "../../../api/precondition.ts";
import { keyParam } from "../../../api/router.ts";
import { jsonReply } from "../../../api/reply.ts";
import { Author, Count, Timestamp, WrittenAt } from "../../../api/schema.ts";
import { plural } from "../../../cli/format.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { authorBytes, peerIdOf } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import { decodeValue } from "../../../core/value.ts";
import {
  mergeClasses,
  decodeEntry,
  type Entry,
  type MergeClass,
  recordType,
} from "../../../state/format/entry.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import { readHorizon } from "../../../state/storage/deletions.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import { checkKey } from "../../../state/writes/local-writes.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { counterType, decodeCounterSums } from "../../../crdt/counter.ts";
import { keyOfEveryType } from "../../../crdt/key-types.ts";
import { itemsOf, logType } from "../../../crdt/log.ts";
import { readKey } from "../../../crdt/key-events.ts";
import { latestFields } from "../../../crdt/record.ts";
import { fieldsOf, isLaterField, type WrittenField } from "../../../state/format/record-fields.ts";
import { listElements, setKey } from "../../../crdt/set.ts";
import { docEntryProblem, docType, piecesOf } from "../../../crdt/text.ts";
import { versionsOf } from "./history/history.ts";
import { lostWrites } from "./history/lost-writes.ts";
import { kvLimits } from "./limits.ts";
import {
  openNamespace,
  type OpenNamespace,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";

const TimestampProperties = {
  stamp: Timestamp,
  writtenAt: WrittenAt,
  counter: Type.Integer({ minimum: 0, description: "of the stamp, within its millisecond" }),
  ageMs: Type.Number(),
};

export const ExplainedEntry = Type.Object(
  {
    author: Author,
    nonce: Type.String({ description: "of the writer, 16 hex digits" }),
    hash: Type.String(),
    ...TimestampProperties,
    bytes: Count,
    deletes: Type.Boolean(),
    says: Type.String({ description: "what it contributes, in words" }),
    epoch: Type.Union([Timestamp, Type.Null()]),
    contextWriters: Type.Union([Count, Type.Null()], {
      description: "number of writers in its causal context",
    }),
    range: Type.Union([Type.Object({ from: Timestamp, to: Timestamp }), Type.Null()], {
      description: "of a checkpoint",
    }),
  },
  { title: "ExplainedEntry" },
);
export type ExplainedEntry = Static<typeof ExplainedEntry>;

export const ExplainedType = Type.Object(
  {
    type: Type.String(),
    class: Type.String(),
    why: Type.String({ description: "why the key has its value, in words" }),
    count: Type.Integer({ minimum: 1, description: "number of live entries" }),
    entries: Type.Array(ExplainedEntry, { description: "the newest, in descending order" }),
    etag: Etag,
  },
  { title: "ExplainedType" },
);
export type ExplainedType = Static<typeof ExplainedType>;

export const QuarantinedEntry = Type.Object(
  {
    type: Type.String(),
    class: Type.String(),
    author: Author,
    from: Type.String({ description: "peer id of the sender" }),
    ...TimestampProperties,
    dueInMs: Type.Number({ description: "until it is accepted, by this node's clock" }),
    bytes: Count,
  },
  { title: "QuarantinedEntry" },
);
export type QuarantinedEntry = Static<typeof QuarantinedEntry>;

export const LostWrite = Type.Object(
  {
    author: Author,
    ...TimestampProperties,
    deletes: Type.Boolean(),
    says: Type.String({ description: "the start of its value, or the size of a binary one" }),
  },
  { title: "LostWrite" },
);
export type LostWrite = Static<typeof LostWrite>;

export const Explanation = Type.Object(
  {
    namespace: Type.String(),
    key: Type.String(),
    types: Type.Array(ExplainedType),
    quarantined: Type.Array(QuarantinedEntry),
    lost: Type.Optional(
      Type.Array(LostWrite, {
        description:
          "writes in this node's history that lost to a concurrent one, the latest first",
      }),
    ),
    elements: Type.Optional(
      Type.Array(Type.String(), {
        description: "the first few of a set with this name; each has entries of its own",
      }),
    ),
  },
  { title: "Explanation" },
);
type Explanation = Static<typeof Explanation>;

const ExplainQuery = Type.Object(
  { element: Type.Optional(Type.String({ description: "of the set with the name of the key" })) },
  { additionalProperties: false },
);

export function explainRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/explain/{ns}/{key}", {
      summary: "Explain the value of a key: its live entries of all types, and those in quarantine",
      query: ExplainQuery,
      response: { as: "json", schema: Explanation },
      handle: async ({ params, query: { element }, signal }) => {
        const [open, name] = [openNamespace(context, params), keyParam(params)];
        const key = element === undefined ? name : setKey(name, element);
        checkKey(key);
        return jsonReply(await explainKey(open, key, signal));
      },
    }),
  ];
}

const classNames = ["", "lastWriterWins", "multiValue", "perWriter", "appendOnly"] as const;

async function explainKey(
  context: OpenNamespace,
  key: string,
  signal: AbortSignal,
): Promise<Explanation> {
  const { state, clock, namespace } = context;
  const types: ExplainedType[] = [];
  for (const keyRef of keyOfEveryType(state, namespace, key)) {
    const explained = await explainType(context, keyRef, signal);
    if (explained !== undefined) types.push(explained);
  }
  const wallMs = clock.wallMs();
  const quarantined = state.quarantinedEntries(namespace, key).map((held) => ({
    type: held.type,
    class: classNames[held.class],
    author: peerIdOf(held.author),
    from: held.from,
    ...timestampFields(held.stamp, wallMs),
    dueInMs: Math.max(0, timestampMs(held.stamp) - limits.futureToleranceMs - wallMs),
    bytes: held.bytes,
  }));
  const page = { prefix: "", after: undefined, limit: kvLimits.explainElementsMax };
  const elements = listElements(state, namespace, key, page).items.map(({ element }) => element);
  const lost = explainLost(context, key, wallMs);
  return {
    namespace: context.shownAs,
    key,
    types,
    quarantined,
    ...(lost.length > 0 && { lost }),
    ...(elements.length > 0 && { elements }),
  };
}

function explainLost(context: OpenNamespace, key: string, wallMs: number): LostWrite[] {
  const versions = versionsOf(context, key).take(kvLimits.explainVersionsMax);
  const lost = lostWrites(versions, readHorizon(context.state.signed));
  return Array.from(lost.take(kvLimits.explainLostMax), ({ author, stamp, body }) => ({
    author: peerIdOf(author),
    ...timestampFields(stamp, wallMs),
    deletes: body === undefined,
    says: body === undefined ? "deletes" : shortened(describeValue(body)),
  }));
}

/** Counts all live entries and returns the newest. Undefined if there are none, or if the key was deleted before the caller had access. */
async function explainType(
  context: OpenNamespace,
  keyRef: KeyRef,
  signal: AbortSignal,
): Promise<ExplainedType | undefined> {
  const { state, clock } = context;
  const breathe = createYielder(clock);
  const wallMs = clock.wallMs();
  const sinceMs = context.accessSinceMs?.() ?? 0;
  const latest = keyRef.type === recordType ? latestFields(state.live(keyRef)) : undefined;
  const describeFields = (row: LiveEntry): string => describeRecordEntry(row, latest!, sinceMs);
  let entries: ExplainedEntry[] = [];
  let count = 0;
  const etag = new KeyEtag(state);
  for (const row of state.live(keyRef)) {
    count++;
    etag.add(row);
    entries.push(explainEntry(keyRef, row, wallMs, describeFields));
    if (entries.length >= 2 * kvLimits.explainEntriesMax) entries = newestEntries(entries);
    await breathe();
    signal.throwIfAborted();
  }
  if (count === 0) return undefined;
  entries = newestEntries(entries);
  const isOld = entries[0]!.writtenAt < sinceMs;
  if (isOld && (await readKey(context, keyRef))?.content === undefined) return undefined;
  const { type, class: entryClass } = keyRef;
  const why = explainResult(keyRef, entries, count);
  return { type, class: classNames[entryClass], why, count, entries, etag: etag.finish() };
}

function newestEntries(entries: readonly ExplainedEntry[]): ExplainedEntry[] {
  const rank = ({ stamp, hash }: ExplainedEntry): string => stamp + hash;
  const sorted = entries.toSorted((a, b) => (rank(a) < rank(b) ? 1 : -1));
  return sorted.slice(0, kvLimits.explainEntriesMax);
}

type DescribeFields = (row: LiveEntry) => string;

function explainEntry(
  { type }: KeyRef,
  row: LiveEntry,
  wallMs: number,
  describeFields: DescribeFields,
): ExplainedEntry {
  const { writer, stamp, range, hash } = row;
  const entry = decodeEntry(row.encoded);
  return {
    author: peerIdOf(writer.subarray(0, authorBytes)),
    nonce: writer.subarray(authorBytes).toHex(),
    hash: hash.toHex(),
    ...timestampFields(stamp, wallMs),
    bytes: row.encoded.length,
    deletes: entry.body === undefined,
    says: describeEntry(type, row, entry, describeFields),
    epoch: entry.epoch === undefined ? null : timestampText(entry.epoch),
    contextWriters: entry.context?.length ?? null,
    range:
      range === undefined ? null : { from: timestampText(range.from), to: timestampText(range.to) },
  };
}

function timestampFields(
  stamp: bigint,
  wallMs: number,
): { stamp: string; writtenAt: number; counter: number; ageMs: number } {
  const writtenAt = timestampMs(stamp);
  return {
    stamp: timestampText(stamp),
    writtenAt,
    counter: Number(stamp & 0xffffn),
    ageMs: wallMs - writtenAt,
  };
}

/** Describes what an entry contributes to the value. */
function describeEntry(
  type: string,
  row: LiveEntry,
  { class: entryClass, body }: Entry,
  describeFields: DescribeFields,
): string {
  if (body === undefined) return "deletes";
  if (entryClass === mergeClasses.perWriter && type === counterType) {
    const sums = decodeCounterSums(body);
    return sums === undefined
      ? "nothing: the body is not a counter's"
      : `+${sums.added} -${sums.taken}`;
  }
  if (entryClass === mergeClasses.perWriter && type === recordType) return describeFields(row);
  if (entryClass === mergeClasses.appendOnly && type === docType) return describeDocEntry(row);
  if (entryClass === mergeClasses.appendOnly && row.range !== undefined) {
    if (type !== logType) return "checkpoint";
    const items = itemsOf(row).length;
    return items === 0 ? "empty checkpoint" : `checkpoint of ${plural(items, "item")}`;
  }
  return entryClass === mergeClasses.appendOnly ? "item" : "value";
}

const textCharsMax = 500;

function shortened(text: string): string {
  return text.length > textCharsMax ? `${text.slice(0, textCharsMax)}...` : text;
}

function describeValue(value: Uint8Array): string {
  const { kind, bytes } = decodeValue(value);
  return kind === "bytes" ? `${bytes.length} bytes` : Buffer.from(bytes).toString();
}

/** The fields of a writer, with the values that still count. It does not name those that were removed before `sinceMs`. */
function describeRecordEntry(
  row: LiveEntry,
  latest: ReadonlyMap<string, WrittenField>,
  sinceMs: number,
): string {
  const fields = fieldsOf(row);
  if (fields.length === 0) return "nothing: the body has no valid fields";
  const texts = fields.flatMap((field) => {
    const { name, value } = field;
    const last = latest.get(name);
    if (last === undefined || (last.value.length === 0 && timestampMs(last.stamp) < sinceMs))
      return [];
    if (isLaterField(last, field)) return `${name} replaced`;
    return value.length === 0 ? `${name} removed` : `${name}=${describeValue(value)}`;
  });
  return shortened(texts.join(", ")) || "nothing that still counts";
}

function describeDocEntry(row: LiveEntry): string {
  const problem = docEntryProblem(row);
  if (problem !== undefined) return `nothing: ${problem}`;
  return row.range === undefined
    ? "item"
    : `checkpoint of ${plural(piecesOf(row).length, "update")}`;
}

const mergeRules: Readonly<Record<MergeClass, string>> = {
  [mergeClasses.lastWriterWins]: "the latest write wins",
  [mergeClasses.multiValue]: "a write replaces the entries that its writer had received",
  [mergeClasses.perWriter]: "the value is the sum of what each writer added and subtracted",
  [mergeClasses.appendOnly]: "all additions are kept, in the order of their timestamps",
};

const recordRule =
  "the latest write of each field wins; an entry has the fields that its writer set or removed";

/** Explains why the key has its value. */
function explainResult(
  { class: entryClass, type }: KeyRef,
  entries: readonly ExplainedEntry[],
  count: number,
): string {
  const values = entries.filter(({ deletes }) => !deletes);
  const isRecord = entryClass === mergeClasses.perWriter && type === recordType;
  const rule = isRecord ? recordRule : mergeRules[entryClass];
  const epoch = entries[0]?.epoch ?? null;
  const since = epoch === null ? "" : `; everything written before ${epoch} was deleted`;
  if (values.length === 0) return `${rule}; the latest entry deletes it${since}`;
  if (entryClass === mergeClasses.lastWriterWins) return rule;
  if (entryClass !== mergeClasses.multiValue) return `${rule}; live entries: ${count}${since}`;
  const deletions = entries.length - values.length;
  const concurrent =
    values.length === 1 ? "one value is left" : `${values.length} values are concurrent`;
  const deleted = deletions === 0 ? "" : `; concurrent deletions: ${deletions}`;
  return `${rule}; ${concurrent}${deleted}${since}`;
}
