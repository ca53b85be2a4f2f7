/**
 * Encrypts the files that hold secrets of the node, if it has a passphrase, so that a stolen disk does not make its finder a
 * member of the network.
 *
 * The files are encrypted with a random key. `passphrase.key` holds this key, encrypted with another one that scrypt (RFC 7914)
 * derives from the passphrase. So changing the passphrase replaces one file, and a start derives one key. While the
 * passphrase is being set or removed, some of the files are encrypted and others are not; both kinds are always read.
 */
import { scrypt } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { promisify } from "node:util";
import { encodeUtf8 } from "../../core/codec.ts";
import { CoterieError, type ErrorCode } from "../../core/errors.ts";
import { fromHex } from "../../core/hex.ts";
import { bareLine } from "../../core/text-file.ts";
import { decrypt, encrypt } from "../aes-gcm.ts";
import { type DataDirPaths, dataDirPaths } from "./data-dir.ts";
import { checkIntact, writeCheckedFile } from "./file-checksums.ts";
import { readTextFile } from "../files.ts";
import { systemRandom } from "../system.ts";

const fileLabel = "coterie-encrypted-v1";
const passphraseLabel = "coterie-passphrase-v1";
const keyBytes = 32;
const saltBytes = 16;
/** Takes 128 MiB and about half a second. */
const scryptCost = { N: 2 ** 17, r: 8, p: 1, maxmem: 2 ** 28 };

/** The random keys of the data directories that this process has unlocked, by the paths of `passphrase.key`. */
const unlockedKeys = new Map<string, Uint8Array>();

export function hasPassphrase(paths: DataDirPaths): boolean {
  return existsSync(paths.passphrase);
}

/** From `COTERIE_PASSPHRASE`, or the first line of the file that `COTERIE_PASSPHRASE_FILE` names. */
export async function passphraseOfEnvironment(env = process.env): Promise<string | undefined> {
  const { COTERIE_PASSPHRASE: passphrase, COTERIE_PASSPHRASE_FILE: file } = env;
  if (passphrase !== undefined || file === undefined) return passphrase;
  const text = await readTextFile(file, { code: "BAD_PASSPHRASE", keepsMark: true });
  if (text === undefined)
    throw new CoterieError("BAD_PASSPHRASE", `${file}: there is no such file`);
  return text.split(/\r?\n/, 1)[0];
}

async function deriveKey(passphrase: string, salt: Uint8Array): Promise<Uint8Array> {
  const derive = promisify<string, Uint8Array, number, object, Buffer>(scrypt);
  return derive(passphrase.normalize("NFC"), salt, keyBytes, scryptCost);
}

/** Lets this process read the files of a node that has a passphrase. Throws `BAD_PASSPHRASE` if it is another one. */
export async function unlock(paths: DataDirPaths, passphrase: string): Promise<void> {
  checkIntact(paths.passphrase, "BAD_DATA_DIR", `restore ${paths.passphrase} from a backup`);
  const text = await readTextFile(paths.passphrase, { code: "BAD_DATA_DIR", secret: true });
  unlockedKeys.set(paths.passphrase, await unwrapKey(paths.passphrase, text, passphrase));
}

/** Lets this process read the files in `copy`, which has a copy of the node's `passphrase.key`. */
export async function unlockCopy(paths: DataDirPaths, copy: DataDirPaths): Promise<void> {
  if (hasPassphrase(paths)) unlockedKeys.set(copy.passphrase, await keyOf(paths));
}

/** Returns the key in the text of a `passphrase.key`. Throws `BAD_PASSPHRASE`. */
export async function unwrapKey(
  path: string,
  text: string | undefined,
  passphrase: string,
): Promise<Uint8Array> {
  const [, salt = "", encrypted = ""] =
    /^coterie-passphrase-v1 ([0-9a-f]{32}) ([0-9a-f]+)\n$/.exec(text ?? "") ?? [];
  if (salt === "") {
    throw new CoterieError("BAD_DATA_DIR", `${path}: is missing or damaged`, {
      hint: "restore the node from a backup",
    });
  }
  // Up to 0.3.0, a passphrase that was set from stdin kept its byte order mark and CR.
  for (const reading of new Set([bareLine(passphrase), passphrase])) {
    const derived = await deriveKey(reading, fromHex(salt));
    const key = decrypt(derived, fromHex(encrypted), encodeUtf8(passphraseLabel));
    if (key !== undefined) return key;
  }
  throw new CoterieError("BAD_PASSPHRASE", "wrong passphrase");
}

async function keyOf(paths: DataDirPaths): Promise<Uint8Array> {
  const passphrase = unlockedKeys.has(paths.passphrase)
    ? undefined
    : await passphraseOfEnvironment();
  if (passphrase !== undefined) await unlock(paths, passphrase);
  const key = unlockedKeys.get(paths.passphrase);
  if (key !== undefined) return key;
  throw new CoterieError("BAD_PASSPHRASE", "the keys of this node need its passphrase", {
    hint: "enter it on a terminal, or set COTERIE_PASSPHRASE or COTERIE_PASSPHRASE_FILE",
  });
}

/** As `readTextFile`, for a file that may be encrypted. `remedy` is the hint if the disk has damaged it. */
export async function readSecretFile(
  path: string,
  options: { readonly code: ErrorCode; readonly secret?: boolean; readonly remedy?: string },
): Promise<string | undefined> {
  checkIntact(path, options.code, options.remedy);
  const text = await readTextFile(path, options);
  if (!text?.startsWith(`${fileLabel} `)) return text;
  const key = await keyOf(dataDirPaths(dirname(path)));
  const plaintext = decryptFile(key, basename(path), text);
  if (plaintext !== undefined) return plaintext;
  throw new CoterieError(
    options.code,
    `${path}: is damaged, or encrypted with the key of another node`,
    {
      hint: "restore the node from a backup",
    },
  );
}

/** What to write into a file with secrets: the text itself, or encrypted if the node has a passphrase. */
export async function secretFileContent(path: string, text: string): Promise<string> {
  const paths = dataDirPaths(dirname(path));
  if (!hasPassphrase(paths)) return text;
  return encryptFile(await keyOf(paths), basename(path), text);
}

export function encryptFile(key: Uint8Array, name: string, text: string): string {
  return `${fileLabel} ${encrypt(key, encodeUtf8(text), encodeUtf8(name)).toHex()}\n`;
}

/** Undefined if the text is damaged, or belongs to another key or name. */
export function decryptFile(key: Uint8Array, name: string, text: string): string | undefined {
  const [, digits = ""] = /^\S+ ((?:[0-9a-f]{2})+)\n$/.exec(text) ?? [];
  const plaintext = decrypt(key, fromHex(digits), encodeUtf8(name));
  return plaintext && Buffer.from(plaintext).toString("utf8");
}

function secretFiles({ identity, network, rootKey }: DataDirPaths): string[] {
  return [identity, network, rootKey];
}

/** Sets or changes the passphrase. The caller holds the lock, and has unlocked a node that has one. */
export async function setPassphrase(paths: DataDirPaths, passphrase: string): Promise<void> {
  const key = hasPassphrase(paths) ? await keyOf(paths) : systemRandom.bytes(keyBytes);
  const salt = systemRandom.bytes(saltBytes);
  const encrypted = encrypt(await deriveKey(passphrase, salt), key, encodeUtf8(passphraseLabel));
  await writeCheckedFile(
    paths.passphrase,
    `${passphraseLabel} ${salt.toHex()} ${encrypted.toHex()}\n`,
  );
  unlockedKeys.set(paths.passphrase, key);
  for (const path of secretFiles(paths)) {
    const text = await readSecretFile(path, { code: "BAD_DATA_DIR", secret: true });
    if (text !== undefined) await writeCheckedFile(path, await secretFileContent(path, text));
  }
}

/** Decrypts all files. The caller holds the lock, and has unlocked the node. */
export async function removePassphrase(paths: DataDirPaths): Promise<void> {
  for (const path of secretFiles(paths)) {
    const text = await readSecretFile(path, { code: "BAD_DATA_DIR", secret: true });
    if (text !== undefined) await writeCheckedFile(path, text);
  }
  await rm(paths.passphrase, { force: true });
  unlockedKeys.delete(paths.passphrase);
}
