/**
 * Announces this node's complete copies in the DHT, in the background. Every member knows the
 * recorded holders of a share, so only other copies, such as cached ones, are worth a dial.
 */
import type { CID } from "multiformats/cid";
import { createYielder } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Audience, Clock, Log } from "../../../core/ports.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import type { ContentProviders } from "../transfer/transfer.ts";

export type AnnouncerDeps = {
  readonly blocks: Pick<BlockStore, "roots">;
  readonly providers: Pick<ContentProviders, "provide" | "withdraw">;
  readonly clock: Clock;
  readonly log: Log;
};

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

  /** Makes the announcements match the block store. `shared` has the roots of all shares. */
  update(shared: Pick<ReadonlySet<string>, "has">): void {
    const { blocks, providers, clock } = this.#deps;
    const breathe = createYielder(clock);
    const gone = new Map(this.#announcements);
    for (const { cid, complete, reasons } of blocks.roots()) {
      if (!complete) continue;
      const root = cid.toString();
      gone.delete(root);
      const isHeld = shared.has(root) && reasons.some((reason) => reason !== "cached");
      // A share that is being added is not in `shared` yet.
      const audience = isHeld || reasons.includes("shared") ? "nobody" : "closest";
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
