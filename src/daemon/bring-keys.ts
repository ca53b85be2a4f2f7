/**
 * Copies the plain keys of the network that this node has left, if the user asked for that. It begins when the node is in sync, and
 * writes only keys that the new network has never written, so a start after an interruption can repeat all of it. Private namespaces
 * have stores of their own, which are not opened.
 */
import { existsSync } from "node:fs";
import { equals } from "uint8arrays/equals";
import { toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log } from "../core/ports.ts";
import { encodeValue } from "../core/value.ts";
import { listRegisters, registerEntry, registerKeyRef, registerType } from "../crdt/register.ts";
import type { BroughtKeys } from "../features/framework/join-schema.ts";
import { adminLimits } from "../features/status/admin/limits.ts";
import { councilNames } from "../features/data/council/directory.ts";
import { entryLifetime } from "../features/data/put-lifetime.ts";
import type { StateWithHistory } from "../history/state-with-history.ts";
import { dataDirPaths, type DataDirPaths } from "../host/data-dir/data-dir.ts";
import { unlockCopy } from "../host/data-dir/passphrase.ts";
import type { Node } from "../node.ts";
import { decodeEntry, mergeClasses } from "../state/format/entry.ts";
import { withLifetime } from "../state/format/extensions.ts";
import { liveTypes } from "../state/storage/list-keys.ts";
import { systemNamespaces } from "../core/ids.ts";
import type { State } from "../state/state.ts";
import { writeIfAbsent } from "../state/write.ts";
import { openState } from "./open-state.ts";
import { readPrevious, writePrevious } from "./replace-node.ts";
import { loadNode, withLock } from "./setup.ts";

type KeyBringerDeps = {
  readonly paths: DataDirPaths;
  readonly node: Pick<Node, "sync" | "write">;
  readonly state: StateWithHistory;
  readonly clock: Clock;
  readonly log: Log;
};

const pollMs = 100;

export class KeyBringer {
  /** Why the keys were not copied. */
  problem: string | undefined;
  readonly #deps: KeyBringerDeps;
  readonly #stopped = new AbortController();
  #running: Promise<void> | undefined;

  constructor(deps: KeyBringerDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#running = this.#run().catch((error: unknown) => {
      if (this.#stopped.signal.aborted) return;
      const { code, message: reason } = toCoterieError(error);
      this.problem = reason;
      this.#deps.log.error("keys of the previous network were not copied", { code, reason });
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { paths, node, clock, log } = this.#deps;
    const previous = await readPrevious(paths);
    if (previous?.keys !== "bring" || previous.brought !== undefined) return;
    while (node.sync.inSyncAgoMs() === undefined) await clock.sleep(pollMs, this.#stopped.signal);
    const { keptIn } = previous.left;
    await unlockCopy(paths, dataDirPaths(keptIn));
    const oldNode = await loadNode(keptIn);
    const brought = await withLock(keptIn, async () => {
      const { store, state } = openState(oldNode, { nowMs: this.#deps.state.nowMs });
      await using _ = store;
      return await this.#copy(state, oldNode.paths);
    });
    await writePrevious(paths.joined, { ...previous, brought });
    const { copied, skipped, notCopied } = brought;
    const fields = { copied, skipped, stayed: notCopied.join(", "), keptIn };
    log.info("copied the keys of the previous network", fields);
  }

  async #copy(old: State, oldPaths: DataDirPaths): Promise<BroughtKeys> {
    const { node, state, clock } = this.#deps;
    const { signal } = this.#stopped;
    const namespaces = old.namespaces().filter((name) => !systemNamespaces.includes(name));
    const notCopied = otherData(old, namespaces, oldPaths);
    const brought: BroughtKeys = { copied: 0, skipped: 0, firstSkipped: [], notCopied };
    for (const namespace of namespaces) {
      let after: string | undefined;
      do {
        const page = listRegisters(old, namespace, {
          prefix: "",
          after,
          limit: limits.exportPageItems,
        });
        const entryOf = (key: string) => [...state.live(registerKeyRef(namespace, key))][0];
        const writes = page.items
          .filter(({ key }) => entryOf(key) === undefined)
          .map(({ key, value, expiresAt }) => {
            const place = { clock, state, shownAs: namespace };
            const lifetimeMs = entryLifetime(place, expiresAt && expiresAt - state.nowMs());
            return writeIfAbsent(withLifetime(registerEntry(key, value), lifetimeMs));
          });
        if (writes.length > 0) await node.write(namespace, writes, signal);
        for (const { key, value } of page.items) {
          const row = entryOf(key);
          const body = row && decodeEntry(row.encoded).body;
          if (body !== undefined && equals(body, encodeValue(value))) brought.copied++;
          else if (brought.skipped++ < adminLimits.skippedKeysNamedMax) {
            brought.firstSkipped.push({ namespace, key });
          }
        }
        after = page.next;
        await clock.sleep(0, signal);
      } while (after !== undefined);
    }
    return brought;
  }
}

const typeNames = new Map([
  ["counter", "counters"],
  ["doc", "documents"],
  ["log", "logs"],
  ["multi", "multi-value registers"],
  ["record", "records"],
  ["set", "sets"],
]);

/** The kinds of data that a node has besides plain keys. */
function otherData(state: State, namespaces: readonly string[], paths: DataDirPaths): string[] {
  const types = namespaces
    .flatMap((namespace) =>
      Object.values(mergeClasses).flatMap((kind) => [
        ...liveTypes(state.reader(namespace), namespace, kind),
      ]),
    )
    .filter((type) => type !== registerType);
  const others = {
    "private namespaces": existsSync(paths.scopes),
    folders: existsSync(paths.folders),
    "sealed copies": existsSync(paths.sealed),
    shares: state.valueCount("shares") > 0,
    councils: councilNames(state).length > 0,
    services: existsSync(paths.services),
    hooks: existsSync(paths.hooks),
    schedules: existsSync(paths.schedules),
    tokens: existsSync(paths.tokens),
  };
  return [
    ...new Set(types.map((type) => typeNames.get(type) ?? "other types")),
    ...Object.entries(others).flatMap(([kind, exists]) => (exists ? [kind] : [])),
  ];
}
