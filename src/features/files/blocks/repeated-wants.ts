/**
 * Lets a holder learn that a member has refused one of its blocks: that member asks for the block again, and the holder then hashes it
 * first. Other reads check only a CRC, which misses bytes that went bad in memory, before they were written or in the cache.
 */
import type { CID } from "multiformats/cid";
import QuickLRU from "quick-lru";
import type { PeerId } from "../../../core/ports.ts";
import { type Blocks, keyString } from "./cid.ts";

/** A member ends its transfer at a wrong block, so that block is among the last that it has asked for. */
const wantsRemembered = 8_192;

/** Returns the function with which a server gets its blocks. */
export function checkingRepeatedWants(
  blocks: Blocks,
): (peer: PeerId, cid: CID) => Promise<Uint8Array | undefined> {
  const wants = new QuickLRU<string, true>({ maxSize: wantsRemembered });
  return async (peer, cid) => {
    const want = `${peer} ${keyString(cid.bytes)}`;
    if (wants.has(want)) await blocks.isIntact?.(cid);
    wants.set(want, true);
    return blocks.get(cid);
  };
}
