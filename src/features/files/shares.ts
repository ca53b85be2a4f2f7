/**
 * Shares and their holders in the replicated state, in a namespace of their own (docs/reference/formats/state.md, "Shares").
 *
 * `name/<name>` is a multi-value register with the record of a share: if two members choose one name at the same time,
 * both shares stay visible. `held/<root>/<peer id>` is a register with which a member reports that it has a complete copy;
 * it counts only if that member wrote it.
 *
 * Names are in Unicode normalization form C, because file systems may return another form than people type.
 */
import { decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { normalizeName } from "../../core/names.ts";
import type { PeerId } from "../../core/ports.ts";
import { timestampMs } from "../../state/hybrid-clock.ts";
import type { State } from "../../state/state.ts";
import {
  getMultiValue,
  listMultiValues,
  type MultiValueRecord,
  multiValueWrite,
  readMultiValue,
} from "../../crdt/multi-value.ts";
import { getRegister, listRegisters, registerEntry } from "../../crdt/register.ts";
import type { FeatureContext } from "../feature.ts";
import { isCid, parseRootCid } from "./blocks/cid.ts";
import { fileLimits } from "./limits.ts";
import type { Share } from "./schemas.ts";

/** Writes resolve when they are on this node's disk. */
export interface ShareState {
  /**
   * In order of their names, in pages that take a few milliseconds each. All concurrent shares of a name are on the same page. Pages may be
   * empty: removed shares are skipped.
   */
  pages(): Iterable<readonly Share[]>;
  get(name: string): readonly Share[];
  /** Replaces all shares of the name. `check` gets them in the same transaction, and throws to refuse. */
  put(
    name: string,
    record: ShareRecord,
    check: (existing: readonly Share[]) => void,
    signal?: AbortSignal,
  ): Promise<void>;
  /** Removes all shares that this node knows under the name. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
  /** Members that report a complete copy. */
  holders(root: string): readonly PeerId[];
  /** Reports a complete copy on this member, or withdraws the report. */
  setHeld(root: string, isHeld: boolean): Promise<void>;
  /** Calls back with the names and roots of shares that may have changed. Returns a function that unsubscribes. */
  onChange(handler: (changed: readonly string[]) => void): () => void;
}

export type ShareRecord = Omit<Share, "name" | "owner">;

const namespace = "shares";
const holdersPerPage = 1_000;
/** About two milliseconds of work. */
const sharesPerPage = 128;

export function createShareState({
  state,
  node,
  identity,
}: Pick<FeatureContext, "state" | "node" | "identity">): ShareState {
  const self = identity.peer;
  return {
    pages: () => sharePages(state),
    get: (name) => sharesIn(getMultiValue(state, namespace, nameKey(name))),
    put: async (name, record, check, signal) => {
      const key = nameKey(name);
      const value = { kind: "json", bytes: encodeShareRecord(record) } as const;
      const write = multiValueWrite(state, namespace, key, value);
      const make: typeof write.make = (live, at) => {
        check(sharesIn(readMultiValue(key, live)));
        return write.make(live, at);
      };
      await node.write(namespace, [{ ...write, make }], signal);
    },
    remove: async (name, signal) => {
      const write = multiValueWrite(state, namespace, nameKey(name), undefined);
      await node.write(namespace, [write], signal);
    },
    holders: (root) => listHolders(state, root),
    setHeld: async (root, isHeld) => {
      const key = holderKey(root, self);
      const record = getRegister(state, namespace, key);
      if (isHeld === (record?.author === self)) return;
      const value = { kind: "json", bytes: encodeUtf8('{"v":1}') } as const;
      await node.write(namespace, [registerEntry(key, isHeld ? value : undefined)]);
    },
    onChange: (handler) =>
      node.onChange((keys) => handler(keys.map(({ key }) => nameOrRoot(key))), namespace),
  };
}

/** Returns when a share was last added or replaced, in Unix ms, but never a future time. */
export function sharedAt({ state, clock }: FeatureContext, name: string): number {
  const values = getMultiValue(state, namespace, nameKey(name))?.values ?? [];
  return Math.min(clock.wallMs(), Math.max(0, ...values.map(({ stamp }) => timestampMs(stamp))));
}

function* sharePages(state: State): Generator<readonly Share[]> {
  for (let after: string | undefined; ;) {
    const options = { prefix: nameKey(""), after, limit: sharesPerPage, keysMax: sharesPerPage };
    const page = listMultiValues(state, namespace, options);
    yield page.items.flatMap((record) => sharesIn(record));
    after = page.next;
    if (after === undefined) return;
  }
}

function sharesIn(record: MultiValueRecord | undefined): Share[] {
  if (record === undefined) return [];
  const { key, values } = record;
  return values.flatMap(({ value, author }) => {
    const share = decodeShareRecord(value.bytes);
    const name = key.slice(nameKey("").length);
    // a name in another form cannot be looked up
    return share === undefined || nameKey(name) !== key ? [] : [{ ...share, name, owner: author }];
  });
}

function listHolders(state: State, root: string): PeerId[] {
  const prefix = holderKey(root, "");
  const peers: PeerId[] = [];
  for (let after: string | undefined; ;) {
    const page = listRegisters(state, namespace, { prefix, after, limit: holdersPerPage });
    for (const { key, author } of page.items) {
      if (key === holderKey(root, author)) peers.push(author);
    }
    after = page.next;
    if (after === undefined) return peers;
  }
}

function nameKey(name: string): string {
  return `name/${normalizeName(name)}`;
}

function holderKey(root: string, peer: PeerId): string {
  return `held/${root}/${peer}`;
}

/** The name or root in a key from `nameKey` or `holderKey`. */
function nameOrRoot(key: string): string {
  return key.startsWith(nameKey("")) ? key.slice(nameKey("").length) : (key.split("/")[1] ?? "");
}

const recordVersion = 1;

function encodeShareRecord(record: ShareRecord): Uint8Array {
  const { root, kind, bytes, copiesMin: min, copiesMax: max } = record;
  return encodeUtf8(JSON.stringify({ v: recordVersion, root, kind, bytes, min, max }));
}

/** Undefined for an unknown version and for invalid records, since any member can write one. Ignores unknown fields. */
function decodeShareRecord(value: Uint8Array): ShareRecord | undefined {
  try {
    const fields = JSON.parse(decodeUtf8(value)) as Record<string, unknown>;
    const { v, root, kind, bytes, min, max } = fields;
    const isKnown = v === recordVersion && (kind === "file" || kind === "folder");
    if (!isKnown || typeof root !== "string" || !isCount(bytes)) return undefined;
    if (!isCount(min) || !isCount(max) || min < 1 || max < min || max > fileLimits.copiesMax) {
      return undefined;
    }
    return { root: parseRootCid(root).toString(), kind, bytes, copiesMin: min, copiesMax: max };
  } catch {
    return undefined;
  }
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

/** Throws `BAD_REQUEST`. */
export function checkShareName(name: string): void {
  const problem = shareNameProblem(name);
  if (problem !== undefined) throw new CoterieError("BAD_REQUEST", problem);
}

function shareNameProblem(name: string): string | undefined {
  const { shareNameBytesMax } = fileLimits;
  const bytes = encodeUtf8(name).length;
  if (bytes === 0) return "the name of a share must not be empty";
  if (bytes > shareNameBytesMax)
    return `the name of a share must be at most ${shareNameBytesMax} bytes`;
  // oxlint-disable-next-line no-control-regex
  if (/[\u0000-\u001f\u007f-\u009f]/.test(name))
    return "the name of a share must not contain control characters";
  if (isCid(name)) return "the name of a share must not be a CID";
  return undefined;
}
