/** The earlier versions of a folder's files, as a checkpoint lists them. Layout: docs/reference/formats/keepers.md. */
import { BinaryReader, BinaryWriter } from "../../../../core/codec.ts";
import { fromHex } from "../../../../core/hex.ts";
import { authorBytes, peerIdOf, publicKeyOf, writerBytes } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import type { WriterStamp } from "../../../../state/write.ts";
import { readId, readIds, writeIds } from "./commit.ts";

/** An entry for a path of a folder, without its signature. */
export type PathEntry = WriterStamp & { readonly encoded: Uint8Array };

/** `untilMs` is when it was replaced or deleted, in Unix ms. */
export type PastEntry = PathEntry & { readonly untilMs: number };

/** Sizes by id. */
export type Objects = ReadonlyMap<string, number>;

/** Versions that left the log at about the same time. Any writer can carry a section into a checkpoint, even if it cannot open it. */
export type Section = {
  /** When the last of its versions left, in Unix ms. */
  readonly leftAtMs: number;
  /** Who opens it, besides the root key. */
  readonly writers: readonly PeerId[];
  readonly packs: Objects;
  readonly segments: Objects;
  /** An age file with records. */
  readonly sealed: Uint8Array;
};

/** Versions that left up to `atMs` were dropped for room, which freed `bytes`. */
export type Cut = { readonly atMs: number; readonly bytes: number };

export type History = {
  /** The writers when the checkpoint was made. A member that gains access later must not decrypt earlier deletions. */
  readonly writers: readonly PeerId[];
  readonly cut: Cut;
  /** The objects of the sections that are known to be damaged. They stay for the sake of their intact blocks. */
  readonly damaged: readonly string[];
  /** The oldest first. */
  readonly sections: readonly Section[];
};

export const noHistory: History = {
  writers: [],
  cut: { atMs: 0, bytes: 0 },
  damaged: [],
  sections: [],
};

function writeList<Item>(
  out: BinaryWriter,
  items: readonly Item[],
  write: (item: Item) => unknown,
): void {
  out.u32(items.length);
  for (const item of items) write(item);
}

function readList<Item>(reader: BinaryReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = reader.u32(); left > 0; left--) items.push(read());
  return items;
}

export function encodeHistory({ cut, damaged, sections, writers }: History): Uint8Array {
  const out = new BinaryWriter();
  const writePeers = (peers: readonly PeerId[]): void =>
    writeList(out, peers, (peer) => out.bytes(publicKeyOf(peer)));
  writePeers(writers);
  writeIds(out.u48(cut.atMs).u48(cut.bytes), damaged);
  writeList(out, sections, (section) => {
    out.u48(section.leftAtMs);
    writePeers(section.writers);
    for (const objects of [section.packs, section.segments])
      writeList(out, [...objects], ([id, bytes]) => out.bytes(fromHex(id)).u32(bytes));
    out.prefixed(section.sealed);
  });
  return out.finish();
}

/** Throws `BAD_FORMAT`. */
export function decodeHistory(bytes: Uint8Array): History {
  const reader = new BinaryReader(bytes);
  const readPeers = (): PeerId[] => readList(reader, () => peerIdOf(reader.bytes(authorBytes)));
  const readObjects = (): Objects =>
    new Map(readList(reader, () => [readId(reader), reader.u32()]));
  return {
    writers: readPeers(),
    cut: { atMs: reader.u48(), bytes: reader.u48() },
    damaged: readIds(reader),
    sections: readList(reader, () => ({
      leftAtMs: reader.u48(),
      writers: readPeers(),
      packs: readObjects(),
      segments: readObjects(),
      sealed: reader.prefixed(bytes.length),
    })),
  };
}

export function writePathEntry(
  out: BinaryWriter,
  { encoded, stamp, writer }: PathEntry,
): BinaryWriter {
  return out.bytes(writer).u64(stamp).prefixed(encoded);
}

export function readPathEntry(reader: BinaryReader): PathEntry {
  return {
    writer: reader.bytes(writerBytes),
    stamp: reader.u64(),
    encoded: reader.prefixed(reader.remaining),
  };
}

export function encodePast(past: PastEntry): Uint8Array {
  return writePathEntry(new BinaryWriter().u48(past.untilMs), past).finish();
}

/** Throws `BAD_FORMAT`, also for the entry. */
export function decodePast(bytes: Uint8Array): PastEntry {
  const reader = new BinaryReader(bytes);
  const past = { untilMs: reader.u48(), ...readPathEntry(reader) };
  decodeEntry(past.encoded);
  return past;
}
