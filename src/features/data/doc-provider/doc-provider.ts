/** A Yjs provider that keeps a whole `Y.Doc` in a log, with the conventions of y-websocket. It runs in browsers and in Node. */
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { checkArguments, checkMethods } from "../../../api/client/check-options.ts";
import { functionOptions, providerOptions } from "../../../api/client/option-table.ts";
import { pause } from "../../../api/client/pause.ts";
import type { Client } from "../../../client/client.ts";
import { type PinnedNamespace, pinNamespace } from "../pin-namespace.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { AwarenessLink } from "./awareness-link.ts";
import { type DocWait, waitForAnswers, waitForRest } from "./doc-wait.ts";
import { LogMirror } from "./log-mirror.ts";
import type { RoomEvent } from "../../../api/log-schema.ts";
import type { LogItemView, LogTail } from "../logs/routes.ts";

export type DocProviderOptions = {
  /** From `connect`. */
  readonly node: { readonly client: Pick<Client, "request" | "stream"> };
  readonly namespace: string;
  /** Key of the log, which is created with the first change. */
  readonly key: string;
  readonly doc: Y.Doc;
  /** False waits for a call of `connect`. */
  readonly connect?: boolean;
  /** An `Awareness` of y-protocols, if the application has its own. */
  readonly awareness?: object;
  /**
   * If the daemon lacks the document, `sync` waits until it arrives, or no member can have it. With false, the document counts as empty
   * at once, so content that is created then can replace that of an absent member.
   */
  readonly waitForMembers?: boolean;
};

export type DocProviderEvents = {
  status: { readonly status: "connecting" | "connected" | "disconnected" };
  /** Both are emitted when `synced` changes. */
  sync: boolean;
  synced: boolean;
  /** Emitted when `hasUnsent` changes. */
  unsent: boolean;
  /** Emitted when `waiting` changes. */
  waiting: DocWait | undefined;
  /** The provider keeps trying to connect. */
  "connection-error": CoterieError;
  /** A connection, or an attempt at one, has ended. The event is null, as in y-websocket when it has no `CloseEvent`. */
  "connection-close": null;
  /**
   * An item was skipped, the log was deleted, the document is from a removed namespace, or the daemon has refused the presence, or a
   * change, which is offered again. Without a listener, it goes to the console.
   */
  error: CoterieError;
};
type Listener<Name extends keyof DocProviderEvents> = (event: DocProviderEvents[Name]) => void;

/** One connection. Each reads the whole log again, since items that arrive late sort into its past. */
type Session = {
  readonly mirror: LogMirror;
  readonly lost: AbortController;
  sending: "idle" | "busy";
};

/** Pause before the next attempt; doubles each time. */
const retryMs = { first: 250, max: 2_500 };
/** What changes within this time after an append goes into one item. */
const collectMs = 200;
const itemsPerPage = 10_000;

export class DocProvider {
  static {
    checkMethods(this.prototype, providerOptions);
  }

  readonly doc: Y.Doc;
  readonly #options: DocProviderOptions;
  readonly #listeners = new Map<string, Set<Listener<never>>>();
  /** The positions of invalid items, each of which is reported once. */
  readonly #skipped = new Set<string>();
  #awareness: Awareness | undefined;
  /** Defined from `connect` until `disconnect`. */
  #wanted: AbortController | undefined;
  /** Defined while it is synced. */
  #session: Session | undefined;
  #pinned: PinnedNamespace | undefined;
  #hasUnsent = false;
  #link: AwarenessLink | undefined;
  /** What to do if the log is empty. `wait` becomes `search` until the daemon has heard the members, even if items arrive meanwhile. */
  #ifEmpty: "wait" | "search" | "accept";
  #waiting: { readonly session: Session; readonly wait: DocWait } | undefined;

  constructor(options: DocProviderOptions) {
    checkArguments("DocProvider", functionOptions.DocProvider, arguments);
    this.doc = options.doc;
    this.#options = options;
    this.#awareness = options.awareness as Awareness | undefined;
    this.#ifEmpty = (options.waitForMembers ?? true) ? "wait" : "accept";
    this.doc.on("update", this.#onUpdate);
    this.doc.on("destroy", this.#onDestroy);
    if (options.connect !== false) this.connect();
  }

  /** True while it is connected, and the document has all that the daemon has. */
  get synced(): boolean {
    return this.#session !== undefined;
  }

  /** As `synced`, under the name that y-websocket uses. */
  get wsconnected(): boolean {
    return this.synced;
  }

  get shouldConnect(): boolean {
    return this.#wanted !== undefined;
  }

  /** True while the document has changes that are not known to be on the daemon's disk. */
  get hasUnsent(): boolean {
    return this.#hasUnsent;
  }

  /** What `sync` is waiting for, if anything. */
  get waiting(): DocWait | undefined {
    return this.#waiting?.wait;
  }

  /** An `Awareness` of y-protocols, with the cursors and presence of all who have the document open. */
  // oxlint-disable-next-line typescript/no-explicit-any -- These declarations must not need y-protocols.
  get awareness(): any {
    if (!this.#awareness) {
      this.#awareness = new Awareness(this.doc);
      this.#link?.attach(this.#awareness);
    }
    return this.#awareness;
  }

  on<Name extends keyof DocProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.set(name, (this.#listeners.get(name) ?? new Set()).add(listener));
  }

  off<Name extends keyof DocProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.get(name)?.delete(listener);
  }

  once<Name extends keyof DocProviderEvents>(name: Name, listener: Listener<Name>): void {
    const first: Listener<Name> = (event) => {
      this.off(name, first);
      listener(event);
    };
    this.on(name, first);
  }

  connect(): void {
    if (this.#wanted !== undefined) return;
    this.#wanted = new AbortController();
    void this.#run(this.#wanted.signal);
  }

  /** Starts with what the daemon has, although other members may have more. */
  stopWaiting(): void {
    this.#ifEmpty = "accept";
    if (this.#waiting !== undefined) this.#receive(this.#waiting.session, []);
  }

  /** Changes that were made while it was synced are still sent, unless that fails. */
  disconnect(): void {
    if (this.#wanted === undefined) return;
    this.#wanted.abort();
    this.#wanted = undefined;
    this.#setSession(undefined);
    this.#emit("status", { status: "disconnected" });
  }

  destroy(): void {
    this.disconnect();
    this.doc.off("update", this.#onUpdate);
    this.doc.off("destroy", this.#onDestroy);
    if (!this.#options.awareness) this.#awareness?.destroy();
    this.#listeners.clear();
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    if (origin === this) return;
    if (this.#session === undefined) this.#setUnsent(true);
    else this.#offer(this.#session, update);
  };

  async #run(wanted: AbortSignal): Promise<void> {
    await Promise.resolve(); // The application adds its listeners after the constructor.
    for (
      let pauseMs = retryMs.first;
      !wanted.aborted;
      pauseMs = Math.min(2 * pauseMs, retryMs.max)
    ) {
      const session: Session = {
        mirror: new LogMirror(this.doc),
        lost: new AbortController(),
        sending: "idle",
      };
      const close = (): void => {
        session.lost.abort();
        if (this.#waiting?.session === session) this.#setWaiting(session, undefined);
      };
      wanted.addEventListener("abort", close);
      this.#emit("status", { status: "connecting" });
      try {
        await this.#pin(session);
        await this.#follow(session, () => (pauseMs = retryMs.first));
      } catch (error) {
        if (!wanted.aborted) this.#emit("connection-error", toCoterieError(error));
      }
      wanted.removeEventListener("abort", close);
      close();
      this.#emit("connection-close", null);
      if (wanted.aborted) return;
      this.#setSession(undefined);
      this.#emit("status", { status: "disconnected" });
      await pause(pauseMs, wanted);
    }
  }

  get #target(): Pick<DocProviderOptions, "node" | "key"> & { readonly ns: string } {
    const { node, namespace, key } = this.#options;
    return { node, ns: this.#pinned?.ns ?? namespace, key };
  }

  async #pin({ mirror, lost: { signal } }: Session): Promise<void> {
    const { node, ns } = this.#target;
    if (this.#pinned?.id === undefined)
      this.#pinned = await pinNamespace(node.client, { ns, signal });
    if (this.#pinned.id !== undefined) Y.applyUpdate(this.doc, mirror.mark(this.#pinned.id), this);
  }

  /** Disconnects and returns true if the document, or its cache, comes from a removed namespace of the same name. */
  #refuseRemoved({ mirror }: Session): boolean {
    if (!this.#pinned?.removed.some((id) => mirror.lacksMarkOf(this.doc, id))) return false;
    const { namespace, key } = this.#options;
    const message = `this copy of ${key} is from an earlier ${namespace}, which was removed, so it is not sent`;
    const hint = "clear the page's cache of the document, and start with a new Y.Doc";
    this.#setUnsent(true);
    this.disconnect();
    this.#emit("error", new CoterieError("CONFLICT", message, { hint }));
    return true;
  }

  /** The document's changes depend on the deleted items, so the next connection writes all of it again. */
  #onDeleted(): void {
    const message = `the log ${this.#options.key} was deleted while it was open here, and is written again`;
    const hint = "close all pages of a document before you delete its log";
    this.#setUnsent(true);
    this.#emit("error", new CoterieError("NOT_FOUND", message, { hint }));
  }

  /** The log is read once the stream is open, so that no item falls between the two. Only its first item shows that it is. */
  async #follow(session: Session, onOpen: () => void): Promise<void> {
    const { node, ns, key } = this.#target;
    const target = { ns, key, signal: session.lost.signal };
    const last = await node.client.request("GET /v1/log/{ns}/{key}", {
      ...target,
      query: { limit: 1 },
    });
    const isEmpty = last.items.length === 0;
    if (isEmpty && this.#ifEmpty === "wait") this.#ifEmpty = "search";
    if (isEmpty) this.#receive(session, []);
    let isOpen = false;
    for await (const { item, seat, presence, awaited } of this.#events(session)) {
      target.signal.throwIfAborted();
      if (seat !== undefined) this.#takeSeat(session, seat);
      if (presence !== undefined) this.#link?.receive(presence);
      if (awaited !== undefined && this.#ifEmpty === "search") {
        if (awaited.length === 0) await this.#endSearch(session);
        else this.#setWaiting(session, waitForAnswers(awaited));
      }
      if (item === undefined) continue;
      if (item.followsDeletion) return this.#onDeleted();
      this.#receive(session, isOpen ? [item] : await this.#readAll(session));
      if (!isOpen) onOpen();
      isOpen = true;
    }
  }

  #events({ lost: { signal } }: Session): AsyncIterable<RoomEvent> {
    const { node, ns, key } = this.#target;
    const query = this.#ifEmpty === "search" ? ({ search: "ask" } as const) : {};
    return node.client.stream("GET /v1/room/{ns}/{key}", { ns, key, signal, query });
  }

  #takeSeat({ lost: { signal } }: Session, seat: string): void {
    const { node, ns, key } = this.#target;
    this.#link = new AwarenessLink({
      origin: this,
      signal,
      publish: (presence) =>
        node.client.request("PUT /v1/room/{ns}/{key}", {
          ns,
          key,
          signal,
          json: { seat, ...presence },
        }),
      onError: (error) => this.#emit("error", error),
    });
    if (this.#awareness) this.#link.attach(this.#awareness);
  }

  /** The end of the search can overtake items in the stream, so the log is read again. */
  async #endSearch(session: Session): Promise<void> {
    const items = await this.#readAll(session);
    if (this.#ifEmpty === "search") this.#ifEmpty = items.length > 0 ? "wait" : "accept";
    this.#receive(session, items);
  }

  /** The oldest first, in which order Yjs has to hold the fewest updates back. */
  async #readAll({ lost: { signal } }: Session): Promise<LogItemView[]> {
    const { node, ns, key } = this.#target;
    const pages: LogItemView[][] = [];
    let before: string | null = null;
    do {
      const query = { limit: itemsPerPage, ...(before === null ? {} : { before }) };
      const page: LogTail = await node.client.request("GET /v1/log/{ns}/{key}", {
        ns,
        key,
        signal,
        query,
      });
      pages.unshift(page.items);
      ({ before } = page);
    } while (before !== null);
    return pages.flat();
  }

  #receive(session: Session, items: readonly LogItemView[]): void {
    const { mirror, lost } = session;
    lost.signal.throwIfAborted();
    const { update, invalid } = mirror.receive(items);
    if (update !== undefined) Y.applyUpdate(this.doc, update, this);
    for (const position of invalid.filter((each) => !this.#skipped.has(each))) {
      this.#skipped.add(position);
      const message = `skipped an item of the log ${this.#options.key} that is no Yjs update: ${position}`;
      this.#emit(
        "error",
        new CoterieError("BAD_FORMAT", message, { hint: "use this log for the document only" }),
      );
    }
    if (this.#session === session || lost.signal.aborted || this.#ifEmpty === "search") return;
    if (this.#ifEmpty === "wait") {
      if (!mirror.hasContent) return this.#setWaiting(session, waitForRest);
      this.#ifEmpty = "accept";
    }
    this.#setWaiting(session, undefined);
    if (lost.signal.aborted) return; // A listener has disconnected.
    // The document's observers may change it while it gets what had waited in the log.
    while (this.#offer(session, mirror.lacksOf(this.doc)));
    if (!lost.signal.aborted) this.#setSession(session);
  }

  /** Returns false if nothing of the update is sent. */
  #offer(session: Session, update: Uint8Array): boolean {
    if (this.#refuseRemoved(session)) return false;
    const fresh = session.mirror.add(update);
    if (session.sending === "idle" && session.mirror.hasUnsent) void this.#send(session);
    this.#setUnsent(session.mirror.hasUnsent);
    if (fresh !== undefined) Y.applyUpdate(this.doc, fresh, this);
    return fresh !== undefined;
  }

  /** An item that is appended twice does no harm, so each is offered until the daemon takes it or the connection is lost. */
  async #send(session: Session): Promise<void> {
    const { node, ns, key } = this.#target;
    const { mirror, lost } = session;
    session.sending = "busy";
    await Promise.resolve(); // Changes of the same turn go into one item.
    let failures = 0;
    for (let body = mirror.next(); body !== undefined; body = mirror.next()) {
      try {
        await node.client.request("POST /v1/log/{ns}/{key}", {
          ns,
          key,
          type: "application/octet-stream",
          body,
        });
        failures = 0;
        if (!mirror.confirm()) continue;
        if (this.#session === session) this.#setUnsent(mirror.hasUnsent);
        await pause(collectMs, lost.signal);
      } catch (error) {
        if (failures === 0 && !lost.signal.aborted) this.#emit("error", toCoterieError(error));
        await pause(Math.min(retryMs.first * 2 ** failures++, retryMs.max), lost.signal);
        if (lost.signal.aborted) return; // The next connection finds out what the log lacks.
      }
    }
    session.sending = "idle";
  }

  #setSession(session: Session | undefined): void {
    if (session === this.#session) return;
    this.#session = session;
    if (session !== undefined) this.#emit("status", { status: "connected" });
    for (const name of ["synced", "sync"] as const) this.#emit(name, session !== undefined);
  }

  #setWaiting(session: Session, wait: DocWait | undefined): void {
    if (wait === this.waiting) return;
    this.#waiting = wait && { session, wait };
    this.#emit("waiting", wait);
  }

  #setUnsent(hasUnsent: boolean): void {
    if (hasUnsent === this.#hasUnsent) return;
    this.#hasUnsent = hasUnsent;
    this.#emit("unsent", hasUnsent);
  }

  /** A listener that throws must not end the connection, so its error goes to the console. */
  #emit<Name extends keyof DocProviderEvents>(name: Name, event: DocProviderEvents[Name]): void {
    const listeners = [...(this.#listeners.get(name) ?? [])] as Listener<Name>[];
    if (name === "error" && listeners.length === 0) console.warn(event);
    for (const listener of listeners) {
      try {
        listener(event);
      } catch (error) {
        console.error(error);
      }
    }
  }
}
