/**
 * Reads what a backup holds from a running node. It needs no snapshot and does not block writes: it reads the batches in
 * the order of their arrival, and takes the digest of the state in the same turn in which it finds no more of them. So
 * a backup has the state at its end, however slowly it is read; `State.batchRecordsAfter` explains why that is complete.
 */
import { join } from "node:path";
import { equals } from "uint8arrays/equals";
import { namespaceDigests } from "../../compat/namespace-digests.ts";
import { CoterieError } from "../../core/errors.ts";
import { toHex } from "../../core/hex.ts";
import { limits } from "../../core/limits.ts";
import { readNetwork } from "../../host/data-dir/node-files.ts";
import {
  hasPassphrase,
  readSecretFile,
  secretFileContent,
} from "../../host/data-dir/passphrase.ts";
import { version } from "../../host/system.ts";
import { encodeLastSync, readRecency } from "../../reconciliation/last-sync.ts";
import type { Scopes } from "../../scopes/scopes.ts";
import { stateHash } from "../../state/storage/fingerprints.ts";
import { decodeGrant, ranks } from "../../trust/statement.ts";
import type { DaemonControl, FeatureContext } from "../feature.ts";
import { type BackupRecord, namespacesFile, secretFiles } from "./format.ts";

export type BackupContext = Pick<
  FeatureContext,
  "clock" | "config" | "identity" | "network" | "paths" | "state"
> & {
  readonly daemon: Pick<DaemonControl, "features">;
  readonly node: { readonly scopes: Pick<Scopes, "held"> };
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

export async function* backupRecords(context: BackupContext): AsyncGenerator<BackupRecord, void> {
  const { clock, config, daemon, identity, network, paths, state } = context;
  const scopes = context.node.scopes.held();
  for (const held of scopes) held.mayBeInBackup = true;
  const { lastSync } = readRecency(state.signed);
  const info = {
    version,
    createdAt: Math.round(clock.wallMs()),
    equalMs: encodeLastSync(lastSync),
    peerId: identity.peer,
    name: config().node.name,
    network: { id: toHex(network.id), name: network.name },
    ...(hasPassphrase(paths) && { encrypted: { owner: await isOwner(context) } }),
    ...(scopes.length > 0 && { privateNamespaces: scopes.length }),
  };
  const unsynced = lastSync === "unknown" || scopes.some(({ current }) => !current.isReady);
  yield { kind: "info", info: { ...info, ...(unsynced && { unsynced }) } };
  const featureFiles = [...daemon.features().values()].flatMap(
    ({ backupFiles = [] }) => backupFiles,
  );
  for (const name of [...nodeFiles, ...featureFiles]) {
    const path = join(paths.root, name);
    const plain = await readSecretFile(path, { code: "BAD_DATA_DIR" });
    if (plain === undefined) continue;
    const text = secretFiles.includes(name) ? await secretFileContent(path, plain) : plain;
    yield { kind: "file", name, text };
  }
  // before the public state, which then has their policies
  for (const { id: scope, current } of scopes) {
    yield { kind: "scope", scope, bundles: [] };
    for (const batches of current.state.batchSlices(limits.backupSliceBytes)) {
      yield { kind: "scope", scope, bundles: batches.map(({ bundle }) => bundle) };
    }
  }
  const { storeId } = state;
  for (const batches of state.batchSlices(limits.backupSliceBytes)) {
    const entries = batches.reduce((sum, batch) => sum + batch.entries, 0);
    yield { kind: "bundles", entries, bundles: batches.map(({ bundle }) => bundle) };
  }
  if (!equals(storeId, state.storeId)) {
    throw new CoterieError("OVERLOADED", "values were removed while the backup was written", {
      hint: "this node is catching up after a long time offline; try again",
    });
  }
  const sum = stateHash(state);
  yield {
    kind: "file",
    name: namespacesFile,
    text: JSON.stringify({ namespaces: namespaceDigests(state) }),
  };
  yield { kind: "end", sum };
}

async function isOwner({ network, paths }: BackupContext): Promise<boolean> {
  const grant = (await readNetwork(paths))?.grant;
  return grant !== undefined && decodeGrant(grant, network.id).rank === ranks.owner;
}
