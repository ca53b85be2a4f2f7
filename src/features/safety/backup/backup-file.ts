/** Reads a backup from a file, and checks that its parts belong together. */
import { type FileHandle, open } from "node:fs/promises";
import { pipe } from "it-pipe";
import type { Decryption } from "../../../cli/age/decrypt.ts";
import { badFormat } from "../../../core/codec.ts";
import { fromHex } from "../../../core/hex.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Identity } from "../../../core/identity.ts";
import {
  decryptFile,
  passphraseOfEnvironment,
  unwrapKey,
} from "../../../host/data-dir/passphrase.ts";
import { errnoOf, fileError } from "../../../host/files.ts";
import type { NamespaceDigest } from "../../../migrations/schema-2/backup-end.ts";
import { fromSchema2 } from "../../../migrations/schema-2/step.ts";
import type { MigrationStep } from "../../../migrations/step.ts";
import type { StateHash } from "../../../state/storage/fingerprints.ts";
import { isVoterFile } from "./voter-files.ts";
import {
  type BackupInfo,
  BackupReader,
  type BackupRecord,
  namespacesFile,
  type ScopeSums,
  scopeSumsIn,
  secretFiles,
} from "./format.ts";
import { checkIdentityFiles } from "./small-files.ts";

/** Called with the number of bytes read so far, and the size of the file. */
export type OnProgress = (progress: { readonly bytes: number; readonly of: number }) => void;

/** A file that was read to its end and matched its checksum. */
type VerifiedFile = { readonly bytes: number; readonly checksum: Uint8Array };

const readChunkBytes = 256 * 1024;

export class BackupFile {
  readonly path: string;
  readonly #handle: FileHandle;
  readonly #onProgress: OnProgress;
  readonly #decryption: Decryption | undefined;

  /** Throws `NOT_FOUND` or `BAD_DATA_DIR` for what cannot be read. */
  static async open(
    path: string,
    onProgress: OnProgress = () => undefined,
    decryption?: Decryption,
  ): Promise<BackupFile> {
    try {
      return new BackupFile(path, await open(path, "r"), onProgress, decryption);
    } catch (error) {
      if (errnoOf(error) !== "ENOENT") throw fileError("read", path, error);
      throw new CoterieError("NOT_FOUND", `there is no file ${path}`, { cause: error });
    }
  }

  private constructor(
    path: string,
    handle: FileHandle,
    onProgress: OnProgress,
    decryption?: Decryption,
  ) {
    this.#decryption = decryption;
    this.path = path;
    this.#handle = handle;
    this.#onProgress = onProgress;
  }

  /**
   * Calls `visit` with each record; it throws `BAD_FORMAT` for an invalid one. Throws `BAD_BACKUP` and `STORE_VERSION`
   * with the name of the file.
   */
  async read(visit: (record: BackupRecord) => void): Promise<VerifiedFile> {
    const reader = new BackupReader();
    try {
      await pipe(
        this.#chunks(),
        async function* decode(chunks) {
          for await (const chunk of chunks) yield reader.push(chunk);
        },
        async (batches) => {
          for await (const records of batches) for (const record of records) visit(record);
        },
      );
      return { bytes: reader.bytes, checksum: reader.finish() };
    } catch (error) {
      throw this.withFileName(error);
    }
  }

  /** Reports progress when the records of a chunk have been handled. */
  async *#chunks(): AsyncGenerator<Uint8Array, void> {
    const { size } = await this.#handle.stat();
    const at = { bytes: 0 };
    let reported = 0;
    const stored = this.#storedChunks(at);
    for await (const chunk of this.#decryption?.read(stored) ?? stored) {
      yield chunk;
      if (at.bytes > reported) this.#onProgress({ bytes: (reported = at.bytes), of: size });
    }
  }

  async *#storedChunks(at: { bytes: number }): AsyncGenerator<Uint8Array, void> {
    for (;;) {
      const buffer = new Uint8Array(readChunkBytes);
      const { bytesRead } = await this.#handle.read(buffer, 0, readChunkBytes, at.bytes);
      if (bytesRead === 0) return;
      at.bytes += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }

  badBackup(reason: string): CoterieError {
    return new CoterieError("BAD_BACKUP", `${this.path}: ${reason}`);
  }

  /** Adds the name of the file to an error about its content. */
  withFileName(error: unknown): unknown {
    if (!(error instanceof CoterieError)) {
      return errnoOf(error) === undefined ? error : fileError("read", this.path, error);
    }
    const { code, message, hint } = error;
    if (code === "BAD_FORMAT") return this.badBackup(`it is invalid: ${message}`);
    if (code !== "BAD_BACKUP" && code !== "STORE_VERSION") return error;
    const options = hint === undefined ? {} : { hint };
    return new CoterieError(code, `${this.path}: ${message}`, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close();
  }
}

/** Everything in a backup except its bundles and the registers of councils. Its keys may be encrypted. */
export type StoredContent = VerifiedFile & {
  readonly info: BackupInfo;
  readonly sum: StateHash;
  readonly scopeSums: ScopeSums;
  readonly files: ReadonlyMap<string, string>;
  /** Only the first layout has them. */
  readonly namespaces: readonly NamespaceDigest[] | undefined;
  /** For a backup of an earlier release. `files` have passed through it. */
  readonly step: MigrationStep | undefined;
  /** 32 bytes. */
  readonly networkId: Uint8Array;
};

/** With the files decrypted. */
export type BackupContent = StoredContent & {
  /** Of the node that was backed up. */
  readonly identity: Identity;
  /** The key that they were encrypted with, if any. */
  readonly fileKey: Uint8Array | undefined;
};

/** Reads the whole file. */
export async function readBackupContent(backup: BackupFile): Promise<StoredContent> {
  const found: { info?: BackupInfo; end?: BackupRecord & { kind: "end" } } = {};
  const stored = new Map<string, string>();
  const sound = await backup.read((record) => {
    if (record.kind === "info") found.info = record.info;
    else if (record.kind === "file" && !isVoterFile(record.name))
      stored.set(record.name, record.text);
    else if (record.kind === "end") found.end = record;
  });
  try {
    const scopeSums = scopeSumsIn(stored.get(namespacesFile));
    stored.delete(namespacesFile);
    const { info = badFormat("no info"), end: { sum, ofSchema2 } = badFormat("no end") } = found;
    const step = ofSchema2 && fromSchema2;
    const files = step?.migrateFiles(stored) ?? stored;
    return {
      ...sound,
      info,
      sum,
      scopeSums,
      namespaces: ofSchema2,
      step,
      files,
      networkId: fromHex(info.network.id),
    };
  } catch (error) {
    throw backup.withFileName(error);
  }
}

/** Decrypts the keys if necessary, and checks that they belong to the backup. Throws `BAD_PASSPHRASE` or `BAD_BACKUP`. */
export async function unlockContent(
  backup: BackupFile,
  content: StoredContent,
  askPassphrase?: () => Promise<string>,
): Promise<BackupContent> {
  const files = new Map(content.files);
  let fileKey: Uint8Array | undefined;
  try {
    if (content.info.encrypted) {
      const passphrase = (await passphraseOfEnvironment()) ?? (await askPassphrase?.());
      if (!passphrase) {
        throw new CoterieError("BAD_PASSPHRASE", "this backup needs the passphrase of its node", {
          hint: "enter it on a terminal, or set COTERIE_PASSPHRASE or COTERIE_PASSPHRASE_FILE",
        });
      }
      fileKey = await unwrapKey("passphrase.key", files.get("passphrase.key"), passphrase);
      for (const name of secretFiles) {
        const text = decryptFile(fileKey, name, files.get(name) ?? "");
        files.set(name, text ?? badFormat(`${name} cannot be decrypted`));
      }
    }
    return { ...content, files, fileKey, identity: checkIdentityFiles(files, content.info) };
  } catch (error) {
    throw backup.withFileName(error);
  }
}
