/** Reads and writes the files of a node's identity: its key, its network, the network's root key, and bootstrap addresses. */
import { badFormat } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError, type ErrorCode, toCoterieError } from "../../core/errors.ts";
import {
  formatKeyFile,
  type Identity,
  identityFromSeed,
  type KeyKind,
  parseKeyFile,
} from "../../core/identity.ts";
import type { NetworkOrigin } from "../../core/network.ts";
import {
  formatNetworkFile,
  type NetworkRecord,
  parseNetworkFile,
} from "../../core/network-file.ts";
import { isTicketAddress } from "../../core/ticket.ts";
import { hostLimits } from "../limits.ts";
import type { DataDirPaths } from "./data-dir.ts";
import { writeCheckedFile } from "./file-checksums.ts";
import { createFileAtomic } from "../files.ts";
import { readSecretFile, secretFileContent } from "./passphrase.ts";
import { systemRandom } from "../system.ts";
import { parseJson } from "../../core/value.ts";

type FileKind<T> = { readonly code: ErrorCode; readonly remedy: string; parse(text: string): T };

/** Returns the parsed content, or undefined if there is no such file. Errors name the path and a remedy. */
async function readParsed<T>(path: string, kind: FileKind<T>): Promise<T | undefined> {
  const text = await readSecretFile(path, { code: kind.code, secret: true, remedy: kind.remedy });
  if (text === undefined) return undefined;
  try {
    return kind.parse(text);
  } catch (error) {
    const { code, message, hint = kind.remedy } = toCoterieError(error);
    if (code === "STORE_VERSION") throw new CoterieError(code, `${path}: ${message}`, { hint });
    throw new CoterieError(kind.code, `${path}: ${message}`, { hint: kind.remedy, cause: error });
  }
}

/** Throws `BAD_IDENTITY` if the key file is damaged or others may read it. */
export function readIdentity(paths: DataDirPaths): Promise<Identity | undefined> {
  return readKey("identity", paths.identity);
}

/** Also throws if the file is missing. */
export async function requireIdentity(paths: DataDirPaths): Promise<Identity> {
  const identity = await readIdentity(paths);
  if (identity === undefined) {
    throw new CoterieError("BAD_IDENTITY", `${paths.identity}: is missing`, {
      hint: "restore it from a backup; without one, join again with another --data-dir",
    });
  }
  return identity;
}

/** The root key; only the node that created the network has it. */
function readRootKey(paths: DataDirPaths): Promise<Identity | undefined> {
  return readKey("root", paths.rootKey);
}

function readKey(kind: KeyKind, path: string): Promise<Identity | undefined> {
  const otherwise =
    kind === "root"
      ? "remove it to run without the root key"
      : "start over with another --data-dir";
  return readParsed(path, {
    code: "BAD_IDENTITY",
    remedy: `restore ${path} from a backup; without one, ${otherwise}`,
    parse: (text) => identityFromSeed(parseKeyFile(kind, text)),
  });
}

/** Returns the existing key, or creates one. Never overwrites a key. */
export async function ensureIdentity(paths: DataDirPaths): Promise<Identity> {
  return ensureKey("identity", paths.identity);
}

export async function ensureRootKey(paths: DataDirPaths): Promise<Identity> {
  return ensureKey("root", paths.rootKey);
}

async function ensureKey(kind: KeyKind, path: string): Promise<Identity> {
  const known = await readKey(kind, path);
  if (known !== undefined) return known;
  const seed = systemRandom.bytes(32);
  const content = await secretFileContent(path, formatKeyFile(kind, seed));
  if (await createFileAtomic(path, content)) return identityFromSeed(seed);
  throw new CoterieError(
    "BAD_IDENTITY",
    `${path}: was created by another process at the same time`,
  );
}

/** Throws `BAD_DATA_DIR` if the file is damaged or others may read it. */
export function readNetwork(paths: DataDirPaths): Promise<NetworkRecord | undefined> {
  return readParsed(paths.network, {
    code: "BAD_DATA_DIR",
    remedy: `restore ${paths.network} from a backup, or remove it and join again with a ticket`,
    parse: parseNetworkFile,
  });
}

export async function writeNetwork(paths: DataDirPaths, record: NetworkRecord): Promise<void> {
  const content = await secretFileContent(paths.network, formatNetworkFile(record));
  await writeCheckedFile(paths.network, content);
}

/** Addresses from tickets, the newest first, for the time before the address book has any. */
export async function readBootstrap(paths: DataDirPaths): Promise<readonly string[]> {
  const addresses = await readParsed(paths.bootstrap, {
    code: "BAD_DATA_DIR",
    remedy: `remove ${paths.bootstrap} and join again with a ticket`,
    parse: parseAddresses,
  });
  return addresses ?? [];
}

function parseAddresses(text: string): string[] {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    badFormat("not valid JSON");
  }
  if (!Array.isArray(value)) badFormat("not a list");
  return value.map((address: unknown) =>
    typeof address === "string" && isTicketAddress(address)
      ? address
      : badFormat("contains an invalid address; each needs a peer id"),
  );
}

/** Removes duplicates and drops addresses over the limit. */
export async function writeBootstrap(
  paths: DataDirPaths,
  addresses: readonly string[],
): Promise<void> {
  const kept = [...new Set(addresses)].slice(0, hostLimits.bootstrapAddressesMax);
  await writeCheckedFile(paths.bootstrap, `${JSON.stringify(kept, undefined, 2)}\n`);
}

/** Returns the root key if it is still here. Throws `BAD_IDENTITY` if it belongs to another network. */
export async function readNetworkRootKey(
  paths: DataDirPaths,
  origin: NetworkOrigin | undefined,
): Promise<Identity | undefined> {
  const rootKey = await readRootKey(paths);
  // an interrupted `init` before joining can leave a key without a network
  if (rootKey === undefined || origin === undefined) return undefined;
  if (equals(rootKey.publicKey, origin.rootPublicKey)) return rootKey;
  throw new CoterieError("BAD_IDENTITY", `${paths.rootKey}: is not the root key of this network`, {
    hint: "restore it from a backup, or remove it to run without the root key",
  });
}
