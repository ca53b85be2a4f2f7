/** The files in a folder's history: their names, and what their stat data says about late writes. */
import { historyDirectory } from "../disk/folder-disk.ts";
import type { Found } from "../disk/listings.ts";
import type { Content } from "../model/content.ts";
import { childOf, nameOf, taggedName } from "../model/paths.ts";
import type { PastVersion } from "../store/folder-index.ts";
import type { EngineDeps } from "./parts.ts";

export type Entry = readonly [path: string, past: PastVersion];
/** A file in history whose row is lost, with what its name tells. */
export type Stray = {
  readonly file: string;
  readonly name: string;
  readonly digest: string | undefined;
  readonly displacedMs: number;
};

const clockTickMs = 20;

export const digestOf = (content: Content): string =>
  content.kind === "file" ? `_${content.hash.slice(0, 8)}` : "";

/**
 * The time and the digest tell the age of a file whose row is lost, and whether it has changed. The
 * name is for people. It all fits eCryptfs's 143 bytes.
 */
export function historyFileOf(
  path: string,
  content: Content,
  { clock, random }: Pick<EngineDeps, "clock" | "random">,
): string {
  const name = taggedName(nameOf(path), "", 96).replace(/[. ]$/, "_");
  return childOf(
    historyDirectory,
    `${Math.floor(clock.wallMs())}-${random.bytes(6).toHex()}${digestOf(content)}-${name}`,
  );
}

/** Undefined for a file that a user has put there. */
export function strayAt(file: string): Stray | undefined {
  const [, time, digest, name] = /^(\d{13})-\w+?(_\w+)?-(.+)/s.exec(nameOf(file)) ?? [];
  return name === undefined ? undefined : { file, name, digest, displacedMs: Number(time) };
}

/** A later modification time than this shows a late write. */
export const untouchedUntilMs = ({ displacedMs }: Stray): number => displacedMs - clockTickMs;

export function hasChanged(found: Found, { stat, isRacy = false }: PastVersion): boolean {
  if (found.kind !== "file") return false;
  return isRacy || found.stat.size !== stat?.size || found.stat.mtimeMs !== stat.mtimeMs;
}
