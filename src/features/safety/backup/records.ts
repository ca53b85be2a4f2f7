/**
 * Reads what a backup holds from a running node. It needs no snapshot and does not block writes: it reads the batches in
 * the order of their arrival, and takes the digest of the state in the same turn in which it finds no more of them. So
 * a backup has the state at its end, however slowly it is read; `State.batchRecordsAfter` explains why that is complete.
 */
import { join } from "node:path";
import { equals } from "uint8arrays/equals";
import { badFormat } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { parseNetworkFile } from "../../../core/network-file.ts";
import { damagedFileFix } from "../../../host/data-dir/file-checksums.ts";
import { readNetwork } from "../../../host/data-dir/node-files.ts";
import {
  hasPassphrase,
  readSecretFile,
  secretFileContent,
} from "../../../host/data-dir/passphrase.ts";
import { damageError } from "../../../host/store/store-errors.ts";
import { version } from "../../../host/system.ts";
import { encodeLastSync, readRecency } from "../../../reconciliation/last-sync.ts";
import type { Scopes } from "../../../private-namespaces/scopes.ts";
import type { State } from "../../../state/state.ts";
import { stateHash, type StateHash } from "../../../state/storage/fingerprints.ts";
import { decodeGrant, ranks } from "../../../trust/statement.ts";
import { voterFiles } from "./voter-files.ts";
import type { DaemonControl, FeatureContext } from "../../framework/feature.ts";
import { type BackupInfo, type BackupRecord, namespacesFile, secretFiles } from "./format.ts";
import { checkIdentityFiles, malformedIn } from "./small-files.ts";

export type BackupContext = Pick<
  FeatureContext,
  "clock" | "config" | "identity" | "network" | "paths" | "state"
> & {
  readonly daemon: Pick<DaemonControl, "features">;
  readonly node: {
    readonly scopes: Pick<Scopes, "held" | "unreadable" | "checkReadable">;
    readonly sync: { readonly firstSync: { readonly isFilling: boolean } };
  };
};

/** Files of the data directory that belong to the node itself. Features name theirs in `backupFiles`. */
const nodeFiles = [
  "config.toml",
  "identity.key",
  "bootstrap.json",
  "addresses.json",
  "network.json",
  "passphrase.key",
];

/** Throws instead of ending a backup that could not be restored. */
export async function* backupRecords(context: BackupContext): AsyncGenerator<BackupRecord, void> {
  const { clock, config, identity, network, paths, state } = context;
  for (const id of context.node.scopes.unreadable()) context.node.scopes.checkReadable(id);
  const scopes = context.node.scopes.held();
  for (const held of scopes) held.mayBeInBackup = true;
  const { lastSync } = readRecency(state.signed);
  const info = {
    version,
    createdAt: Math.round(clock.wallMs()),
    equalMs: encodeLastSync(lastSync),
    peerId: identity.peer,
    name: config().node.name,
    network: { id: network.id.toHex(), name: network.name },
    ...(hasPassphrase(paths) && { encrypted: { owner: await isOwner(context) } }),
    ...(scopes.length > 0 && { privateNamespaces: scopes.length }),
  };
  const unsynced =
    lastSync === "unknown" ||
    context.node.sync.firstSync.isFilling ||
    scopes.some(({ current }) => !current.isReady);
  // A stream of bytes can carry an error only until its first record.
  const files = await readFiles(context, info);
  yield { kind: "info", info: { ...info, ...(unsynced && { unsynced }) } };
  for (const [name, plain] of files) {
    const isSecret = secretFiles.includes(name);
    const text = isSecret ? await secretFileContent(join(paths.root, name), plain) : plain;
    yield { kind: "file", name, text };
  }
  for (const file of voterFiles(state.signed)) yield { kind: "file", ...file };
  const scopeSums: Record<string, StateHash> = {};
  // before the public state, which then has their policies
  for (const { id: scope, current } of scopes) {
    yield { kind: "scope", scope, bundles: [] };
    scopeSums[scope] = yield* stateRecords(current.state, ({ bundles }) => ({
      kind: "scope",
      scope,
      bundles,
    }));
  }
  const sum = yield* stateRecords(state, (slice) => ({ kind: "bundles", ...slice }));
  yield { kind: "file", name: namespacesFile, text: JSON.stringify({ scopes: scopeSums }) };
  yield { kind: "end", sum };
}

type Slice = { readonly entries: number; readonly bundles: readonly Uint8Array[] };

/** Yields the batches of a state, and returns its digest. If the two disagree, the store fails, which starts its repair. */
function* stateRecords(
  state: State,
  recordOf: (slice: Slice) => BackupRecord,
): Generator<BackupRecord, StateHash> {
  const { storeId } = state;
  const [before, revision] = [stateHash(state), state.revision()];
  let written = 0;
  for (const batches of state.batchSlices(limits.backupSliceBytes)) {
    const entries = batches.reduce((sum, batch) => sum + batch.entries, 0);
    written += entries;
    yield recordOf({ entries, bundles: batches.map(({ bundle }) => bundle) });
  }
  if (!equals(storeId, state.storeId)) {
    throw new CoterieError("OVERLOADED", "values were removed while the backup was written", {
      hint: "this node is catching up after a long time offline; try again",
    });
  }
  const sum = stateHash(state);
  // Entries that were overwritten or collected meanwhile are written, but no longer counted.
  const hasChanged = revision !== state.revision() || before.digest !== sum.digest;
  if (hasChanged ? written >= sum.entries : written === sum.entries) return sum;
  const problem = `a backup found ${written} of its ${sum.entries} entries`;
  state.signed.reportInconsistency?.(problem);
  throw damageError(problem);
}

/** Resolves with the decrypted texts. Rejects with `BAD_DATA_DIR` if a file is damaged, since the backup might displace a good one. */
async function readFiles(
  { daemon, network, paths }: BackupContext,
  info: Pick<BackupInfo, "peerId" | "network">,
): Promise<Map<string, string>> {
  const featureFiles = [...daemon.features().values()].flatMap(
    ({ backupFiles = [] }) => backupFiles,
  );
  const files = new Map<string, string>();
  for (const name of [...nodeFiles, ...featureFiles]) {
    const path = join(paths.root, name);
    const text = await readSecretFile(path, { code: "BAD_DATA_DIR" }).catch((error: unknown) => {
      if (path !== paths.addresses) throw error; // The node learns the addresses again.
      return undefined;
    });
    if (text !== undefined) files.set(name, text);
  }
  try {
    const [malformed] = malformedIn(files);
    if (malformed !== undefined) badFormat(`${malformed} is invalid`);
    checkIdentityFiles(files, info);
    const { keys } = parseNetworkFile(files.get("network.json")!);
    if (!equals(keys.secret, network.secret) || keys.epoch !== network.epoch)
      badFormat("network.json has other keys than the running node");
    return files;
  } catch (cause) {
    const message = `cannot back up ${paths.root}: ${toCoterieError(cause).message}`;
    throw new CoterieError("BAD_DATA_DIR", message, { hint: damagedFileFix, cause });
  }
}

async function isOwner({ network, paths }: BackupContext): Promise<boolean> {
  const grant = (await readNetwork(paths))?.grant;
  return grant !== undefined && decodeGrant(grant, network.id).rank === ranks.owner;
}
