/** Honest nodes that write while nine in ten of their neighbours attack them, and what came of it. */
import { register } from "../../harness/state.ts";
import * as content from "./content-attacks.ts";
import { Arena, type ArenaOptions, type Attack } from "./hostile-network.ts";
import * as protocol from "./protocol-attacks.ts";

export type SiegeOptions = Pick<ArenaOptions, "folder" | "seed" | "each"> & {
  readonly forMs: number;
  /** Deletions, and authors, of each attacker that makes them. */
  readonly tombstones: number;
  readonly authors: number;
};

export type SiegeReport = {
  readonly arena: Arena;
  readonly written: readonly string[];
};

export const honestNodes = 2;

export function attacksOf({ tombstones, authors }: SiegeOptions): Attack[] {
  return [
    content.equivocation,
    content.badLeaf,
    content.contexts,
    content.epochsAndRanges,
    content.siblings,
    content.times,
    content.grinding,
    content.wrongPaths,
    content.replay,
    content.tombstones(tombstones),
    content.mintedAuthors(authors),
    content.stolenCard,
    content.junkEntries,
    protocol.wrongBodies,
    protocol.emptyClaims,
    protocol.silence,
    protocol.slowness,
    protocol.unasked,
    protocol.garbage,
  ];
}

/** Throws when the honest nodes do not become equal. The caller ends the arena. */
export async function siege(options: SiegeOptions): Promise<SiegeReport> {
  const attacks = attacksOf(options);
  const arena = new Arena({ ...options, honest: honestNodes, attacks });
  await arena.connect();
  const stop = AbortSignal.timeout(options.forMs);
  const writing = writeHonestly(arena, stop);
  await arena.attack(options.forMs);
  const written = await writing;
  await arena.untilEqual(30_000);
  return { arena, written };
}

async function writeHonestly(arena: Arena, stop: AbortSignal): Promise<string[]> {
  const written: string[] = [];
  for (let round = 0; !stop.aborted; round++) {
    for (const { node: driver, name } of arena.honest) {
      const keys = Array.from(
        { length: round % 8 === 0 ? 60 : 1 },
        (_, at) => `${name} ${round} ${at}`,
      );
      await driver.write(
        "default",
        keys.map((key) => register(key, key)),
      );
      written.push(...keys);
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return written;
}
