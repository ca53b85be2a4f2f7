/** Reads all files of a folder back, and compares each with its record. */
import { createYielder } from "../../../core/concurrency.ts";
import type { ProgressCount } from "../transfer/progress.ts";
import type { Cause } from "./disk/causes.ts";
import { type FileStat, isSameFile } from "./disk/file-system.ts";
import type { Found } from "./disk/listings.ts";
import { hashFiles } from "./disk/hash-files.ts";
import type { Engine } from "./engine/engine.ts";
import { checkMarker } from "./engine/marker.ts";
import type { EngineDeps } from "./engine/parts.ts";
import { isSilentChange, whyDamaged } from "./engine/rot.ts";
import { folderLimits } from "./limits.ts";
import { buildHashLists, type FileContent, hasSameBytes } from "./model/content.ts";
import type { Verification } from "./schema.ts";
import type { Base } from "./store/folder-index.ts";
import type { Rot } from "./store/rot-rows.ts";

export type VerifyDeps = Pick<EngineDeps, "chunkBytes" | "clock" | "disk" | "index" | "state"> & {
  /** Undefined while the folder is paused. */
  engine():
    | Pick<Engine, "afterPass" | "failure" | "isRepairing" | "problemOf" | "retryNow">
    | undefined;
};

type File = {
  readonly path: string;
  readonly base: Base;
  readonly at: string;
  readonly stat: FileStat;
};
type Finding = Verification["findings"][number];
/** What a file has, or why it cannot be read. Undefined if it has changed meanwhile. */
type Reading =
  | FileContent
  | { readonly kind: "unknown"; readonly reason: string; readonly isIoError: boolean }
  | undefined;

const pollMs = 100;

/** Damaged files are no longer served or confirmed. Only with `repair` are they replaced. Rejects with `UnknownDirectory`. */
export async function verifyFolder(
  deps: VerifyDeps,
  repair: boolean,
  progress: ProgressCount,
  signal: AbortSignal,
): Promise<Verification> {
  await checkMarker(deps);
  progress.total = deps.index.totals.bytes;
  const findings: Finding[] = [];
  let files = 0;
  for await (const batch of batchesOf(deps)) {
    files += batch.length;
    const readings = await readAll(deps, batch, signal, (bytes) => (progress.bytes += bytes));
    for (const file of batch) {
      const isIntact = isRecorded(file, readings.get(file)) && !deps.index.rot.all.has(file.path);
      const finding = isIntact ? undefined : await examine(deps, file, repair, signal);
      if (finding !== undefined) findings.push(finding);
    }
  }
  // The files of a disk that has gone meanwhile would look deleted.
  await checkMarker(deps);
  return {
    files,
    bytes: progress.bytes,
    findings: repair ? await withRepairs(deps, findings, signal) : findings,
  };
}

async function* batchesOf({ clock, index }: VerifyDeps): AsyncGenerator<File[]> {
  const breathe = createYielder(clock);
  const files: File[] = [];
  for (const parent of index.parents()) {
    for (const [path, base] of await index.readChildren(parent, breathe))
      if (base.content.kind === "file" && base.stat)
        files.push({ path, base, at: path, stat: base.stat });
    while (files.length >= folderLimits.batchPaths) yield files.splice(0, folderLimits.batchPaths);
    await breathe();
  }
  yield files;
}

const isRecorded = ({ base }: File, reading: Reading): boolean =>
  reading?.kind === "file" && hasSameBytes(reading, base.content);

async function readAll(
  deps: VerifyDeps,
  files: readonly File[],
  signal: AbortSignal,
  onRead: (bytes: number) => void = () => undefined,
): Promise<Map<File, Reading>> {
  const readings = new Map<File, Reading>();
  const pace = {
    sliceChunks: folderLimits.sliceChunks,
    isOver: () => false,
    onRead,
    onFailure: (file: File, reason: string, cause: Cause | undefined) =>
      void readings.set(file, { kind: "unknown", reason, isIoError: cause === "ioError" }),
  };
  for await (const [file, hashes] of hashFiles(deps, files, pace, signal)) {
    const { root: hash } = buildHashLists(hashes, deps.chunkBytes);
    readings.set(file, { ...(file.base.content as FileContent), hash });
  }
  return readings;
}

/** Looks the file up under any spelling, and reads it a second time. Resolves with undefined if it is intact after all. */
async function examine(
  deps: VerifyDeps,
  { path }: File,
  repair: boolean,
  signal: AbortSignal,
): Promise<Finding | undefined> {
  const { disk, index } = deps;
  const [found] = (await disk.inspect([path])).found as [Found];
  // The engine may have replaced it since the batch was listed.
  const base = index.base(path);
  if (base?.stat === undefined || base.content.kind !== "file") return undefined;
  if (found.kind === "unknown") return { path, kind: "unreadable", reason: found.reason };
  if (found.kind !== "file")
    return { path, kind: "changed", reason: "it was deleted or replaced here" };
  const edited: Finding = { path, kind: "changed", reason: "it was edited here" };
  if (found.stat.size !== base.stat.size) return edited;
  const file = { path, base, at: found.at, stat: found.stat };
  const reading = (await readAll(deps, [file], signal)).get(file);
  const known = index.rot.all.get(path);
  if (isRecorded(file, reading)) {
    if (known !== undefined) index.rot.report(path, undefined);
    return undefined;
  }
  if (reading?.kind === "unknown" && !(reading.isIoError && isSameFile(base.stat, found.stat)))
    return { path, kind: "unreadable", reason: reading.reason };
  if (reading === undefined || index.base(path)?.id !== base.id) return edited;
  const content = reading.kind === "file" ? reading : undefined;
  if (content !== undefined && !isDamaged(deps, file, content)) return edited;
  const rot: Rot = {
    id: base.id,
    stat: found.stat,
    found: content,
    action: repair ? "repair" : (known?.action ?? "hold"),
  };
  index.rot.report(path, rot);
  return { path, kind: "damaged", reason: whyDamaged(rot) };
}

function isDamaged(
  { index }: VerifyDeps,
  { path, base, stat }: File,
  content: FileContent,
): boolean {
  const known = index.rot.all.get(path)?.found;
  return (
    isSilentChange(base, { content, stat }, true) ||
    (known !== undefined && hasSameBytes(known, content))
  );
}

/** Waits until each damaged file is replaced, or the attempt has failed. */
async function withRepairs(
  deps: VerifyDeps,
  findings: readonly Finding[],
  signal: AbortSignal,
): Promise<Finding[]> {
  const { clock, index } = deps;
  const open = (): Finding[] => findings.filter(({ path }) => index.rot.all.has(path));
  deps.engine()?.retryNow();
  for (let engine = deps.engine(); engine && open().length > 0; engine = deps.engine()) {
    await engine.afterPass();
    if (engine.failure !== undefined || !open().some(({ path }) => engine.isRepairing(path))) break;
    await clock.sleep(pollMs, signal);
  }
  return findings.map((finding) => {
    const { path, kind } = finding;
    if (kind !== "damaged") return finding;
    if (!index.rot.all.has(path)) return { ...finding, kind: "repaired" };
    const why = deps.engine()?.problemOf(path)?.reason ?? "the folder has stopped";
    return { ...finding, reason: `${finding.reason}; ${why}` };
  });
}
