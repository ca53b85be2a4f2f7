/** Connects an `Awareness` of y-protocols to the presence in a room. It runs in browsers and in Node. */
import {
  applyAwarenessUpdate,
  type Awareness,
  encodeAwarenessUpdate,
  removeAwarenessStates,
} from "y-protocols/awareness";
import * as Y from "yjs";
import { pause } from "../../../api/client/pause.ts";
import { type CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Presence } from "../../../api/log-schema.ts";

type LinkDeps = {
  /** The origin of the awareness's events for remote changes. */
  readonly origin: object;
  /** Aborts when the connection ends. */
  readonly signal: AbortSignal;
  readonly publish: (presence: Presence) => Promise<unknown>;
  readonly onError: (error: CoterieError) => void;
};

const sendEveryMs = 50;
const retryMs = 1_000;
const holdMsMax = 1_000;

/** Lasts for one connection. */
export class AwarenessLink {
  readonly #deps: LinkDeps;
  readonly #others = new Map<number, Presence>();
  /** Cursors travel faster than edits, and editors hide one that points into text they lack. Such states wait here. */
  readonly #held = new Set<Presence>();
  #awareness: Awareness | undefined;
  #sending: "idle" | "busy" | "forbidden" = "idle";
  #sentClock: number | undefined;
  #wasRefused = false;

  constructor(deps: LinkDeps) {
    this.#deps = deps;
  }

  /** An application may first ask for its awareness long after connecting. */
  attach(awareness: Awareness): void {
    const { signal } = this.#deps;
    if (signal.aborted) return;
    this.#awareness = awareness;
    const onUpdate = (): void => void this.#send(awareness);
    const onEdit = (): void => {
      for (const each of this.#held) if (!isAhead(each.state, awareness.doc)) this.#release(each);
    };
    awareness.on("update", onUpdate);
    awareness.doc.on("update", onEdit);
    signal.addEventListener("abort", () => {
      awareness.off("update", onUpdate);
      awareness.doc.off("update", onEdit);
      this.receive([...this.#others.values()].map((each) => ({ ...each, state: null })));
    });
    // This advances the clock: y-protocols ignores a state at clock 0, or at one that it has seen.
    if (awareness.getLocalState() !== null) awareness.setLocalState(awareness.getLocalState());
    this.receive([...this.#others.values()]);
  }

  receive(changes: readonly Presence[]): void {
    for (const presence of changes) {
      if (presence.state === null) this.#others.delete(presence.client);
      else this.#others.set(presence.client, presence);
      this.#held.add(presence);
      if (this.#awareness && isAhead(presence.state, this.#awareness.doc))
        void pause(holdMsMax, new AbortController().signal).then(() => this.#release(presence));
      else this.#release(presence);
    }
  }

  /** Applies a state, and drops those that it replaces. */
  #release(presence: Presence): void {
    if (!this.#held.has(presence)) return;
    for (const each of this.#held)
      if (each.client === presence.client && each.clock <= presence.clock) this.#held.delete(each);
    try {
      this.#apply(presence);
    } catch (error) {
      console.error(error); // A listener that cannot draw a cursor must not end the connection.
    }
  }

  #apply({ client, clock, state }: Presence): void {
    const awareness = this.#awareness;
    if (awareness === undefined || client === awareness.clientID) return;
    if (state === null) {
      removeAwarenessStates(awareness, [client], this.#deps.origin);
      awareness.meta.delete(client); // After a partition, the client returns with the same clock.
      return;
    }
    const source = { meta: new Map([[client, { clock, lastUpdated: 0 }]]) } as Awareness;
    const update = encodeAwarenessUpdate(source, [client], new Map([[client, state]]));
    applyAwarenessUpdate(awareness, update, this.#deps.origin);
  }

  /** Sends only the latest state, one request at a time. */
  async #send(awareness: Awareness): Promise<void> {
    if (this.#sending !== "idle") return;
    this.#sending = "busy";
    await Promise.resolve(); // Changes of the same turn go together.
    const { signal, publish, onError } = this.#deps;
    const client = awareness.clientID;
    while (!signal.aborted) {
      const clock = awareness.meta.get(client)?.clock ?? 0;
      if (clock === this.#sentClock) break;
      try {
        const state = awareness.getLocalState();
        await Promise.all([publish({ client, clock, state }), pause(sendEveryMs, signal)]);
        this.#sentClock = clock;
        this.#wasRefused = false;
      } catch (thrown) {
        const error = toCoterieError(thrown);
        if (error.code === "NO_ROUTE") return void (this.#sending = "forbidden"); // The token is read-only.
        if (["TOO_LARGE", "BAD_REQUEST", "INTERNAL"].includes(error.code)) {
          if (!this.#wasRefused) onError(error);
          this.#sentClock = clock;
          this.#wasRefused = true;
        }
        await pause(retryMs, signal);
      }
    }
    this.#sending = "idle";
  }
}

/** True if the value contains the id of a Yjs item that the document lacks, as in a relative position. */
function isAhead(value: unknown, doc: Y.Doc): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { client, clock } = value as Partial<Y.ID>;
  if (typeof client === "number" && typeof clock === "number")
    return clock >= Y.getState(doc.store, client);
  return Object.values(value).some((each) => isAhead(each, doc));
}
