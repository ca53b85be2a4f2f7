/** Builds files in the folder's temporary directory, from the blocks that this node has and those that it fetches. */
import { concatBytes } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { BlockWrite } from "../disk/folder-disk.ts";
import { folderLimits } from "../limits.ts";
import {
  type Block,
  blocksOf,
  type FileContent,
  type HeldBlock,
  levelSizes,
  parseHashList,
} from "../model/content.ts";
import { liveVersions } from "../store/versions.ts";
import { doubtPlaces, locateBlock, readLocalBlocks } from "./local-blocks.ts";
import type { BlockSource, EngineDeps, FetchedBlock, Problem } from "./parts.ts";

export type Build = {
  readonly path: string;
  readonly content: FileContent;
  readonly temp: string;
  /** Set by others. From then on nothing is written, since another build may own the file. */
  isCancelled: boolean;
  doneBytes: number;
  /** Its hash lists and chunks. */
  blocks: HeldBlock[];
  /** True if this node had some of its chunks. */
  reusesChunks?: boolean;
  problem?: Problem | undefined;
};

type Need = { readonly build: Build; readonly block: Block };

const noSource: Problem = { kind: "waiting", reason: "no member that is online has this version" };
/** A large file is flushed in steps, so that the disk works during the transfer. */
const writeBehindChunks = 64;

const isOpen = (build: Build): boolean => !build.isCancelled && build.problem === undefined;

export class FileBuilder {
  readonly #deps: EngineDeps;
  readonly #builds: readonly Build[];
  readonly #signal: AbortSignal;
  #unflushedBytes = 0;
  #flushing: Promise<void> = Promise.resolve();
  #unreachable = noSource;

  constructor(deps: EngineDeps, builds: readonly Build[], signal: AbortSignal) {
    this.#deps = deps;
    this.#builds = builds;
    this.#signal = signal;
  }

  /** Afterwards each build is whole and flushed, cancelled, or has a problem. */
  async run(): Promise<void> {
    const { disk } = this.#deps;
    try {
      await disk.prepare();
      const resumable = await disk.resumable(
        this.#builds.map(({ temp, content }) => ({ temp, size: content.size })),
      );
      for (const [at, reason] of resumable.entries())
        if (typeof reason === "string") this.#builds[at]!.problem = { kind: "error", reason };
      const resumed = new Set(this.#builds.filter((_build, at) => resumable[at] === true));
      await this.#checkSpace(resumed);
      await this.#download(await this.#copyLocal(await this.#findChunks(), resumed));
      for (const build of this.#open()) {
        if (build.doneBytes < build.content.size) build.problem = this.#unreachable;
      }
      await this.#flush();
    } catch (error) {
      const reason = `cannot write it: ${toCoterieError(error).message}`;
      for (const build of this.#open()) build.problem = { kind: "error", reason };
    }
  }

  #open(): Build[] {
    return this.#builds.filter(isOpen);
  }

  async #checkSpace(resumed: ReadonlySet<Build>): Promise<void> {
    let free = (await this.#deps.disk.freeBytes()) - folderLimits.headroomBytes;
    for (const build of this.#builds) {
      const bytes = resumed.has(build) ? 0 : build.content.size;
      if (bytes <= free) free -= bytes;
      else
        build.problem = {
          kind: "error",
          reason: "cannot write it: the disk is full",
          cause: "diskFull",
        };
    }
  }

  /** Reads the hash lists of all builds, one level at a time. */
  async #findChunks(): Promise<Need[]> {
    const { chunkBytes } = this.#deps;
    let levels = this.#open().map((build) => {
      const [size = 0, ...below] = levelSizes(build.content.size, chunkBytes);
      return { build, blocks: blocksOf([build.content.hash], size, chunkBytes), below };
    });
    while (levels.some(({ below }) => below.length > 0)) {
      const lists = await this.#gather(
        levels.flatMap((at) => (at.below.length > 0 ? at.blocks : [])),
      );
      levels = levels.flatMap((level) => {
        const { build, blocks, below } = level;
        if (below.length === 0) return level;
        const held = blocks.map((block) => ({ ...block, bytes: lists.get(block.hash)! }));
        if (held.some(({ bytes, length }) => bytes?.length !== length)) {
          build.problem = this.#unreachable;
          return [];
        }
        build.blocks = [...build.blocks, ...held];
        const hashes = parseHashList(concatBytes(...held.map(({ bytes }) => bytes)));
        return { build, blocks: blocksOf(hashes, below[0]!, chunkBytes), below: below.slice(1) };
      });
    }
    return levels.flatMap(({ build, blocks }) => {
      build.blocks = [...build.blocks, ...blocks];
      return blocks.map((block) => ({ build, block }));
    });
  }

  async #gather(blocks: readonly Block[]): Promise<Map<string, Uint8Array>> {
    const hashes = blocks.map(({ hash }) => hash);
    const local = await readLocalBlocks(this.#deps, hashes);
    const found = new Map(local.flatMap((bytes, at) => (bytes ? [[hashes[at]!, bytes]] : [])));
    const missing = blocks.filter(({ hash }) => !found.has(hash));
    await this.#fetch(missing, async (fetched) => {
      for (const { hash, bytes } of fetched) found.set(hash, new Uint8Array(bytes));
    });
    return found;
  }

  /** Returns what is still missing. */
  async #copyLocal(needs: readonly Need[], resumed: ReadonlySet<Build>): Promise<Need[]> {
    const missing: Need[] = [];
    for (const slice of this.#slices(needs)) {
      const inline: [Need, Uint8Array][] = [];
      const copies = slice.flatMap((need) => {
        const { build, block } = need;
        if (!isOpen(build)) return [];
        const local = locateBlock(this.#deps, block.hash);
        if (block.length > 0 && (local?.bytes ?? local?.places[0])) build.reusesChunks = true;
        const to = { path: build.temp, offset: block.offset };
        const places = [...(resumed.has(build) ? [to] : []), ...(local?.places ?? [])];
        const bytes = block.length === 0 ? new Uint8Array(0) : local?.bytes;
        if (bytes !== undefined) inline.push([need, bytes]);
        else if (places.length === 0) missing.push(need);
        else return { need, request: { hash: block.hash, length: block.length, places, to } };
        return [];
      });
      const requests = copies.map(({ request }) => request);
      const results = copies.length === 0 ? [] : await this.#deps.disk.copyBlocks(requests);
      for (const [at, result] of results.entries()) {
        const { need, request } = copies[at]!;
        if (result === false) {
          missing.push(need);
          doubtPlaces(this.#deps, request);
        } else this.#wrote(need, result === true ? undefined : result);
      }
      await this.#write(inline);
    }
    return missing;
  }

  *#slices(needs: readonly Need[]): Generator<Need[]> {
    let [from, bytes] = [0, 0];
    for (const [at, { block }] of needs.entries()) {
      bytes += block.length;
      if (bytes < folderLimits.sliceChunks * this.#deps.chunkBytes && at < needs.length - 1)
        continue;
      this.#signal.throwIfAborted();
      yield needs.slice(from, at + 1);
      [from, bytes] = [at + 1, 0];
    }
  }

  async #download(needs: readonly Need[]): Promise<void> {
    const byHash = Map.groupBy(needs, ({ block }) => block.hash);
    const wanted = Array.from(byHash.values(), ([first]) => first!.block);
    await this.#fetch(wanted, async (fetched: readonly FetchedBlock[]) => {
      const writes = fetched.flatMap(({ hash, bytes }) => {
        const takers = byHash.get(hash) ?? [];
        byHash.delete(hash);
        return takers.map((need): [Need, Uint8Array] => [need, bytes]);
      });
      await this.#write(writes);
      if (this.#open().length === 0) throw new Error("nothing more is needed");
    });
  }

  async #fetch(wanted: readonly Block[], take: Parameters<BlockSource["fetch"]>[1]): Promise<void> {
    const { source, state } = this.#deps;
    if (wanted.length === 0) return;
    const problem = source.problem();
    if (problem !== undefined)
      return void (this.#unreachable = { kind: "waiting", reason: problem });
    const authors = (): string[] =>
      this.#open().flatMap(({ path }) => liveVersions(state, path).map(({ author }) => author));
    await source.fetch(wanted, take, this.#signal, authors).catch((error: unknown) => {
      const reason = `cannot download it: ${toCoterieError(error).message}`;
      this.#unreachable = { kind: "waiting", reason };
    });
  }

  async #write(all: readonly (readonly [Need, Uint8Array])[]): Promise<void> {
    const list = all.filter(
      ([{ build, block }, bytes]) => isOpen(build) && bytes.length === block.length,
    );
    if (list.length === 0) return;
    const writes = list.map(([{ build, block }, bytes]): BlockWrite => {
      // a view would take its whole buffer along to the thread
      const own = bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes;
      return { path: build.temp, offset: block.offset, bytes: own };
    });
    const failures = await this.#deps.disk.writeBlocks(writes);
    for (const [at, [need]] of list.entries()) this.#wrote(need, failures[at]);
  }

  #wrote({ build, block }: Need, failure: string | undefined): void {
    if (failure !== undefined) return void (build.problem ??= { kind: "error", reason: failure });
    build.doneBytes += block.length;
    this.#unflushedBytes += block.length;
    if (this.#unflushedBytes < writeBehindChunks * this.#deps.chunkBytes) return;
    this.#flush().catch(() => undefined); // the last flush rejects with it too
  }

  #flush(): Promise<void> {
    this.#unflushedBytes = 0;
    return (this.#flushing = this.#flushing.then(() => {
      const begun = this.#open().filter(
        ({ doneBytes, content }) => doneBytes > 0 || content.size === 0,
      );
      return this.#deps.disk.flush(
        begun.map(({ temp }) => temp),
        "file",
      );
    }));
  }
}
