/** Exports a backup in this process, from a copy of its state in a temporary folder. */
import { tmpdir } from "node:os";
import type { Decryption } from "../../../cli/age/decrypt.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { createLog } from "../../../host/observability/log.ts";
import { createMetrics } from "../../../host/observability/metrics.ts";
import { systemClock, systemRandom } from "../../../host/system.ts";
import { nameWithId, scopeNamespace } from "../../../private-namespaces/genesis.ts";
import type { OnProgress } from "../../safety/backup/backup-file.ts";
import { explainFull, scratchFolder } from "../../safety/backup/scratch-folder.ts";
import { UnpackedBackup } from "../../safety/backup/unpacked-backup.ts";
import { Documents } from "../documents/documents.ts";
import { createDocWorker } from "../documents/worker-client.ts";
import { exportLines, type Source } from "./exporter.ts";
import type { Selection } from "./selection.ts";

/** Checks the whole backup before the first line. Throws `BAD_BACKUP`, `STORE_VERSION`, `BAD_NAMESPACE`, `CONFLICT`, and errors of the store. */
export async function* exportBackup(
  file: string,
  decryption: Decryption,
  selection: Selection,
  onProgress: OnProgress,
): AsyncGenerator<Uint8Array, void> {
  using folder = await scratchFolder(tmpdir());
  await using backup = await UnpackedBackup.open(file, folder.path, onProgress, decryption).catch(
    (error: unknown) => explainFull(tmpdir(), error),
  );
  const { info, state, scopes } = backup;
  const documents = readOnlyDocuments(state);
  const privateNames = scopes.map(({ id, name }) =>
    scopes.some((other) => other.name === name && other.id !== id)
      ? nameWithId(name, id)
      : `@${name}`,
  );
  const findScope = (ns: string): UnpackedBackup["scopes"][number] => {
    const [scope, twin] = scopes.filter(({ id, name }) =>
      `@${name}.${id}`.startsWith(ns.includes(".") ? ns : `${ns}.`),
    );
    const hint = `its private namespaces: ${privateNames.join(", ") || "none"}`;
    if (scope === undefined)
      throw new CoterieError("BAD_NAMESPACE", `${file} has no ${ns}`, { hint });
    if (twin === undefined) return scope;
    throw new CoterieError("CONFLICT", `${file} has several namespaces named ${ns}`, { hint });
  };
  const sourceOf = (ns: string): Source => {
    const scope = ns.startsWith("@") ? findScope(ns) : undefined;
    const [held, namespace] = scope ? [scope.state, scopeNamespace] : [state, ns];
    // as on a node, one that is selected by its id can be imported into its namesake
    const shownAs = scope && selection.namespaces ? `@${scope.name}` : ns;
    const own = documents.of({ state: held, node: noWrites });
    const readDocument = async (key: string) => (await own.get(namespace, key))?.text;
    return { shownAs, state: held, namespace, readDocument };
  };
  try {
    const names = selection.namespaces ?? [...state.namespaces(), ...privateNames];
    const origin = { network: info.network.name, node: info.name, atMs: info.createdAt };
    const input = { origin, sources: names.map(sourceOf), selection, clock: systemClock };
    for await (const lines of exportLines(input)) yield Buffer.from(lines);
  } finally {
    await documents.stop();
  }
}

const noWrites = {
  write: () => Promise.reject(new CoterieError("REFUSED", "a backup is read-only")),
  onChange: () => () => undefined,
};

function readOnlyDocuments(state: StateWithHistory): Documents {
  const clock = systemClock;
  const { log } = createLog({ clock, level: "error", format: "text", write: () => undefined });
  const host = { clock, log, random: systemRandom, metrics: createMetrics() };
  return new Documents({ ...host, state, node: noWrites, thread: createDocWorker() });
}
