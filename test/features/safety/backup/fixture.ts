/** A node with entries and a backup of it, without a daemon. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatKeyFile } from "../../../../src/core/identity.ts";
import { formatNetworkFile } from "../../../../src/core/network-file.ts";
import { encodeBackup } from "../../../../src/features/safety/backup/format.ts";
import { backupRecords } from "../../../../src/features/safety/backup/records.ts";
import type { FeatureContext } from "../../../../src/features/framework/feature.ts";
import { StateWithHistory } from "../../../../src/history/state-with-history.ts";
import { openStore } from "../../../../src/host/store/store.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";
import { initNode, type LoadedNode, loadNode, readConfig } from "../../../../src/daemon/setup.ts";
import { stateHash, type StateHash } from "../../../../src/state/storage/fingerprints.ts";
import { register } from "../../../../harness/state.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** Writes the two files without which a test's context cannot be backed up. */
export function writeKeyFiles({ identity, network, paths }: FeatureContext): void {
  const record = { keys: network, grant: undefined, invitation: undefined };
  writeFileSync(paths.identity, formatKeyFile("identity", identity.seed), { mode: 0o600 });
  writeFileSync(paths.network, formatNetworkFile(record), { mode: 0o600 });
}

/** Opens what a data directory holds, for `work`. */
export async function withState<T>(
  node: LoadedNode,
  work: (state: StateWithHistory) => T | Promise<T>,
): Promise<T> {
  const store = openStore(node.paths.store);
  try {
    const { identity, network } = node;
    const options = { store, identity, network: network.id, random: systemRandom };
    return await work(new StateWithHistory({ ...options, origin: node.paths.root }));
  } finally {
    await store.close();
  }
}

export type Backed = {
  readonly node: LoadedNode;
  readonly file: string;
  readonly bytes: Buffer;
  readonly digest: StateHash;
};

/** Writes `keys` of about 1 KiB from number `from` on, in batches of a hundred. */
export function writeKeys(
  state: StateWithHistory,
  from: number,
  keys: number,
  wallMs: number,
): void {
  for (let first = from; first < from + keys; first += 100) {
    const count = Math.min(100, from + keys - first);
    const entries = Array.from({ length: count }, (_, index) => {
      return register(`key ${first + index}`, "x".repeat(1_000));
    });
    state.author.write([{ namespace: "default", entries }], wallMs);
  }
}

/** What goes on while a backup is made; it is read up to where `pause` resolves. */
export type Meanwhile = { pause(): Promise<void>; stop(): void };
const nothing: Meanwhile = { pause: async () => undefined, stop: () => undefined };

/** A backup of a new node of that many keys, written at `wallMs`. */
export async function backedUp(
  keys: number,
  wallMs?: number,
  begin?: (state: StateWithHistory) => Meanwhile,
): Promise<Backed> {
  const dataDir = join(temporaryFolder(), "node");
  await initNode({ dataDir, name: "falcon", networkName: "home" });
  writeFileSync(join(dataDir, "addresses.json"), '{"version":1,"peers":[]}', { mode: 0o600 });
  const services = '{"version":1,"exposures":[],"forwards":[]}';
  writeFileSync(join(dataDir, "services.json"), services, { mode: 0o600 });
  return backUp(dataDir, keys, wallMs, begin);
}

/** Writes that many keys into a node, and backs it up. */
export async function backUp(
  dataDir: string,
  keys: number,
  wallMs: number = systemClock.wallMs(),
  begin: (state: StateWithHistory) => Meanwhile = () => nothing,
): Promise<Backed> {
  const node = await loadNode(dataDir);
  const { config } = await readConfig(dataDir);
  return withState(node, async (state) => {
    writeKeys(state, 0, keys, wallMs);
    const daemon = { features: () => new Map([["services", { backupFiles: ["services.json"] }]]) };
    const running = {
      node: {
        scopes: { held: () => [], unreadable: () => [], checkReadable: () => undefined },
        sync: { firstSync: { isFilling: false } },
      },
      daemon,
    };
    const context = { ...node, ...running, clock: systemClock, state, config: () => config };
    const chunks: Uint8Array[] = [];
    const meanwhile = begin(state);
    for await (const chunk of encodeBackup(backupRecords(context))) {
      chunks.push(chunk);
      await meanwhile.pause();
    }
    meanwhile.stop();
    const bytes = Buffer.concat(chunks);
    const file = join(temporaryFolder(), "node.backup");
    writeFileSync(file, bytes);
    return { node, file, bytes, digest: stateHash(state) };
  });
}
