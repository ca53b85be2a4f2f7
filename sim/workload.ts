/** Writes of every class and type, as the daemon's control API makes them. */
import { encodeUtf8 } from "../src/core/codec.ts";
import type { Value } from "../src/core/value.ts";
import { readUpdateRow } from "../src/features/data/documents/updates.ts";
import { YjsText } from "../src/features/data/documents/yjs-text.ts";
import { mergeClasses, type Entry } from "../src/state/format/entry.ts";
import type { WriteOptions } from "../src/state/writes/local-writes.ts";
import type { State } from "../src/state/state.ts";
import type { Write } from "../src/state/write.ts";
import { counterAdd, counterDelete, sharedCounterAdd } from "../src/crdt/counter.ts";
import { logAppend, logCompact, logDelete } from "../src/crdt/log.ts";
import { multiValueWrite } from "../src/crdt/multi-value.ts";
import { recordChange, recordDelete } from "../src/crdt/record.ts";
import { registerEntry } from "../src/crdt/register.ts";
import { setAdd, setRemove } from "../src/crdt/set.ts";
import {
  comparePieces,
  docAppend,
  docClientId,
  docDelete,
  docKeyRef,
  type DocPiece,
} from "../src/crdt/text.ts";
import { keysPerOperation, namespacesPerOperation, type Operation, putsPerStream } from "./plan.ts";

export const setName = "s";

export function namespaceOf({ key }: Operation): string {
  return key === 3 ? "other" : "default";
}

export function textOf({ value }: Operation): string {
  return `v${value}`;
}

/** What a counter is raised by. */
export function amountOf({ value }: Operation): bigint {
  return BigInt(value + 1);
}

export function elementOf({ key }: Operation): string {
  return `element ${key}`;
}

/** Of a record. */
export function fieldOf({ value }: Operation): string {
  return `field ${value % 3}`;
}

/** In a text it stands for the edit. */
export function tokenOf({ value }: Operation): string {
  return `<${value}>`;
}

/** Items that are appended before a log is compacted. */
export const itemsPerCompaction = 18;

/** Why a node may refuse a write: the disk, a full queue, or because it stops. */
export const refusals: ReadonlySet<string> = new Set([
  "STORE_FULL",
  "STORE_FAILED",
  "OVERLOADED",
  "SHUTTING_DOWN",
]);

type Request = {
  /** That of the operation by default. */
  readonly namespace?: string;
  readonly writes: readonly Write[];
  readonly options?: WriteOptions;
};

/**
 * Requests that follow one another. `stale` is called when the edit of a document is not written after all. Throws what
 * the store throws.
 */
export function requestsOf(
  operation: Operation,
  state: State,
  stale: () => void,
  namespace = namespaceOf(operation),
): Request[] {
  const { kind, key, value } = operation;
  const text = valueOf(textOf(operation));
  const one = (...writes: readonly Write[]): Request[] => [{ writes }];
  switch (kind) {
    case "put":
      return one(registerEntry(`r${key}`, text));
    case "namespaces":
      return Array.from({ length: namespacesPerOperation }, (_, index) => {
        return { namespace: `n${value}-${index}`, writes: [registerEntry(`r${key}`, text)] };
      });
    case "keys": {
      const writes = Array.from({ length: keysPerOperation }, (_, index) => {
        return registerEntry(`k${value}-${index}`, text);
      });
      return [{ namespace: "many-keys", writes }];
    }
    case "stream":
      // mostly keys of its own, so that each loss shows
      return Array.from({ length: putsPerStream }, (_, index) => {
        const entry = registerEntry(index % 8 > 5 ? `r${key}` : `p${value}-${index}`, text);
        return { writes: [entry], options: { isPlainPut: true } };
      });
    case "large":
      return one(registerEntry(`r${key}`, valueOf(textOf(operation).padEnd(1_500 + value * 400))));
    case "delete":
      return one(registerEntry(`r${key}`, undefined));
    case "multi":
      return one(multiValueWrite(state, namespace, `m${key}`, text));
    case "multi delete":
      return one(multiValueWrite(state, namespace, `m${key}`, undefined));
    case "add":
      return one(setAdd(state, namespace, setName, elementOf(operation)));
    case "remove":
      return one(setRemove(state, namespace, setName, elementOf(operation)));
    case "count":
      return one(sharedCounterAdd(`c${key}`, amountOf(operation)));
    case "uncount":
      return one(counterDelete(`c${key}`));
    case "append":
      return one(logAppend(`l${key}`, text));
    case "compact": {
      const items = Array.from({ length: itemsPerCompaction }, (_, index) => {
        return logAppend(`l${key}`, valueOf(`${textOf(operation)}.${index}`));
      });
      return [{ writes: items, options: { atomic: true } }, { writes: [logCompact(`l${key}`)] }];
    }
    case "log delete":
      return one(logDelete(`l${key}`));
    case "edit":
      return one(...editOf(operation, state, namespace, stale));
    case "doc delete":
      return one(docDelete(`d${key}`));
    case "set field":
    case "remove field": {
      const change = { name: fieldOf(operation), value: kind === "set field" ? text : undefined };
      return one(recordChange(state, namespace, `o${key}`, [change]));
    }
    case "record delete":
      return one(recordDelete(`o${key}`));
    case "atomic":
      return [
        {
          writes: [
            registerEntry(`r${key}`, text),
            setAdd(state, namespace, setName, elementOf(operation)),
            counterAdd(`c${key}`, amountOf(operation)),
            logAppend(`l${key}`, text),
          ],
          options: { atomic: true },
        },
      ];
    default:
      return one(futureEntry(operation));
  }
}

/** Of a type, and with a field, that this version does not know. */
function futureEntry({ key, value }: Operation): Entry {
  const entryClass = value % 2 === 0 ? mergeClasses.lastWriterWins : mergeClasses.perWriter;
  const unknown = Uint8Array.of(9, 2, value & 0xff, 7);
  const body = encodeUtf8(`v${value}`);
  return { class: entryClass, type: "future.map", key: `f${key}`, body, extensions: unknown };
}

function valueOf(text: string): Value {
  return { kind: "text", bytes: encodeUtf8(text) };
}

/** A text as it stands in the state of one node, without the worker thread that the daemon keeps it in. */
export function readDoc(
  state: State,
  namespace: string,
  key: string,
): { view: YjsText; epoch: bigint; pieces: DocPiece[]; partly: number } {
  const all: DocPiece[] = [];
  let epoch = 0n;
  for (const row of state.live(docKeyRef(namespace, key))) {
    const read = readUpdateRow(row);
    epoch = read.epoch;
    all.push(...(read.found ?? []));
  }
  const view = new YjsText();
  const pieces = all.toSorted(comparePieces);
  const outcomes = view.apply(
    pieces.map(({ writer, update }) => ({ client: docClientId(writer, key), update })),
  );
  return { view, epoch, pieces, partly: outcomes.filter((each) => each === "partly").length };
}

/** Puts the operation's token somewhere between others. */
function editOf(operation: Operation, state: State, namespace: string, stale: () => void): Write[] {
  const key = `d${operation.key}`;
  const { view, epoch } = readDoc(state, namespace, key);
  const text = view.toString();
  const places = [0, ...[...text.matchAll(/>/g)].map(({ index }) => index + 1)];
  const at = places[operation.value % places.length]!;
  const writer = state.author.runWriter.bytes;
  const splice = { at, remove: 0, insert: tokenOf(operation) };
  return view
    .edit(docClientId(writer, key), [splice])
    .map((update) => docAppend(key, { epoch, writer }, update, stale));
}
