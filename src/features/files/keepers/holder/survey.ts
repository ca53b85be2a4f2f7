/** Checks a copy against its log, and names the files that either side lacks. Nothing here writes to the keeper. */
import type { FileContent } from "../../folders/model/content.ts";
import { idOf } from "../format/commit.ts";
import type { BlockReader } from "./block-reader.ts";
import { Batch } from "./items.ts";
import { Outdated, type Parts } from "./parts.ts";
import type { RemoteLog } from "./remote-log.ts";
import { forgetUnreadable } from "./unreadable.ts";

export class Survey {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader) {
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
  }

  /** Downloads everything, and notes what is damaged. History is checked by its hashes, since this node may lack its keys. */
  async readBack(): Promise<void> {
    const { breathe, ledger, remote } = this.#parts;
    const { damage, first } = ledger.position;
    await this.#readPacks(() => true);
    if (damage === "unread")
      await forgetUnreadable(this.#parts, this.#log.records(first), this.#blocks);
    else if (first > 0) for await (const _ of this.#log.records(first)) await breathe();
    const sections = ledger.history?.sections ?? [];
    for (const [id, length] of new Map(
      sections.flatMap(({ packs, segments }) => [...packs, ...segments]),
    ))
      if (idOf(await remote.get(id, [{ offset: 0, length }])) !== id) this.#blocks.noteFailed(id);
    await this.#checkNotReplaced(first);
  }

  /** Has the keeper check each pack, and downloads only those that it finds damaged. A recovery downloads the files afterwards anyway. */
  async probe(): Promise<void> {
    const { breathe, ledger, remote } = this.#parts;
    const { first } = ledger.position;
    for (const object of (await ledger.objects("blocks", breathe)).keys())
      await remote.get(object, []);
    await this.#checkNotReplaced(first);
    const { damaged } = this.#log;
    await this.#readPacks((object) => damaged.has(object));
  }

  /** The files that the keeper cannot give back, apart from those that this node has yet to send. */
  async lostFiles(): Promise<string[]> {
    const { contents, ledger } = this.#parts;
    return this.#files(async (file, entryHash) => {
      if (!ledger.hasEntry(entryHash) && contents()?.has(file)) return false;
      const { blocks, isWhole } = await this.#blocks.blocksOf(file);
      return (
        !isWhole ||
        blocks.some(({ hash }) => !ledger.hasBlock(hash) || this.#blocks.hasFailed(hash))
      );
    });
  }

  /** The files that the keeper has and this node does not, such as those outside its part of the folder. */
  filesOnlyThere(): Promise<string[]> {
    const { contents, ledger } = this.#parts;
    return this.#files(
      async (file) => ledger.hasBlock(file.hash) && contents()?.has(file) !== true,
    );
  }

  async #files(
    isWanted: (file: FileContent, entryHash: Uint8Array) => Promise<boolean>,
  ): Promise<string[]> {
    const { breathe, sync } = this.#parts;
    const paths = new Set<string>();
    for (const slice of sync.copy.state.batchSlices(64 * 1024)) {
      for (const { entry, file, hash } of slice.flatMap(({ bundle }) =>
        new Batch(bundle).items(),
      )) {
        if (file !== undefined && (await isWanted(file, hash))) paths.add(entry.key);
        await breathe();
      }
    }
    return [...paths].toSorted();
  }

  async #readPacks(isWanted: (object: string) => boolean): Promise<void> {
    const { breathe, ledger } = this.#parts;
    const packs = [...(await ledger.objects("blocks", breathe))].filter(([id]) => isWanted(id));
    await this.#blocks.fetch(
      packs.flatMap(([, blocks]) => blocks.map(({ hash }) => hash)),
      breathe,
    );
  }

  /** Another writer's checkpoint may have deleted objects meanwhile. */
  async #checkNotReplaced(first: number): Promise<void> {
    await this.#log.read();
    if (this.#parts.ledger.position.first !== first) throw new Outdated();
  }
}
