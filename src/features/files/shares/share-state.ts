/**
 * Shares and their holders in the replicated state, in a namespace of their own (docs/reference/formats/state.md, "Shares").
 *
 * `name/<name>` is a multi-value register with the record of a share: if two members choose one name at the same time,
 * both shares stay visible. `held/<root>/<peer id>` is a register with which a member reports that it has a complete copy;
 * it counts only if that member wrote it. `earlier/<name>/<root>/<peer id>` adds that this copy is an earlier version of a name.
 *
 * Names are in Unicode normalization form C, because file systems may return another form than people type.
 */
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { authorBytes, peerIdOf } from "../../../core/ids.ts";
import { normalizeName } from "../../../core/names.ts";
import type { PeerId } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import type { State } from "../../../state/state.ts";
import { anyBody } from "../../../state/write.ts";
import {
  getMultiValue,
  listMultiValues,
  type MultiValueRecord,
  multiValueKeyRef,
  multiValueWrite,
  readMultiValue,
} from "../../../crdt/multi-value.ts";
import {
  getRegister,
  listRegisters,
  registerEntry,
  type RegisterRecord,
} from "../../../crdt/register.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { isCid, parseRootCid } from "../transfer/cid.ts";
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
  /** False for a name that may only be missing from this node's state, as after a repair. */
  isRemoved(name: string): boolean;
  /** Members that report a complete copy. */
  holders(root: string): readonly PeerId[];
  /** Reports a complete copy on this member, or withdraws the report. */
  setHeld(root: string, isHeld: boolean): Promise<void>;
  /** The holders that want to give up their copy. */
  leaving(root: string): readonly PeerId[];
  /** Changes this member's report of a copy, if it has one. */
  setLeaving(root: string, isLeaving: boolean): Promise<void>;
  /** The reports of earlier versions of one name, or of all names. */
  earlier(name?: string): readonly EarlierCopy[];
  /** Reports that this member keeps an earlier version, or withdraws the report. */
  setEarlier(copy: EarlierCopy, isKept: boolean): Promise<void>;
  /** Calls back with the names and roots of shares that may have changed. Returns a function that unsubscribes. */
  onChange(handler: (changed: readonly string[]) => void): () => void;
}

export type ShareRecord = Omit<Share, "name" | "owner">;

/** A member's copy of a version that was replaced. `storedAt` is when it became complete, in Unix ms. */
export type EarlierCopy = Pick<Share, "name" | "root" | "bytes"> & {
  readonly storedAt: number;
  readonly holder: PeerId;
};

const namespace = "shares";
const earlierPrefix = "earlier/";
const earlierKeyPattern = /^earlier\/(.+)\/([^/]+)\/([^/]+)$/s;
const dateMsMax = 8.64e15;
const holdersPerPage = 1_000;
/** About two milliseconds of work. */
const sharesPerPage = 128;

export function createShareState({
  state,
  node,
  identity,
  clock,
}: Pick<FeatureContext, "clock" | "state" | "node" | "identity">): ShareState {
  const self = identity.peer;
  const missingSinceMs = new Map<string, number>();
  const isReported = (key: string): boolean => getRegister(state, namespace, key)?.author === self;
  const writeReport = async (key: string, isSet: boolean, fields: object): Promise<void> => {
    const bytes = encodeUtf8(JSON.stringify({ v: recordVersion, ...fields }));
    await node.write(namespace, [registerEntry(key, isSet ? { kind: "json", bytes } : undefined)]);
  };
  const setReport = async (key: string, isSet: boolean, fields = {}): Promise<void> => {
    // Nobody counts an untrusted member's copies, so it does not report what it has cached.
    if (isSet !== isReported(key) && !state.isUntrusted) await writeReport(key, isSet, fields);
  };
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
    isRemoved: (name) => {
      const live = [...state.live(multiValueKeyRef(namespace, nameKey(name)))];
      if (live.length > 0) return !anyBody(live);
      // A deletion that was collected leaves no entry, so another member has to lack the name too.
      const nowMs = clock.monotonicMs();
      const sinceMs = missingSinceMs.getOrInsert(name, nowMs);
      return (node.sync.inSyncAgoMs() ?? Infinity) < nowMs - sinceMs;
    },
    holders: (root) => holderReports(state, root).map(({ author }) => author),
    leaving: (root) =>
      holderReports(state, root)
        .filter(({ value }) => parseJsonFields(value.bytes)?.["leaving"] === true)
        .map(({ author }) => author),
    setLeaving: async (root, leaving) => {
      const key = holderKey(root, self);
      if (isReported(key)) await writeReport(key, true, { leaving });
    },
    setHeld: (root, isHeld) => setReport(holderKey(root, self), isHeld),
    earlier: (name) => listEarlier(state, name === undefined ? name : normalizeName(name)),
    setEarlier: ({ name, root, bytes, storedAt }, isKept) =>
      setReport(`${earlierPrefix}${name}/${root}/${self}`, isKept, { bytes, storedAt }),
    onChange: (handler) =>
      node.onChange((keys) => {
        const changed = keys.map(({ key }) => nameOrRoot(key));
        for (const name of changed) missingSinceMs.delete(name);
        handler(changed);
      }, namespace),
  };
}

/** Returns when a share was last added or replaced, in Unix ms, but never a future time. */
export function sharedAt({ state, clock }: FeatureContext, name: string): number {
  const values = getMultiValue(state, namespace, nameKey(name))?.values ?? [];
  return Math.min(clock.wallMs(), Math.max(0, ...values.map(({ stamp }) => timestampMs(stamp))));
}

/** Returns the members whose writes to a name are live. Of a removed share, they are those that removed it. */
export function authorsOf(state: State, name: string): PeerId[] {
  const live = state.live(multiValueKeyRef(namespace, nameKey(name)));
  return Array.from(live, ({ writer }) => peerIdOf(writer.subarray(0, authorBytes)));
}

export function* sharePages(state: State): Generator<readonly Share[]> {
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

function holderReports(state: State, root: string): RegisterRecord[] {
  return registersUnder(state, holderKey(root, "")).filter(
    ({ key, author }) => key === holderKey(root, author),
  );
}

/** Skips invalid reports, since any member can write one. */
function listEarlier(state: State, wanted: string | undefined): EarlierCopy[] {
  const prefix = wanted === undefined ? earlierPrefix : `${earlierPrefix}${wanted}/`;
  return registersUnder(state, prefix).flatMap(({ key, value, author }) => {
    const [, name = "", root = "", holder] = earlierKeyPattern.exec(key) ?? [];
    if (holder !== author || name !== (wanted ?? name) || !isRoot(root)) return [];
    const { v, bytes, storedAt } = parseJsonFields(value.bytes) ?? {};
    const isValid = v === recordVersion && isCount(bytes) && isCount(storedAt);
    return isValid && storedAt <= dateMsMax ? { name, root, bytes, storedAt, holder } : [];
  });
}

function registersUnder(state: State, prefix: string): RegisterRecord[] {
  const records: RegisterRecord[] = [];
  for (let after: string | undefined; ;) {
    const page = listRegisters(state, namespace, { prefix, after, limit: holdersPerPage });
    for (const record of page.items) records.push(record);
    after = page.next;
    if (after === undefined) return records;
  }
}

function nameKey(name: string): string {
  return `name/${normalizeName(name)}`;
}

function holderKey(root: string, peer: PeerId): string {
  return `held/${root}/${peer}`;
}

/** The name or root that a key is about. */
function nameOrRoot(key: string): string {
  if (key.startsWith(earlierPrefix)) return earlierKeyPattern.exec(key)?.[1] ?? "";
  return key.startsWith(nameKey("")) ? key.slice(nameKey("").length) : (key.split("/")[1] ?? "");
}

const recordVersion = 1;

function encodeShareRecord(record: ShareRecord): Uint8Array {
  const { root, kind, bytes, copiesMin: min, copiesMax: max, hasPrivateFiles } = record;
  return encodeUtf8(
    JSON.stringify({ v: recordVersion, root, kind, bytes, min, max, hasPrivateFiles }),
  );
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
    const privacy = fields["hasPrivateFiles"] === true && { hasPrivateFiles: true };
    return {
      root: parseRootCid(root).toString(),
      kind,
      bytes,
      copiesMin: min,
      copiesMax: max,
      ...privacy,
    };
  } catch {
    return undefined;
  }
}

function isRoot(text: string): boolean {
  try {
    return parseRootCid(text).toString() === text;
  } catch {
    return false;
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
