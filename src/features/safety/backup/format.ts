/**
 * The file format of backups: the records of a node, then a checksum. It is written and read as a stream, so that
 * neither side holds more than one record. The last 32 bytes are the SHA-256 of everything before them, in this and all
 * later versions, so that any reader can tell a newer file from a damaged one. Layout: docs/reference/formats/storage.md, "Backup".
 */
import { createHash } from "node:crypto";
import {
  badFormat,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../../core/codec.ts";
import { fromHex } from "../../../core/hex.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { hashBytes } from "../../../core/ids.ts";
import { checkJsonBudget } from "../../../core/json-budget.ts";
import { limits } from "../../../core/limits.ts";
import { parseObject } from "../../../core/network-file.ts";
import type { PeerId } from "../../../core/ports.ts";
import {
  type NamespaceDigest,
  readFirstLayoutEnd,
} from "../../../migrations/schema-2/backup-end.ts";
import type { StateHash } from "../../../state/storage/fingerprints.ts";

/** Names the node that was backed up. */
export type BackupInfo = {
  /** Version of Coterie that wrote it. */
  readonly version: string;
  /** Unix ms when the backup began. */
  readonly createdAt: number;
  /** @internal Unix ms when the node was last in sync with another, or 0 if never. Releases up to 0.4.0 omit it. */
  readonly equalMs?: number;
  readonly peerId: PeerId;
  readonly name: string;
  /** `id` in hexadecimal. */
  readonly network: { readonly id: string; readonly name: string };
  /** Present if the keys need the node's passphrase. It says what reports would otherwise read from them. */
  readonly encrypted?: { readonly owner: boolean };
  /** How many private namespaces it has; absent if none. */
  readonly privateNamespaces?: number;
  /** Present if the state or a private namespace was waiting to be filled by other members, as after a repair. */
  readonly unsynced?: true;
};

/** The files that a passphrase protects. */
export const secretFiles: readonly string[] = ["identity.key", "network.json"];

/** One `info`, then files and bundles, then one `end`. */
export type BackupRecord =
  | { readonly kind: "info"; readonly info: BackupInfo }
  | { readonly kind: "file"; readonly name: string; readonly text: string }
  /** `entries` counts those in the bundles, including overwritten ones. */
  | { readonly kind: "bundles"; readonly entries: number; readonly bundles: readonly Uint8Array[] }
  /** Of a private namespace, by its id. Each has at least one such record. */
  | { readonly kind: "scope"; readonly scope: string; readonly bundles: readonly Uint8Array[] }
  /** `ofSchema2` is present in the first layout, whose content needs a migration. */
  | {
      readonly kind: "end";
      readonly sum: StateHash;
      readonly ofSchema2?: readonly NamespaceDigest[];
    };

const backupMagic = encodeUtf8("coterie backup\n");
/** A backup has the lowest version that can hold it, so that earlier releases read as many as they can. */
const versions = { plain: 1, encrypted: 2, withScopes: 3 };
const backupHeaderBytes = backupMagic.length + 2;
const noBytes = new Uint8Array(0);

/** The bytes of a backup, one chunk for each record. */
export async function* encodeBackup(
  records: AsyncIterable<BackupRecord> | Iterable<BackupRecord>,
): AsyncGenerator<Uint8Array, void> {
  const hash = createHash("sha256");
  let isFirst = true;
  for await (const record of records) {
    const chunk = concatBytes(isFirst ? headerFor(record) : noBytes, encodeRecord(record));
    isFirst = false;
    hash.update(chunk);
    yield record.kind === "end" ? concatBytes(chunk, hash.digest()) : chunk;
  }
}

function headerFor(first: BackupRecord): Uint8Array {
  const { encrypted, privateNamespaces } = first.kind === "info" ? first.info : ({} as BackupInfo);
  const withoutScopes = encrypted ? versions.encrypted : versions.plain;
  const version = privateNamespaces === undefined ? withoutScopes : versions.withScopes;
  return new BinaryWriter().bytes(backupMagic).u16(version).finish();
}

type ExpectedPart = "header" | "record" | "body" | "checksum" | "nothing" | "newer version";

/**
 * Decodes the records of a backup from chunks of any size. Trust them only after `finish` has checked the checksum. Both
 * methods throw `BAD_BACKUP` for a file that is not a backup, truncated or damaged, and `STORE_VERSION` for a newer one.
 */
export class BackupReader {
  readonly #hash = createHash("sha256");
  /** The last 32 bytes so far, which are the checksum if the file ends here. */
  #tail = noBytes;
  #parts: Uint8Array[] = [];
  #held = 0;
  #bytes = 0;
  #version = versions.plain;
  #awaits: ExpectedPart = "header";
  #need = backupHeaderBytes;
  #kind: BackupRecord["kind"] | undefined;
  #hasInfo = false;

  /** Read so far. */
  get bytes(): number {
    return this.#bytes;
  }

  push(chunk: Uint8Array): BackupRecord[] {
    this.#digest(chunk);
    this.#bytes += chunk.length;
    const records: BackupRecord[] = [];
    if (this.#awaits === "newer version") return records;
    this.#parts.push(chunk);
    this.#held += chunk.length;
    while (this.#held > 0 && this.#held >= this.#need) {
      const record = this.#step();
      if (record !== undefined) records.push(record);
    }
    return records;
  }

  /** Call it at the end of the file. Returns the checksum. */
  finish(): Uint8Array {
    const isSound = equals(new Uint8Array(this.#hash.digest()), this.#tail);
    switch (this.#awaits) {
      case "nothing":
        return isSound ? this.#tail : throwBadBackup("it is damaged: the checksum does not match");
      case "newer version":
        if (isSound) throw newerVersionError(this.#version);
        return throwBadBackup("it is damaged or truncated");
      default:
        if (this.#awaits === "header" && !startsWithMagic(this.#take(this.#held)))
          throwNotABackup();
        return throwBadBackup(`it is truncated after ${this.#bytes} bytes`);
    }
  }

  #step(): BackupRecord | undefined {
    if (this.#awaits === "body") return this.#readBody(this.#take(this.#need));
    if (this.#awaits === "header") this.#readHeader(this.#take(backupHeaderBytes));
    else if (this.#awaits === "record") this.#readRecordHeader(this.#take(recordHeaderBytes));
    else if (this.#awaits === "checksum") this.#skipChecksum();
    else if (this.#awaits === "nothing")
      throwBadBackup("it is damaged: there is data after its end");
    else this.#take(this.#held);
    return undefined;
  }

  #readHeader(header: Uint8Array): void {
    if (!startsWithMagic(header)) throwNotABackup();
    this.#version = new BinaryReader(header.subarray(backupMagic.length)).u16();
    if (Object.values(versions).includes(this.#version)) this.#await("record", recordHeaderBytes);
    else this.#await("newer version", 0);
  }

  #readRecordHeader(bytes: Uint8Array): void {
    const header = new BinaryReader(bytes);
    this.#kind = recordKinds[header.u8() - 1];
    const length = header.u32();
    if (this.#kind === undefined || length > limits.backupRecordBytesMax) {
      throwBadBackup(`it is damaged: invalid record header before byte ${this.#at}`);
    }
    if (this.#hasInfo === (this.#kind === "info")) {
      throwBadBackup("it is damaged: it must begin with its only info record");
    }
    this.#await("body", length);
  }

  #readBody(body: Uint8Array): BackupRecord {
    try {
      const record = decodeRecord(this.#kind!, body);
      this.#hasInfo = true;
      if (record.kind === "end") this.#await("checksum", hashBytes);
      else this.#await("record", recordHeaderBytes);
      return record;
    } catch (error) {
      const { message } = toCoterieError(error);
      return throwBadBackup(`it is damaged: invalid record before byte ${this.#at}: ${message}`);
    }
  }

  /** `finish` compares it, from the tail. */
  #skipChecksum(): void {
    this.#take(hashBytes);
    this.#await("nothing", 0);
  }

  #await(what: ExpectedPart, bytes: number): void {
    this.#awaits = what;
    this.#need = bytes;
  }

  /** Offset of the next byte to decode. */
  get #at(): number {
    return this.#bytes - this.#held;
  }

  #digest(chunk: Uint8Array): void {
    if (chunk.length < hashBytes) {
      const all = concatBytes(this.#tail, chunk);
      const cut = Math.max(0, all.length - hashBytes);
      this.#hash.update(all.subarray(0, cut));
      this.#tail = all.slice(cut);
    } else {
      this.#hash.update(this.#tail).update(chunk.subarray(0, -hashBytes));
      this.#tail = Uint8Array.from(chunk.subarray(-hashBytes));
    }
  }

  #take(length: number): Uint8Array {
    const [first = noBytes] = this.#parts;
    if (first.length < length) this.#parts = [concatBytes(...this.#parts)];
    const [all = noBytes] = this.#parts;
    if (all.length === length) this.#parts.shift();
    else this.#parts[0] = all.subarray(length);
    this.#held -= length;
    return all.subarray(0, length);
  }
}

function throwBadBackup(reason: string): never {
  throw new CoterieError("BAD_BACKUP", reason);
}

function throwNotABackup(): never {
  return throwBadBackup("it is not a Coterie backup");
}

function newerVersionError(found: number): CoterieError {
  const message = `it has format version ${found}; this Coterie reads up to version ${versions.withScopes}`;
  return new CoterieError("STORE_VERSION", message, { hint: "install a newer version of coterie" });
}

/** True when the bytes begin like a backup, even if there are fewer than the magic has. */
function startsWithMagic(bytes: Uint8Array): boolean {
  const length = Math.min(bytes.length, backupMagic.length);
  return length > 0 && equals(bytes.subarray(0, length), backupMagic.subarray(0, length));
}

/** A file record that is not restored. It has the digests of private namespaces. */
export const namespacesFile = "namespaces.json";

/** By the ids of the private namespaces. Releases up to 0.7.0 wrote none. */
export type ScopeSums = Readonly<Record<string, StateHash>>;

/** `text` is that of `namespacesFile`. */
export function scopeSumsIn(text = "{}"): ScopeSums {
  return (parseObject(text)["scopes"] ?? {}) as ScopeSums;
}

/** True for the name of a file that a backup may hold: one directly in the data directory. */
export function isBackupFile(name: string): boolean {
  return /^[a-z][a-z0-9-]*\.(?:json|key|toml)$/.test(name);
}

const recordKinds = [
  "info",
  "file",
  "bundles",
  "end",
  "scope",
] as const satisfies BackupRecord["kind"][];
const recordHeaderBytes = 5;

/** Kind u8, length u32, body. */
function encodeRecord(record: BackupRecord): Uint8Array {
  const body = encodeBody(record);
  const kind = recordKinds.indexOf(record.kind) + 1;
  return new BinaryWriter().u8(kind).u32(body.length).bytes(body).finish();
}

function encodeBody(record: BackupRecord): Uint8Array {
  const out = new BinaryWriter();
  if (record.kind === "info") {
    out.text(JSON.stringify(record.info));
  } else if (record.kind === "file") {
    out.prefixedText(record.name).text(record.text);
  } else if (record.kind === "bundles" || record.kind === "scope") {
    if (record.kind === "scope") out.bytes(fromHex(record.scope));
    else out.varint(record.entries);
    for (const bundle of record.bundles) out.prefixed(bundle);
  } else {
    out.bytes(fromHex(record.sum.digest)).varint(record.sum.entries);
  }
  return out.finish();
}

/** Throws `BAD_FORMAT` or `TOO_LARGE`. Bundles are views into the body and are not checked. */
function decodeRecord(kind: BackupRecord["kind"], body: Uint8Array): BackupRecord {
  const reader = new BinaryReader(body);
  if (kind === "info") return { kind, info: decodeInfo(decodeText(body)) };
  if (kind === "file") {
    const name = decodeUtf8(reader.prefixed(body.length));
    if (!isBackupFile(name)) badFormat("invalid file name");
    return { kind, name, text: decodeText(reader.bytes(reader.remaining)) };
  }
  if (kind === "end") {
    const digest = reader.bytes(hashBytes).toHex();
    const ofSchema2 = readFirstLayoutEnd(reader);
    const entries = ofSchema2?.reduce((sum, each) => sum + each.entries, 0) ?? reader.varint();
    reader.end();
    return { kind, sum: { digest, entries }, ...(ofSchema2 && { ofSchema2 }) };
  }
  const head =
    kind === "scope"
      ? { kind, scope: reader.bytes(hashBytes).toHex() }
      : { kind, entries: reader.varint() };
  const bundles: Uint8Array[] = [];
  while (reader.remaining > 0) bundles.push(reader.prefixed(body.length));
  return { ...head, bundles };
}

/** Most texts of a backup are parsed as JSON later. */
function decodeText(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  checkJsonBudget(text, limits.jsonBudget);
  return text;
}

function decodeInfo(text: string): BackupInfo {
  const fields = parseObject(text);
  const { version, createdAt, equalMs, peerId, name, network, encrypted, privateNamespaces } =
    fields;
  const { id, name: networkName } = fieldsOf(network);
  if (typeof createdAt !== "number") badFormat("createdAt must be a number");
  return {
    version: textOf(version),
    createdAt,
    ...(Number.isSafeInteger(equalMs) && { equalMs: Math.max(0, equalMs as number) }),
    peerId: textOf(peerId),
    name: textOf(name),
    network: { id: textOf(id), name: textOf(networkName) },
    ...(encrypted !== undefined && { encrypted: { owner: fieldsOf(encrypted)["owner"] === true } }),
    ...(typeof privateNamespaces === "number" && { privateNamespaces }),
    ...(fields["unsynced"] === true && { unsynced: true }),
  };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) badFormat("the info must be an object");
  return value as Record<string, unknown>;
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : badFormat("the info has a field that is not text");
}
