/**
 * Rebuilds the reference counts from the blocks. Counts go wrong when an inner block is lost: its links can no longer be read, so nothing
 * takes its references back.
 *
 * 1. No block is collected during a recount, so references are only added. Blocks that are stored meanwhile are counted as they get
 *    their rows, and each block is counted once.
 * 2. A lost inner block under a retained root may link any block, and that may be the only copy. While there is one, no count is lowered.
 * 3. Other lost inner blocks first stop counting as linked, so that they count their links anew if they are stored again.
 *
 * No step takes a count below the true one, so a crash at any point only leaves work for the next recount.
 */
import { type BlockIndex, isOnlyCached } from "./block-index.ts";
import {
  blockCodecs,
  isInnerKey,
  keyFromString,
  keyString,
  linkedKeys,
} from "../../transfer/cid.ts";
import type { PackLog } from "./pack-log.ts";

class References {
  /** How many blocks link each block. */
  readonly counts = new Map<string, number>();
  /** The inner blocks that each counted block links. */
  readonly innerLinks = new Map<string, readonly string[]>();

  readonly add = (key: Uint8Array, links: readonly Uint8Array[]): void => {
    if (!isInnerKey(key) || this.innerLinks.has(keyString(key))) return;
    this.innerLinks.set(keyString(key), links.filter(isInnerKey).map(keyString));
    for (const name of links.map(keyString)) this.counts.set(name, this.countOf(name) + 1);
  };

  countOf(name: string): number {
    return this.counts.get(name) ?? 0;
  }
}

/**
 * Returns undefined if it could lower counts, and otherwise the lost blocks whose repair or removal is worth another attempt. The caller
 * keeps the collector from running meanwhile.
 */
export async function recount(
  packs: PackLog,
  pause: () => Promise<void>,
): Promise<Uint8Array[] | undefined> {
  const { index } = packs;
  const { miscounts } = index;
  const references = new References();
  index.onStored = references.add;
  try {
    const lost = await countLinks(packs, references, pause);
    const hiding = lostUnderRoots(index, references);
    const mayLower = hiding.length === 0;
    const awaited = hiding.filter((key) => index.isAbsent(key));
    if (mayLower)
      index.forgetLinks(lost.filter((key) => !references.innerLinks.has(keyString(key))));
    const countOf = (key: Uint8Array): number => references.countOf(keyString(key));
    for (const page of index.blockPages()) {
      index.correctCounts(page, countOf, mayLower);
      await pause();
    }
    if (mayLower && index.miscounts === miscounts) index.markCounted();
    return mayLower ? undefined : awaited;
  } finally {
    index.onStored = undefined;
  }
}

/** Reads all inner blocks whose links are counted, and returns those that are lost. */
async function countLinks(
  packs: PackLog,
  references: References,
  pause: () => Promise<void>,
): Promise<Uint8Array[]> {
  const lost: Uint8Array[] = [];
  for (const page of packs.index.blockPages(Uint8Array.of(blockCodecs.dagPb))) {
    for (const { key } of page.filter(({ linked }) => linked)) {
      const bytes = await packs.read(key);
      if (bytes === undefined) lost.push(key);
      else references.add(key, linkedKeys(key, bytes));
      await pause();
    }
  }
  await packs.commit();
  return lost;
}

/** Every root and link has a row, so an inner block without one may have been stored too. */
function lostUnderRoots(index: BlockIndex, { innerLinks }: References): Uint8Array[] {
  const reached = new Set<string>();
  for (const root of index.roots())
    if (isInnerKey(root.key) && !isOnlyCached(root)) reached.add(keyString(root.key));
  for (const name of reached) for (const link of innerLinks.get(name) ?? []) reached.add(link);
  return [...reached]
    .filter((name) => !innerLinks.has(name))
    .map(keyFromString)
    .filter((key) => index.block(key)?.linked !== false);
}
