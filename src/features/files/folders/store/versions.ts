/** The replicated part of a folder: a key of class `multiValue` for each path. Layout: docs/reference/formats/state.md, "Folders". */
import { compareBytes, encodeUtf8 } from "../../../../core/codec.ts";
import { authorBytes, peerIdOf } from "../../../../core/ids.ts";
import { limits } from "../../../../core/limits.ts";
import { causalEntry, causalWrite, readContext } from "../../../../crdt/multi-value.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import { parseFields } from "../../../../private-namespaces/policies.ts";
import { archivedDeletion } from "../../../../state/deletions/deletion-archive.ts";
import { readHorizon } from "../../../../state/storage/deletions.ts";
import { decodeEntry, mergeClasses } from "../../../../state/format/entry.ts";
import { timestampMs, timestampText } from "../../../../state/hybrid-clock.ts";
import { liveKeys, liveTypes } from "../../../../state/storage/list-keys.ts";
import type { LiveEntry } from "../../../../state/storage/live-entries.ts";
import { isLater } from "../../../../state/merge.ts";
import type { State } from "../../../../state/state.ts";
import type { KeyRef } from "../../../../state/storage/tables.ts";
import { vouchesFor } from "../../../../state/deletions/version-vector.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  epochOf,
  type WriterStamp,
} from "../../../../state/write.ts";
import { folderLimits } from "../limits.ts";
import {
  blindSpotOf,
  inheritBlindSpots,
  type Start,
  validBlindSpots,
} from "../model/blind-spots.ts";
import { isPeerId, type Sides, validSides } from "../model/conflict-authors.ts";
import { absent, bytesId, type Content, hasSameBytes } from "../model/content.ts";
import { mergeIdChars } from "../model/merge-id.ts";
import { pathProblem } from "../model/paths.ts";
import {
  type Ancestor,
  contendersOf,
  contextOf,
  type Situation,
  type Version,
} from "../model/planner.ts";
import { entryOf, type FormerBase, hasEntry } from "../model/recall.ts";
import { covers, type Vector } from "../model/vector.ts";

const pathType = "path";
const space = { namespace: scopeNamespace, class: mergeClasses.multiValue, type: pathType };

export const isPathKey = (key: KeyRef): boolean =>
  key.class === space.class && key.type === pathType;

export type Edit = Pick<
  Version,
  | "content"
  | "mtimeMs"
  | "isMerge"
  | "editor"
  | "sides"
  | "formerPaths"
  | "isSuspect"
  | "isWithdrawal"
> & {
  /** Given if the writer may have forgotten versions. */
  readonly start?: Start | undefined;
};

/** Undefined if this process has made the writer id, which then has forgotten nothing. */
export function startOf(state: State): Start | undefined {
  const stamp = state.author.stampAtStart;
  if (stamp === undefined) return undefined;
  return { startMs: timestampMs(stamp), horizonMs: timestampMs(readHorizon(state.signed)) };
}

export function hasOnlyPaths(state: State): boolean {
  const store = state.reader(scopeNamespace);
  return Object.values(mergeClasses).every((each) =>
    liveTypes(store, scopeNamespace, each).every((type) => type === pathType),
  );
}

/** The latest first. */
export function liveVersions(state: State, path: string): Version[] {
  return versionsOf(state.live({ ...space, key: path }));
}

export function revisionsOf(state: State, path: string): bigint[] {
  // Audits keep this array for each missing path, and `Array.from` would leave room for 16 more items in it.
  return [...state.live({ ...space, key: path })].map(({ revision }) => revision);
}

/** Includes deleted paths. */
export function pathsBelow(state: State, directory: string, after?: string): Generator<string> {
  const store = state.reader(space.namespace, space.type);
  return liveKeys(store, space, { prefix: directory && `${directory}/`, after });
}

/** Yields the live versions of a path and of all below it, deleted ones included. */
export async function* versionsFrom(
  state: State,
  top: string,
  breathe: () => Promise<void>,
): AsyncGenerator<[path: string, live: Version[]]> {
  if (top !== "") yield [top, liveVersions(state, top)];
  for (let after: string | undefined; ; await breathe()) {
    const paths = [...pathsBelow(state, top, after).take(folderLimits.batchPaths)];
    for (const path of paths) yield [path, liveVersions(state, path)];
    if (paths.length < folderLimits.batchPaths) return;
    after = paths.at(-1);
  }
}

/** The contenders that are not directories. */
export const liveFiles = (live: readonly Version[]): Version[] =>
  contendersOf(live).filter(({ content }) => content.kind !== "directory");

/** Reads all deletions below a deleted directory at once, unlike `LiveChildren`. */
export function liveOf(state: State, path: string): Pick<Situation, "live" | "hasLiveChild"> {
  const live = liveVersions(state, path);
  if (live.some(({ content }) => content.kind === "directory"))
    return { live, hasLiveChild: false };
  const isLive = (child: string): boolean => contendersOf(liveVersions(state, child)).length > 0;
  return { live, hasLiveChild: pathsBelow(state, path).some(isLive) };
}

/**
 * Returns the live versions, or a stand-in for the deletion of the base if that was collected. The store has then archived that
 * deletion, or has taken in the base's entry and has nothing in its place (cases 2, 3 and 6 in reconciliation/verdict.ts).
 */
export function withCollectedDeletion(
  state: State,
  path: string,
  base: FormerBase | undefined,
  live: readonly Version[],
): readonly Version[] {
  const horizon = base === undefined ? 0n : readHorizon(state.signed);
  if (base === undefined || horizon === 0n || hasEntry(base, live)) return live;
  const isObsolete = (entry: WriterStamp): boolean =>
    entry.stamp < horizon && vouchesFor(state.signed, entry);
  const archived = archivedDeletion(state.signed, { ...space, key: path })?.entry.context ?? [];
  const entry = entryOf(base);
  if (!covers(vectorFrom(archived), entry) && !stampsOf(entry).every(isObsolete)) return live;
  const { author, atMs, mtimeMs, vector } = base;
  return [...live, { content: absent, vector, author, atMs, mtimeMs, isMerge: false }];
}

/** Returns a write that replaces the deletions of a path by one without a body. Undefined if there is no need, or the path has content or a withdrawal. */
export function plainDeletion(
  state: State,
  path: string,
  onAccepted: () => void,
): DeferredWrite | undefined {
  const isDue = (rows: readonly LiveEntry[]): boolean =>
    anyBody(rows) &&
    epochOf(rows) === 0n &&
    rows.map(versionOf).every((each) => each.content.kind === "deleted" && !each.isWithdrawal);
  const before = [...state.live({ ...space, key: path })];
  if (!isDue(before)) return undefined;
  return {
    ...causalWrite(pathType, path, undefined, before),
    make: (live, at) => {
      const rows = [...live];
      // Those without a body are collected as they are, and must not be covered: see `versionOf`.
      const withBody = rows.filter((row) => anyBody([row]));
      return isDue(rows)
        ? causalEntry(pathType, path, undefined, readContext(withBody), at)
        : undefined;
    },
    onAccepted,
  };
}

function versionsOf(rows: Iterable<LiveEntry>): Version[] {
  // an edit that was made while its daemon was stopped is published long afterwards
  const editedMs = ({ mtimeMs, atMs }: Version): number => Math.min(mtimeMs, atMs);
  const versions = [...rows].toSorted((a, b) => (isLater(a, b) ? -1 : 1)).map(versionOf);
  return versions.toSorted((a, b) => editedMs(b) - editedMs(a));
}

export function versionOf({
  encoded,
  writer,
  stamp,
}: Pick<LiveEntry, "encoded" | "writer" | "stamp">): Version {
  const { body, context = [] } = decodeEntry(encoded);
  const fields = body === undefined ? { kind: "deleted" } : (parseFields(body, bodyBytesMax) ?? {});
  const { mtimeMs, isMerge, mergeId, branch, editor, formerPaths, isSuspect, blindSpots } = fields;
  const atMs = timestampMs(stamp);
  const sides = validSides(fields["sides"]) ?? (isMerge === true ? lastTwo(context) : undefined);
  // A deletion that was signed again may be later than a live version by the same writer, which its timestamp would cover too.
  const stamps = body === undefined ? context : [...context, { writer, stamp }];
  return {
    content: contentOf(fields),
    vector: vectorFrom(stamps),
    author: authorOf(writer),
    atMs,
    mtimeMs: typeof mtimeMs === "number" && Math.abs(mtimeMs) < 2 ** 43 ? mtimeMs : atMs,
    isMerge: isMerge === true,
    ...(isPeerId(editor) && { editor }),
    ...(sides && { sides }),
    ...(typeof mergeId === "string" && mergeId.length === mergeIdChars && { mergeId }),
    ...(typeof branch === "string" && branch.length === branchChars && { branch }),
    ...(Array.isArray(formerPaths) && { formerPaths: validPaths(formerPaths) }),
    ...(Array.isArray(blindSpots) && { blindSpots: validBlindSpots(blindSpots) }),
    ...(isSuspect === true && { isSuspect }),
    ...(fields["isWithdrawal"] === true && fields["kind"] === "deleted" && { isWithdrawal: true }),
  };
}

/** For a merge by 0.9.0, which names no sides. The two latest writes that it covers are later than the common ancestor. */
function lastTwo(context: readonly WriterStamp[]): Sides | undefined {
  const [won, lost] = context.toSorted((a, b) => (a.stamp > b.stamp ? -1 : 1));
  return won && lost && { lost: [authorOf(lost.writer)], won: [authorOf(won.writer)] };
}

/** Those that fit into half of a body. */
function validPaths(paths: readonly unknown[]): string[] {
  let bytes = 0;
  return paths
    .slice(0, folderLimits.formerPathsMax)
    .filter((path): path is string => typeof path === "string" && !pathProblem(path, false))
    .filter((path) => (bytes += Buffer.byteLength(JSON.stringify(path))) < bodyBytesMax / 2);
}

/** JSON can take six characters for one of a link's target. */
const bodyBytesMax = 8 * folderLimits.linkBytesMax;

/** A branch is named by the timestamp of its first version. */
const branchChars = 16;
const blindSpotBytes = 48;

function contentOf(fields: Readonly<Record<string, unknown>>): Content {
  const { kind, hash, size, isExecutable, target, removed, wasCopy, noise } = fields;
  const privacy = fields["isPrivate"] === true && { isPrivate: true as const };
  if (kind === "directory") return { kind, ...privacy };
  if (kind === "deleted")
    return typeof removed === "string" ? { kind, removed, wasCopy: wasCopy === true } : absent;
  if (kind === "link" && typeof target === "string") return { kind, target };
  const isHash = typeof hash === "string" && /^[0-9a-f]{64}$/.test(hash);
  const isSize = typeof size === "number" && Number.isInteger(size) && size >= 0;
  if (kind !== "file" || !isHash || !isSize || size > folderLimits.fileBytesMax) {
    return { kind: "unsupported" };
  }
  const isNoise = noise === "blank" || noise === "random";
  return {
    kind,
    hash,
    size,
    isExecutable: isExecutable === true,
    ...privacy,
    ...(isNoise && { noise }),
  };
}

const writerText = (writer: Uint8Array): string => Buffer.from(writer).toString("base64url");

const authorOf = (writer: Uint8Array): string => peerIdOf(writer.subarray(0, authorBytes));

function vectorFrom(stamps: readonly WriterStamp[]): Vector {
  return Object.fromEntries(
    stamps.map(({ writer, stamp }) => [writerText(writer), timestampText(stamp)]),
  );
}

function stampsOf(vector: Vector): WriterStamp[] {
  return Object.entries(vector).map(([writer, text]) => {
    return { writer: new Uint8Array(Buffer.from(writer, "base64url")), stamp: BigInt(`0x${text}`) };
  });
}

/** Without it, a write would have to start a new epoch, which drops concurrent edits. */
export function fitsContext(base: Ancestor | undefined, live: readonly Version[]): boolean {
  return Object.keys(contextOf(base, live)).length < limits.contextWritersMax;
}

/** Those of a new version with this context. A withdrawal has none, since it must leave no copy. */
function blindSpotsOf(
  version: Edit & Pick<Version, "author" | "atMs">,
  base: Ancestor | undefined,
  live: readonly Version[],
  context: Vector,
): Version["blindSpots"] {
  if (version.isWithdrawal) return undefined;
  const bases = base === undefined ? [] : [base];
  const covered = [...bases, ...live.filter(({ vector }) => covers(context, vector))];
  const own = version.start ? blindSpotOf(version, [...bases, ...live], version.start) : [];
  const spots = [...covered.flatMap(({ blindSpots = [] }) => blindSpots), ...own];
  // The context also covers other content that the writer has forgotten.
  const parents = covered.filter(
    ({ content }) => content.kind === "deleted" || hasSameBytes(content, base?.content ?? absent),
  );
  return inheritBlindSpots(spots, parents);
}

/** Writes an edit of the base. `onWritten` runs in the transaction of the write. */
export function pathWrite(
  path: string,
  edit: Edit,
  base: Ancestor | undefined,
  onWritten: (version: Version, concurrent: readonly Version[]) => void,
): DeferredWrite {
  const { content, mtimeMs, isMerge, editor, sides, isSuspect, isWithdrawal } = edit;
  const mergeId = base?.mergeId;
  const hasAccess = content.kind === "file" || content.kind === "directory";
  const paths = hasAccess ? (edit.formerPaths ?? base?.formerPaths) : undefined;
  const formerPaths = paths && validPaths(paths);
  const bodyOf = ({ branch, blindSpots }: Pick<Version, "branch" | "blindSpots">): Uint8Array =>
    encodeUtf8(
      JSON.stringify({
        ...content,
        mtimeMs,
        ...(isMerge && { isMerge }),
        mergeId,
        branch,
        blindSpots,
        editor,
        sides,
        formerPaths,
        isSuspect,
        isWithdrawal,
      }),
    );
  const key = { class: space.class, type: pathType, key: path };
  const writers = Object.keys(base?.vector ?? {}).length + 4;
  const spots = (base?.blindSpots?.length ?? 0) + 2;
  let written: Parameters<typeof onWritten>;
  return {
    ...key,
    bytes:
      bodyOf({}).length +
      blindSpotBytes * spots +
      2 * branchChars +
      3 * path.length +
      48 * writers +
      entryOverheadBytesMax,
    onlyRemoves: content.kind === "deleted",
    make: (live, at) => {
      const rows = [...live];
      const before = versionsOf(rows);
      // A deletion of a merge's result beats the merge, even if it arrived first.
      const beatsThis = ({ content: other }: Version): boolean =>
        isMerge && other.kind === "deleted" && other.removed === bytesId(content);
      // An absent member must still hear of each withdrawal.
      const covered = before.filter(
        (other) => !beatsThis(other) && !(isWithdrawal && other.isWithdrawal),
      );
      // this node's offline writes may have got earlier timestamps since, see unshared-writes.ts
      const context = stampsOf(contextOf(base, covered))
        .map(({ writer, stamp }) => ({ writer, stamp: stamp < at.stamp ? stamp : at.stamp - 1n }))
        .toSorted((a, b) => compareBytes(a.writer, b.writer));
      if (context.length > limits.contextWritersMax) return undefined;
      const [vector, author] = [vectorFrom([...context, at]), authorOf(at.writer)];
      const [seen, self] = [vectorFrom(context), writerText(at.writer)];
      const skipsOwn = before.some((other) => (other.vector[self] ?? "") > (seen[self] ?? ""));
      const branch = skipsOwn ? timestampText(at.stamp) : base?.branch;
      const atMs = timestampMs(at.stamp);
      const blindSpots = blindSpotsOf({ ...edit, author, atMs }, base, before, seen);
      const version = {
        content,
        mtimeMs,
        isMerge,
        mergeId,
        vector,
        author,
        atMs,
        branch,
        blindSpots,
        sides,
        formerPaths,
        isSuspect,
      };
      written = [version, before.filter((other) => !covers(seen, other.vector))];
      const epoch = epochField(epochOf(rows));
      return {
        ...key,
        body: bodyOf(version),
        epoch,
        context: context.length === 0 ? undefined : context,
      };
    },
    onAccepted: () => onWritten(...written),
  };
}
