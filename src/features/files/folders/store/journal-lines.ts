/** The lines of a folder's journal. Layout: docs/reference/formats/storage.md, "Folders". */
import { crc32 } from "node:zlib";
import type { Base, PastVersion } from "./folder-index.ts";

export const journalFormat = 1;

/** Ends each write. The lines before it describe the index at this counter of the marker; `stale` of them are outdated by later ones. */
export type Checkpoint = {
  readonly format: typeof journalFormat;
  readonly counter: number;
  readonly lines: number;
  readonly stale: number;
};

/** `text` has the bytes of mergeable text, in base64. */
export type PathLine = { readonly path: string; readonly text?: string | undefined } & (
  | { readonly base: Base | null; readonly isShelved?: true }
  | { readonly past: PastVersion }
);

export type Line = Checkpoint | PathLine;

const sumOf = (json: string): string => crc32(json).toString(16).padStart(8, "0");

export function encodeLines(lines: readonly Line[]): Uint8Array {
  const texts = lines.map((line) => JSON.stringify(line));
  return new TextEncoder().encode(texts.map((json) => `${sumOf(json)} ${json}\n`).join(""));
}

/** Skips lines that are cut or damaged. */
export function decodeLines(bytes: Uint8Array): Line[] {
  return new TextDecoder()
    .decode(bytes)
    .split("\n")
    .filter((text) => text.startsWith(`${sumOf(text.slice(9))} {`))
    .map((text) => JSON.parse(text.slice(9)) as Line);
}
