/**
 * Restores and verifies backups without a daemon. A restore reads the file twice: first to check all of it before
 * anything is written, then to write its bundles into a new store, as if a peer had sent them. Until it is complete,
 * `network.json` has the name `network.json.restoring`, so an interrupted restore is not mistaken for a node or for an
 * empty directory, and running it again starts over.
 */
import { accessSync, constants, existsSync, statfsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Decryption } from "../../../cli/age/decrypt.ts";
import { equals } from "uint8arrays/equals";
import { encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { formatKeyFile, type Identity, identityFromSeed } from "../../../core/identity.ts";
import { invariant } from "../../../core/invariant.ts";
import { formatNetworkFile, parseNetworkFile } from "../../../core/network-file.ts";
import type { Store } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { StateWithHistory } from "../../../history/state-with-history.ts";
import {
  dataDirPaths,
  type DataDirPaths,
  prepareDataDir,
} from "../../../host/data-dir/data-dir.ts";
import { isOnOpenDisk } from "../../../host/data-dir/secret-paths.ts";
import { encryptFile } from "../../../host/data-dir/passphrase.ts";
import {
  freeBytesOn,
  removeTemporaryFiles,
  unlessFailing,
  writeFileAtomic,
} from "../../../host/files.ts";
import { openStore } from "../../../host/store/store.ts";
import { storeOrigin } from "../../../host/store/store-origin.ts";
import { acquireLock } from "../../../host/data-dir/lock.ts";
import { systemClock, systemRandom } from "../../../host/system.ts";
import { namespaceDigest } from "../../../migrations/schema-2/backup-end.ts";
import type { NodeFiles, StoreMigration } from "../../../migrations/step.ts";
import type { StateHash } from "../../../state/storage/fingerprints.ts";
import { rosterNamespace } from "../../../state/format/statements.ts";
import { saveRecency } from "../../../reconciliation/last-sync.ts";
import {
  decodeGrant,
  type Grant,
  type Issuer,
  ranks,
  signGrant,
} from "../../../trust/statement.ts";
import { isVoterFile, restoreVoterFile } from "./voter-files.ts";
import {
  type BackupContent,
  BackupFile,
  type OnProgress,
  readBackupContent,
  type StoredContent,
  unlockContent,
} from "./backup-file.ts";
import { type BackupInfo, type BackupRecord, isBackupFile } from "./format.ts";
import { ScopeRestorer } from "./restore-scopes.ts";
import { StateRestorer } from "./restore-state.ts";
import { explainFull, scratchFolder } from "./scratch-folder.ts";
import { malformedIn } from "./small-files.ts";
import { syncFolder } from "../../../host/platform/files/flush.ts";
import { rename } from "../../../host/platform/files/rename.ts";

/** What a backup contains. */
export type BackupReport = BackupInfo &
  StateHash & {
    readonly file: string;
    readonly bytes: number;
  };

/** `peerId` is that of the restored node. */
export type RestoreReport = BackupReport & {
  readonly dataDir: string;
  readonly identity: "same" | "new";
  /** True if the restored node is no member before it joins with a ticket. */
  readonly needsTicket: boolean;
  /** How far the newest restored timestamp is ahead of this machine's clock. */
  readonly leadMs: number;
  /** What the user should know, as about a backup of an earlier release. */
  readonly notes: readonly string[];
  /** What the restored node lacks, since the backup does. */
  readonly gaps: readonly string[];
};

type Restored = Pick<RestoreReport, "leadMs" | "notes">;

/** A store of tiny entries, with its indexes and journals, is up to this many times as large as its backup. */
const unpackedGrowthMax = 16;
const spareBytes = 256 * 1024 * 1024;

const unsyncedGap =
  "the node was waiting for data from other members when this backup was made; start it while one of them is online, or restore an earlier backup";

/** A state needs an identity, even if it signs nothing. */
export const reader = identityFromSeed(systemRandom.bytes(32));

/**
 * Checks a backup by restoring its stores into a scratch folder, so that the check is as strong as a restore. It asks for no passphrase.
 * Throws `BAD_BACKUP`, `STORE_VERSION` or `STORE_FULL`.
 */
export async function verifyBackup(options: {
  readonly file: string;
  /** The scratch folder is put here if this is a node with enough room, and otherwise into the temporary directory. */
  readonly dataDir?: string;
  readonly onProgress?: OnProgress;
  readonly decryption?: Decryption | undefined;
}): Promise<BackupReport> {
  await using backup = await BackupFile.open(options.file, options.onProgress, options.decryption);
  const content = await readBackupContent(backup);
  if (!content.info.encrypted) await unlockContent(backup, content);
  const parent = scratchParent(options.dataDir, content);
  using folder = await scratchFolder(parent);
  await unpack(backup, content, folder.path).catch((error: unknown) => explainFull(parent, error));
  const malformed = malformedIn(content.files).join(", ");
  if (malformed === "") return reportOf(backup, content);
  throw new CoterieError("BAD_BACKUP", `${backup.path}: it has a damaged ${malformed}`, {
    hint: "its data is whole; if you have no other backup, restore it and correct that file",
  });
}

/** The data directory already has such data in clear text, and the temporary one is often small. The daemon must not run out of space. */
function scratchParent(dataDir: string | undefined, { bytes }: StoredContent): string {
  if (dataDir === undefined || isOnOpenDisk(dataDir)) return tmpdir();
  const { network } = dataDirPaths(dataDir);
  const freeBytes = unlessFailing(() => {
    accessSync(dataDir, constants.W_OK);
    return freeBytesOn(statfsSync(network));
  });
  return (freeBytes ?? 0) > unpackedGrowthMax * bytes + spareBytes ? dataDir : tmpdir();
}

/** Writes the stores of a backup into a folder that gets none of the node's keys. It needs no passphrase. */
export async function unpack(
  backup: BackupFile,
  stored: StoredContent,
  folder: string,
): Promise<void> {
  // Only a migration signs as the node, and backups that old are not encrypted.
  const content = stored.step
    ? await unlockContent(backup, stored)
    : { ...stored, identity: reader, fileKey: undefined };
  await restoreStores(dataDirPaths(folder), backup, content, reader);
}

/**
 * Restores a node into a missing or empty directory; with `newIdentity` as another node of the same network with the same
 * state. Throws `ALREADY_INITIALISED` for any other directory, `ALREADY_RUNNING` while another process uses it,
 * `BAD_BACKUP` and `STORE_VERSION`. After an error the directory is unchanged.
 */
export async function restoreBackup(options: {
  readonly file: string;
  readonly dataDir: string;
  readonly newIdentity?: boolean;
  /** Called for encrypted keys, unless the environment has the passphrase. The restored node keeps it. */
  readonly askPassphrase?: () => Promise<string>;
  readonly onProgress?: OnProgress;
  readonly decryption?: Decryption | undefined;
}): Promise<RestoreReport> {
  const { file, dataDir, newIdentity = false } = options;
  const paths = dataDirPaths(dataDir);
  if (existsSync(paths.network)) throw notEmpty(paths, "network.json");
  await using backup = await BackupFile.open(file, options.onProgress, options.decryption);
  const content = await unlockContent(
    backup,
    await readBackupContent(backup),
    options.askPassphrase,
  );
  const identity = newIdentity ? identityFromSeed(systemRandom.bytes(32)) : content.identity;
  const restored = await restoreInto(paths, backup, content, identity);
  const report = reportOf(backup, content);
  const damaged = malformedIn(content.files).map(
    (name) => `${name} is damaged in this backup; correct or remove it in ${dataDir}`,
  );
  return {
    ...report,
    peerId: identity.peer,
    dataDir,
    identity: newIdentity ? "new" : "same",
    needsTicket: newIdentity && issuerIn(content) === undefined,
    ...restored,
    notes: [...restored.notes, ...(newIdentity ? duplicatedCommands(content) : [])],
    gaps: [...(report.unsynced ? [unsyncedGap] : []), ...damaged],
  };
}

/** The old node may still run, and then both run these commands. */
function duplicatedCommands({ files }: StoredContent): string[] {
  const listings = { schedules: "schedule ls", hooks: "on ls" };
  return Object.entries(listings).flatMap(([kind, listing]) => {
    const commands = parseJsonFields(encodeUtf8(files.get(`${kind}.json`) ?? ""))?.[kind];
    if (!Array.isArray(commands) || commands.length === 0) return [];
    return `the old node's ${kind} will also run on this one; list them with: coterie ${listing}`;
  });
}

function reportOf({ path }: BackupFile, content: StoredContent): BackupReport {
  const { info, sum, bytes } = content;
  const { equalMs: _equalMs, ...shown } = info;
  return { file: path, bytes, ...shown, ...sum };
}

async function restoreInto(
  paths: DataDirPaths,
  backup: BackupFile,
  content: BackupContent,
  identity: Identity,
): Promise<Restored> {
  const protect = (name: string, text: string): string =>
    content.fileKey === undefined ? text : encryptFile(content.fileKey, name, text);
  prepareDataDir(paths.root);
  using _ = await acquireLock(paths.root);
  await removeTemporaryFiles(paths.root);
  await checkDirectoryEmpty(paths);
  invariant(!hasNodeData(paths), "a restore erases only what an interrupted restore has left");
  try {
    await removeRestored(paths);
    await writeFileAtomic(paths.restoring, protect("network.json", networkFile(content, identity)));
    const { files, ...restored } = await restoreStores(paths, backup, content, identity);
    await restoreFiles(
      paths,
      files,
      protect("identity.key", formatKeyFile("identity", identity.seed)),
    );
    await rename(paths.restoring, paths.network);
    await syncFolder(paths.root);
    return restored;
  } catch (error) {
    await removeRestored(paths);
    throw error;
  }
}

/**
 * A new identity needs a grant of its own. If the node of the backup was an admin or owner, it is signed with its key;
 * otherwise the new node has to be invited.
 */
function networkFile(content: BackupContent, identity: Identity): string {
  const text = content.files.get("network.json")!;
  if (identity.peer === content.identity.peer) return text;
  const issuer = issuerIn(content);
  const fields = {
    subject: identity.publicKey,
    rank: ranks.member,
    signedAtMs: systemClock.wallMs(),
  };
  const grant = issuer && signGrant(issuer, fields).encoded;
  return formatNetworkFile({ ...parseNetworkFile(text), grant, invitation: undefined });
}

/** The node of the backup, if it can admit others. */
function issuerIn(content: BackupContent): Issuer | undefined {
  const proof = grantIn(content);
  return proof && proof.rank > ranks.member ? { identity: content.identity, proof } : undefined;
}

function grantIn({ files }: StoredContent): Grant | undefined {
  const { keys, grant } = parseNetworkFile(files.get("network.json")!);
  return grant && decodeGrant(grant, keys.id);
}

/** Accepts a directory that contains only locks or an interrupted restore. Throws `ALREADY_INITIALISED`. */
async function checkDirectoryEmpty(paths: DataDirPaths): Promise<void> {
  const names = await readdir(paths.root);
  const isNode = names.includes("network.json");
  if (names.includes("network.json.restoring") && !isNode) return;
  const found = isNode ? "network.json" : names.find((name) => !name.startsWith("lock"));
  if (found !== undefined) throw notEmpty(paths, found);
}

/** True if the directory has a node, or a key or store that no restore has written. */
function hasNodeData({ network, restoring, identity, store, scopes }: DataDirPaths): boolean {
  return (existsSync(restoring) ? [network] : [network, identity, store, scopes]).some(existsSync);
}

function notEmpty({ root }: DataDirPaths, name: string): CoterieError {
  return new CoterieError("ALREADY_INITIALISED", `${root} is not empty: it contains ${name}`, {
    hint: "restore into another directory: --data-dir DIR",
  });
}

/** Removes what a restore writes; `network.json.restoring` last, because it marks the directory as incomplete. */
async function removeRestored(paths: DataDirPaths): Promise<void> {
  for (const folder of [paths.store, paths.scopes])
    await rm(folder, { recursive: true, force: true });
  const files = (await readdir(paths.root)).filter(isBackupFile);
  for (const name of files) await rm(join(paths.root, name), { force: true });
  await rm(paths.restoring, { force: true });
}

type Filled = ReturnType<StoreMigration["finish"]>;

/** Writes the state and the private namespaces into new stores, and closes them. */
async function restoreStores(
  paths: DataDirPaths,
  backup: BackupFile,
  content: BackupContent,
  identity: Identity,
): Promise<Restored & Filled> {
  const restored = await restoreStore(paths, backup, content, identity);
  if (content.info.privateNamespaces !== undefined) {
    await using scopes = new ScopeRestorer(paths, identity);
    await readRecords(backup, content, (record) => {
      if (record.kind === "scope") scopes.add(record.scope, record.bundles);
    });
    const problem = scopes.finish(content.scopeSums);
    if (problem !== undefined) throw backup.badBackup(problem);
  }
  return restored;
}

async function restoreStore(
  paths: DataDirPaths,
  backup: BackupFile,
  content: BackupContent,
  identity: Identity,
): Promise<Restored & Filled> {
  const { networkId: network, info, step } = content;
  const store = openStore(paths.store);
  try {
    // a migration signs as the node of the backup, under a nonce that the first start replaces
    const target = { store, identity: step ? content.identity : identity, network };
    const origin = step ? "migration" : JSON.stringify(storeOrigin(paths.root));
    const state = new StateWithHistory({ ...target, random: systemRandom, origin });
    const filled = await (step
      ? migrateBundles(backup, content, store, step.begin({ ...target, state }))
      : applyRecords(backup, content, store, new StateRestorer(store, state, info)));
    if (step) saveRecency(store, { lastSync: info.createdAt }); // so that nothing comes back that was deleted long ago
    await store.flushed();
    return { ...filled, leadMs: state.clock.leadMs(systemClock.wallMs()) };
  } finally {
    await store.close();
    await syncFolder(paths.store);
  }
}

async function readRecords(
  backup: BackupFile,
  { checksum }: BackupContent,
  visit: (record: BackupRecord) => void,
): Promise<void> {
  const sound = await backup.read(visit);
  if (!equals(sound.checksum, checksum))
    throw backup.badBackup("it changed while it was being read");
}

async function applyRecords(
  backup: BackupFile,
  content: BackupContent,
  store: Store,
  restorer: StateRestorer,
): Promise<Filled> {
  await readRecords(backup, content, (record) => {
    if (record.kind === "bundles") restorer.add(record.bundles);
    if (record.kind === "file" && isVoterFile(record.name)) restoreVoterFile(store, record.text);
  });
  const { problem, notes } = restorer.finish(content.sum);
  if (problem !== undefined) throw backup.badBackup(problem);
  return { files: content.files, notes };
}

async function migrateBundles(
  backup: BackupFile,
  content: BackupContent,
  store: Store,
  migration: StoreMigration,
): Promise<Filled> {
  await readRecords(backup, content, (record) => {
    if (record.kind === "bundles") for (const each of record.bundles) migration.addBundle(each);
  });
  const refusal = migration.flush();
  if (refusal !== undefined) throw backup.badBackup(`it is invalid: ${refusal}`);
  for (const { name, digest } of content.namespaces ?? []) {
    if (name === rosterNamespace || namespaceDigest(store, name) === digest) continue;
    throw backup.badBackup(`the entries of namespace ${name} do not match their digest`);
  }
  return migration.finish(content.files);
}

/** All but `network.json`. */
async function restoreFiles(
  paths: DataDirPaths,
  files: NodeFiles,
  identityFile: string,
): Promise<void> {
  for (const [name, text] of files) {
    if (name === "network.json") continue;
    const content = name === "identity.key" ? identityFile : text;
    await writeFileAtomic(join(paths.root, name), content);
  }
}
