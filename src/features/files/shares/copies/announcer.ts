/**
 * Announces this node's copies in the DHT, in the background. Every member knows the recorded
 * holders of a share, so only other copies, such as cached or damaged ones, are worth a dial.
 */
import type { CID } from "multiformats/cid";
import { createYielder } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Audience, Clock, Log } from "../../../../core/ports.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import type { ContentProviders } from "../../transfer/transfer.ts";

export type AnnouncerDeps = {
  readonly blocks: Pick<BlockStore, "roots">;
  readonly providers: Pick<ContentProviders, "provide" | "withdraw">;
  readonly clock: Clock;
  readonly log: Log;
};

type Roots = Pick<ReadonlySet<string>, "has">;
type Announcement = { readonly cid: CID; readonly audience: Audience };

export class Announcer {
  readonly #deps: AnnouncerDeps;
  readonly #stopped = new AbortController();
  /** The current announcement of each root, sent or queued. */
  readonly #announcements = new Map<string, Announcement>();
  #queue: Promise<void> = Promise.resolve();

  constructor(deps: AnnouncerDeps) {
    this.#deps = deps;
  }

  /** Tells neighbours of a new share at once, since its id may travel faster than its record. */
  onShared(cid: CID): void {
    const announcement: Announcement = { cid, audience: "neighbours" };
    this.#announcements.set(cid.toString(), announcement);
    void this.#send(announcement);
  }

  /** Makes the announcements match the block store. `shared` has the roots of all shares, and `fetching` those on their way. */
  update(shared: Roots, fetching: Roots = new Set()): void {
    const { blocks, providers, clock } = this.#deps;
    const breathe = createYielder(clock);
    const gone = new Map(this.#announcements);
    for (const { cid, complete, reasons } of blocks.roots()) {
      const root = cid.toString();
      const isRetained = reasons.some((reason) => reason !== "cached");
      // What is left of a damaged copy or a failed fetch may be all that there is.
      const isRemnant = isRetained && (gone.has(root) || !fetching.has(root));
      if (!complete && !isRemnant) continue;
      gone.delete(root);
      // A share that is being added is not in `shared` yet.
      const isHeld = (shared.has(root) && isRetained) || reasons.includes("shared");
      const audience = complete && isHeld ? "nobody" : "closest";
      if (this.#announcements.get(root)?.audience === audience) continue;
      const announcement: Announcement = { cid, audience };
      this.#announcements.set(root, announcement);
      this.#queue = this.#queue.then(() => this.#send(announcement)).then(breathe);
    }
    for (const [root, { cid }] of gone) {
      this.#announcements.delete(root);
      providers.withdraw(cid);
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#queue;
  }

  async #send(announcement: Announcement): Promise<void> {
    const { providers, log } = this.#deps;
    const { signal } = this.#stopped;
    const root = announcement.cid.toString();
    if (signal.aborted || this.#announcements.get(root) !== announcement) return;
    try {
      await providers.provide(announcement.cid, signal, announcement.audience);
    } catch (error) {
      log.debug("could not announce a root in the DHT", { root, code: toCoterieError(error).code });
    }
  }
}
