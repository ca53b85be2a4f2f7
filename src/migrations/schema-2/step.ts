/**
 * From 4c7cefb. Signed batches have not changed, so they are applied to the new store as if a peer had sent them. They keep their
 * hashes: what members migrate independently are the same entries.
 */
import { loadConfig, setConfigValue } from "../../config/config.ts";
import { BinaryWriter } from "../../core/codec.ts";
import { toCoterieError } from "../../core/errors.ts";
import { peerIdOf } from "../../core/ids.ts";
import type { PeerId, Row } from "../../core/ports.ts";
import { parseByteSize } from "../../core/units.ts";
import { systemClock } from "../../host/system.ts";
import { type VerifiedBundle, verifyBundle } from "../../state/format/bundle.ts";
import { metaKeys } from "../../state/storage/metadata.ts";
import { memberQuotaDivisor } from "../../state/quota.ts";
import { rosterNamespace } from "../../state/format/statements.ts";
import { tables } from "../../state/storage/tables.ts";
import { authorUsages } from "../../state/storage/usage.ts";
import { migrateSettings } from "../settings.ts";
import type { MigrationStep, NodeFiles, StoreMigration, Target } from "../step.ts";
import { admitAuthors, migrateFounderFiles } from "./founder.ts";
import { movedRoster, signAgain } from "./roster-entries.ts";

export const fromSchema2: MigrationStep = {
  schema: 2,
  migrateFiles(before) {
    const files = new Map(migrateFounderFiles(before));
    const [path, text] = ["config.toml", before.get("config.toml")];
    return text === undefined ? files : files.set(path, migrateSettings({ path, text }));
  },
  begin: (target) => new Schema2Store(target),
};

/** The index of blocks, which also has the pins. */
const blocksTable = 32;
const keptMetadata = /^(?:incarnation|forgotten|stamp|forks|chain\/.*)$/s;
/** Of one transaction, each of which waits for the disk. */
const pendingBytesMax = 2 ** 20;
const GiB = 2 ** 30;

class Schema2Store implements StoreMigration {
  readonly #target: Target;
  readonly #authors = new Set<PeerId>();
  readonly #inRoster: Uint8Array[] = [];
  readonly #bundles: VerifiedBundle[] = [];
  readonly #rows: Row[] = [];
  #pendingBytes = 0;
  #refusal: string | undefined;

  constructor(target: Target) {
    this.#target = target;
  }

  addRow(key: Buffer, value: Buffer): void {
    const [table] = key;
    if (table === tables.batches) this.addBundle(new Uint8Array(value));
    if (
      table === blocksTable ||
      (table === tables.meta && keptMetadata.test(key.toString("latin1", 1)))
    ) {
      this.#rows.push({ key: new Uint8Array(key), value: new Uint8Array(value) });
      this.#count(key.length + value.length);
    }
  }

  addBundle(bytes: Uint8Array): void {
    let bundle: VerifiedBundle;
    try {
      bundle = verifyBundle(bytes, this.#target.network);
    } catch (error) {
      this.#refusal ??= toCoterieError(error).message;
      return;
    }
    this.#authors.add(peerIdOf(bundle.header.author));
    if (bundle.header.namespace === rosterNamespace) this.#inRoster.push(bytes);
    else {
      this.#refusal ??= bundle.refusals[0];
      this.#bundles.push(bundle);
      this.#count(bytes.length);
    }
  }

  #count(bytes: number): void {
    this.#pendingBytes += bytes;
    if (this.#pendingBytes >= pendingBytesMax) this.flush();
  }

  flush(): string | undefined {
    const { store, state } = this.#target;
    store.transaction((tx) => {
      for (const { key, value } of this.#rows.splice(0)) tx.put(key, value);
      state.apply(this.#bundles.splice(0));
    });
    this.#pendingBytes = 0;
    return this.#refusal;
  }

  finish(before: NodeFiles): ReturnType<StoreMigration["finish"]> {
    for (const bundle of signAgain(this.#inRoster, this.#target)) this.addBundle(bundle);
    this.#rows.push({
      key: metaKeys.migrated,
      value: new BinaryWriter().u64(BigInt(systemClock.wallMs())).finish(),
    });
    this.flush();
    const notes = admitAuthors(this.#target, before, this.#authors);
    if (this.#inRoster.length > 0) {
      notes.push(
        `the namespace ${rosterNamespace} is reserved now; each member moves what it wrote there to ${movedRoster}`,
      );
    }
    const files = new Map(before);
    const file = { path: "config.toml", text: files.get("config.toml") ?? "" };
    const needed = this.#neededQuotaBytes();
    if (needed > parseByteSize(loadConfig({ file, env: {} }).config.state.quota)!) {
      const quota = `${Math.ceil(needed / GiB)}GiB`;
      files.set(file.path, setConfigValue(file, "state.quota", quota));
      notes.push(`state.quota is now ${quota} to fit the state; set the same on new members`);
    }
    return { files, notes };
  }

  /** There was no quota. Leaves room for as much again. */
  #neededQuotaBytes(): number {
    const { store, state } = this.#target;
    const ofAuthors = Array.from(
      authorUsages(store),
      ({ values, deletions }) => Math.max(values, deletions) * memberQuotaDivisor,
    );
    return 2 * Math.max(state.quota.usage().values, ...ofAuthors);
  }
}
