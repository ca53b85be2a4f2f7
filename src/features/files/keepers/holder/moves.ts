/**
 * Keeps half a move out of the log. A move is a new version and a deletion, so a deletion waits while a file that may be its destination
 * is held back. That is so if the file
 *
 *  - names the deleted path as a former one, or has its name or its bytes; or
 *  - has the same author, and is later than the deletion or was found with it.
 *
 * Other deletions pass, which lets a user make room on a full keeper.
 */
import type { Reason } from "../../../../durability/reasons.ts";
import { bytesId } from "../../folders/model/content.ts";
import { nameOf } from "../../folders/model/paths.ts";
import { keeperLimits } from "../limits.ts";
import type { Item } from "./items.ts";
import type { Parts } from "./parts.ts";

/** Either half of a move, without the entry that a backlog would have to keep in memory. */
export type Half = {
  readonly traits: readonly string[];
  readonly author: string;
  readonly atMs: number;
};

/** Without a reason, it is simply not its turn yet. */
export type Destination = Half & { readonly path: string; readonly why: Reason | undefined };

/** Returns undefined unless the item deletes a file. */
export function sourceOf({ entry: { key }, version }: Item): Half | undefined {
  if (version?.content.kind !== "deleted" || version.content.removed === undefined)
    return undefined;
  const traits = [`path ${key}`, `name ${nameOf(key)}`, `bytes ${version.content.removed}`];
  return { traits, author: version.author, atMs: Math.min(version.mtimeMs, version.atMs) };
}

/** Returns undefined unless the item is a version of a file or link. */
export function destinationOf(
  { entry: { key }, version }: Item,
  why?: Reason,
): Destination | undefined {
  if (version?.content.kind !== "file" && version?.content.kind !== "link") return undefined;
  const { atMs, author, content, formerPaths = [] } = version;
  const traits = [
    `name ${nameOf(key)}`,
    `bytes ${bytesId(content)}`,
    ...formerPaths.map((path) => `path ${path}`),
  ];
  return { traits, author, atMs, path: key, why };
}

/** True for a fresh deletion whose destination the folder may still be hashing. */
export function mayBeFound({ clock, contents }: Parts, item: Item): boolean {
  const source = sourceOf(item);
  return (
    source !== undefined &&
    clock.wallMs() - item.version!.atMs < keeperLimits.moveMs &&
    contents()?.isScanning() === true
  );
}

export class Destinations {
  readonly #byTrait = new Map<string, Destination>();
  /** The latest time at which a deletion may belong to one, by author. */
  readonly #latest = new Map<string, { readonly untilMs: number; readonly held: Destination }>();

  constructor(all: Iterable<Destination>) {
    for (const held of all) {
      for (const trait of held.traits) this.#byTrait.set(trait, held);
      // Waiting costs nothing unless the deletion is what would make room.
      const gapMs =
        held.why?.code === "keeperFull" ? keeperLimits.moveMsIfFull : keeperLimits.moveMs;
      const untilMs = held.atMs + gapMs;
      if (untilMs > (this.#latest.get(held.author)?.untilMs ?? -Infinity))
        this.#latest.set(held.author, { untilMs, held });
    }
  }

  /** Returns the file for which the deletion waits, if it does. */
  obstacleOf({ atMs, author, traits }: Half): Destination | undefined {
    const latest = this.#latest.get(author);
    return (
      traits.map((trait) => this.#byTrait.get(trait)).find(Boolean) ??
      (latest !== undefined && atMs <= latest.untilMs ? latest.held : undefined)
    );
  }
}
