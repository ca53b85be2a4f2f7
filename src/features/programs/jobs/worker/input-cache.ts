/** Unpacked inputs of jobs. Jobs with the same input share one copy, which they can only read. */
import { renameSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { raceSignal } from "../../../../core/concurrency.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { ContentStore } from "../../../files/content-store.ts";
import { sandboxOwner } from "../executors/sandbox.ts";
import { roomOnDisk } from "../executors/usage.ts";
import type { JobSpec } from "../protocol.ts";

type Input = JobSpec["inputs"][number];
/** `bytes` are those on the disk, whatever the submitter says. */
type Entry = { bytes: number; uses: number; ready: Promise<void> };

type InputCacheDeps = {
  readonly folder: string;
  readonly bytesMax: number;
  readonly content: Pick<ContentStore, "write">;
  /** Ends all downloads. One that several jobs wait for does not end with the first of them. */
  readonly signal: AbortSignal;
};

export class InputCache {
  readonly #deps: InputCacheDeps;
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry>();
  #removed = 0;
  #resumed: readonly Input[] = [];
  #preparing: Promise<void> | undefined;

  constructor(deps: InputCacheDeps) {
    this.#deps = deps;
  }

  /** Removes what an earlier process left, except for these inputs, which jobs still read. */
  async start(used: readonly Input[]): Promise<void> {
    this.#resumed = used;
    await this.#prepareOnce().catch(() => undefined); // `use` tries again, and reports the error.
  }

  #prepareOnce(): Promise<void> {
    return (this.#preparing ??= this.#prepare().catch((error: unknown) => {
      this.#preparing = undefined;
      throw error;
    }));
  }

  async #prepare(): Promise<void> {
    const { folder } = this.#deps;
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const inputs = new Map(this.#resumed.map((input) => [input.cid, input]));
    for (const name of await readdir(folder)) {
      const input = inputs.get(name);
      if (input === undefined) await rm(join(folder, name), { recursive: true, force: true });
      else this.#entries.set(name, { bytes: input.bytes, uses: 0, ready: Promise.resolve() });
    }
  }

  /** Resolves with the path of the input, which stays until `release`. */
  async use({ cid }: Input, holder: PeerId, signal: AbortSignal): Promise<string> {
    await this.#prepareOnce();
    const entry = this.#entries.get(cid) ?? this.#write(cid, holder);
    entry.uses++;
    this.#entries.delete(cid); // it becomes the last one
    this.#entries.set(cid, entry);
    try {
      await raceSignal(entry.ready, signal);
      return join(this.#deps.folder, cid);
    } catch (error) {
      entry.uses--;
      throw error;
    }
  }

  async release(cids: readonly string[]): Promise<void> {
    const { bytesMax, folder } = this.#deps;
    for (const cid of cids) this.#entries.get(cid)!.uses--;
    let total = [...this.#entries.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    for (const [name, { bytes, uses }] of this.#entries) {
      if (total <= bytesMax) return;
      if (uses > 0) continue;
      total -= bytes;
      this.#entries.delete(name);
      const removed = join(folder, `removed-${this.#removed++}`);
      renameSync(join(folder, name), removed); // at once, since the next job may want it again
      await rm(removed, { recursive: true, force: true });
    }
  }

  #write(cid: string, holder: PeerId): Entry {
    const { content, folder, signal } = this.#deps;
    const entry = { bytes: 0, uses: 1, ready: Promise.resolve() }; // it is in use while it is written
    const onWritten = (bytes: number): void => {
      entry.bytes += bytes;
      roomOnDisk(folder);
    };
    entry.ready = content.write(cid, join(folder, cid), {
      holders: [holder],
      onWritten,
      owner: sandboxOwner(),
      signal,
    });
    entry.ready.then(
      () => entry.uses--,
      () => this.#entries.get(cid) === entry && this.#entries.delete(cid),
    );
    return entry;
  }
}
