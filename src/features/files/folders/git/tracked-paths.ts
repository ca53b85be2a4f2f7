/** Lists what a working copy tracks, from its index in versions 2 to 4 (https://git-scm.com/docs/gitformat-index). */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { quotePath } from "../../../../core/errors.ts";
import { fileProblem } from "../../../../host/files.ts";
import { parentOf } from "../model/paths.ts";
import { unusableBecause, type WorkingCopy } from "./working-copy.ts";

const headerBytes = 12;
const statBytes = 40;
const extendedFlag = 0x4000;

/** `link` is the extension by which a split index names the shared one. */
type Index = { readonly paths: string[]; readonly link: Buffer | undefined };

/** The tracked files and the directories above them, in the given spelling. Throws `BAD_FILE` if the index cannot be read. */
export function trackedPaths(copy: WorkingCopy, spell: (path: string) => string): Set<string> {
  const tracked = new Set<string>();
  for (const file of trackedFiles(copy)) {
    for (let path = spell(file); path !== "" && !tracked.has(path); path = parentOf(path))
      tracked.add(path);
  }
  return tracked;
}

function trackedFiles({ gitDir, settings }: WorkingCopy): string[] {
  const file = join(gitDir, "index");
  if (!existsSync(file)) return [];
  const format = settings.findLast(({ key }) => key === "extensions.objectformat");
  const hashBytes = format?.value === "sha256" ? 32 : 20;
  try {
    const { paths, link } = parseIndex(readFileSync(file), hashBytes);
    if (link === undefined || link.subarray(0, hashBytes).every((byte) => byte === 0)) return paths;
    const shared = join(gitDir, `sharedindex.${link.toString("hex", 0, hashBytes)}`);
    const all = parseIndex(readFileSync(shared), hashBytes).paths;
    const deleted = new Set(bitsOf(link.subarray(hashBytes), all.length));
    return [...paths, ...all.filter((_, at) => !deleted.has(at))];
  } catch (error) {
    const problem = error instanceof RangeError ? "it is damaged" : fileProblem(error);
    throw unusableBecause(`cannot tell from ${quotePath(file)} what git tracks: ${problem}`);
  }
}

/** Throws a `RangeError` if it is damaged. */
function parseIndex(bytes: Buffer, hashBytes: number): Index {
  const version = bytes.readUInt32BE(4);
  if (bytes.toString("latin1", 0, 4) !== "DIRC" || version < 2 || version > 4)
    throw new RangeError("unknown format");
  const paths: string[] = [];
  let at = headerBytes;
  // Slices of one string, with a character for each byte, cost a fraction of a buffer for each path.
  const text = bytes.toString("latin1");
  let name = "";
  for (let left = bytes.readUInt32BE(8); left > 0; left--) {
    const start = at;
    at += statBytes + hashBytes;
    at += bytes.readUInt16BE(at) & extendedFlag ? 4 : 2;
    // Version 4 says how many bytes to drop from the previous path, and has only those that follow.
    let dropped = version === 4 ? bytes.readUInt8(at) & 0x7f : name.length;
    if (version === 4)
      while (bytes.readUInt8(at++) & 0x80)
        dropped = (dropped + 1) * 0x80 + (bytes.readUInt8(at) & 0x7f);
    const end = text.indexOf("\0", at);
    if (end < 0 || dropped > name.length) throw new RangeError("bad path");
    name = name.slice(0, name.length - dropped) + text.slice(at, end);
    paths.push(/[^\0-\x7f]/.test(name) ? Buffer.from(name, "latin1").toString() : name);
    at = version === 4 ? end + 1 : start + ((end - start + 8) & ~7);
  }
  for (let end = at; at + 8 + hashBytes <= bytes.length; at = end) {
    end = at + 8 + bytes.readUInt32BE(at + 4);
    if (text.startsWith("link", at)) return { paths, link: bytes.subarray(at + 8, end) };
  }
  return { paths, link: undefined };
}

/** The positions below `count` that are set in an EWAH bitmap: runs of equal words, each followed by some literal ones. */
function* bitsOf(bitmap: Buffer, count: number): Generator<number> {
  const wordAt = (at: number): bigint => bitmap.readBigUInt64BE(8 + 8 * at);
  const words = bitmap.length === 0 ? 0 : bitmap.readUInt32BE(4);
  for (let at = 0, position = 0; at < words;) {
    const run = wordAt(at++);
    const runEnd = Math.min(position + 64 * Number((run >> 1n) & 0xffff_ffffn), count);
    for (; position < runEnd; position++) if (run & 1n) yield position;
    for (let left = run >> 33n; left > 0n; left--) {
      const word = wordAt(at++);
      for (let bit = 0n; bit < 64n; bit++, position++) if ((word >> bit) & 1n) yield position;
    }
  }
}
