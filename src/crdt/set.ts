/**
 * Type `set` (class `multiValue`): an OR-set (Shapiro et al., "A comprehensive study of Convergent and Commutative Replicated
 * Data Types", 2011, section 3.3.5). Each element is a key of its own: the name of the set, U+001F, the element. The
 * element is in the set if any live entry of the key has a body, which is empty, so a concurrent addition wins over a
 * removal.
 */
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { mergeClasses } from "../state/format/entry.ts";
import { listKeys, liveKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import { isLater } from "../state/merge.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { DeferredWrite } from "../state/write.ts";
import { causalWrite } from "./multi-value.ts";

export const setType = "set";

const separator = "\u001f";

/** `author` and `stamp` are those of the latest addition. */
export type SetElement = {
  readonly element: string;
  readonly author: PeerId;
  readonly stamp: bigint;
};

/** Check the arguments with `setKeyProblem` first, since the key would be ambiguous otherwise. */
export function setKey(name: string, element: string): string {
  return `${name}${separator}${element}`;
}

/** Returns why a set or an element cannot have this name, if so. */
export function setKeyProblem(name: string, element: string): string | undefined {
  if (name.includes(separator)) return "the name of a set cannot contain U+001F";
  return element === "" ? "an element cannot be empty" : undefined;
}

/** Returns the set and the element in a key; undefined if it is malformed. */
export function setKeyParts(key: string): { name: string; element: string } | undefined {
  const at = key.indexOf(separator);
  if (at <= 0 || at === key.length - 1) return undefined;
  return { name: key.slice(0, at), element: key.slice(at + 1) };
}

function setKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.multiValue, type: setType, key };
}

/** Writes even if the element is in the set, so that it wins over a concurrent removal. */
export function setAdd(
  state: State,
  namespace: string,
  name: string,
  element: string,
): DeferredWrite {
  return setWrite(state, namespace, setKey(name, element), new Uint8Array(0));
}

/** Removes the additions that this node has received. */
export function setRemove(
  state: State,
  namespace: string,
  name: string,
  element: string,
): DeferredWrite {
  return setWrite(state, namespace, setKey(name, element), undefined);
}

function setWrite(state: State, namespace: string, key: string, body?: Uint8Array): DeferredWrite {
  return causalWrite(setType, key, body, state.live(setKeyRef(namespace, key)));
}

export function getElement(
  state: State,
  namespace: string,
  name: string,
  element: string,
): SetElement | undefined {
  const key = setKey(name, element);
  return readElement(key, state.live(setKeyRef(namespace, key)));
}

/** Returns elements in order. `prefix` and `after` refer to elements. */
export function listElements(
  state: State,
  namespace: string,
  name: string,
  { prefix, after, limit }: PageOptions,
): Page<SetElement> {
  const space = { namespace, class: mergeClasses.multiValue, type: setType };
  const options = {
    prefix: setKey(name, prefix),
    after: after === undefined ? undefined : setKey(name, after),
    limit,
  };
  const page = listKeys(state, space, options, (key, live) => readElement(key, live));
  const next = page.next === undefined ? undefined : page.next.slice(name.length + 1);
  return { items: page.items, next };
}

/** Most element keys read for one page of names. Removed elements still have keys. */
const keysPerPageMax = 1_000;

/** Returns the names of sets with elements, in the order of their keys. `after` is the `next` of the previous page, or a name. */
export function listSets(
  state: State,
  namespace: string,
  { prefix, after, limit }: PageOptions,
): Page<string> {
  const space = { namespace, class: mergeClasses.multiValue, type: setType };
  const items: string[] = [];
  let next = after;
  for (let keys = 0; ; keys++) {
    const [key] = liveKeys(state.reader(namespace, setType), space, {
      prefix,
      after: next && afterElements(next),
    });
    if (key === undefined) return { items, next: undefined };
    if (items.length >= limit || keys >= keysPerPageMax) return { items, next };
    const name = setKeyParts(key)?.name;
    const member = readElement(key, state.live(setKeyRef(namespace, key)));
    const isSet = name !== undefined && member !== undefined;
    if (isSet && name.startsWith(prefix)) items.push(name);
    next = isSet ? name : key;
  }
}

/** Returns a key that sorts after all elements of a set, and before the next set. Returns element keys unchanged. */
function afterElements(next: string): string {
  return next.includes(separator) ? next : `${next} `;
}

export function readElement(key: string, live: Iterable<LiveEntry>): SetElement | undefined {
  const element = setKeyParts(key)?.element;
  let latest: LiveEntry | undefined;
  for (const row of live) {
    if (row.isDeletion) continue;
    if (latest === undefined || isLater(row, latest)) latest = row;
  }
  if (latest === undefined || element === undefined) return undefined;
  const { writer, stamp } = latest;
  return { element, author: peerIdOf(writer.subarray(0, authorBytes)), stamp };
}
