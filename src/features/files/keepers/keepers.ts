/** Runs an exchange for each keeper of each namespace that this node holds, and the server for the copies that it keeps itself. */
import { Alarm } from "../../../core/alarm.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import type { SealedPast, SealedSource } from "../folders/sealed-copies.ts";
import { versionOf } from "../folders/store/versions.ts";
import type { KeepersDeps } from "./deps.ts";
import { audienceOf } from "./format/commit.ts";
import { Exchange } from "./holder/exchange.ts";
import { historyMsOf } from "./holder/parts.ts";
import type { Listing } from "./holder/past.ts";
import { decodeRequest, encodeResponse } from "./protocol.ts";
import { readLog } from "./read-log.ts";
import { KeeperServer } from "./server/keeper-server.ts";

type Running = {
  readonly exchange: Exchange;
  readonly stopListening: () => void;
  /** Changes when a round could turn out differently. */
  view: string;
};

/** Policies and members change in bursts. */
const updateDelayMs = 20;
/** A user's own history must not wait long for a keeper. */
const readPastMs = 4_000;

export class Keepers implements SealedSource {
  readonly server: KeeperServer;
  readonly #deps: KeepersDeps;
  readonly #running = new Map<string, Running>();
  readonly #alarm: Alarm;
  readonly #stops: (() => void)[];
  #connected = "";

  constructor(deps: KeepersDeps) {
    const { calls, clock, node, roster } = deps;
    this.#deps = deps;
    this.server = new KeeperServer(deps);
    this.#alarm = new Alarm(clock, () => this.update());
    const updateSoon = (): void => {
      if (node.scopes.held().length + this.#running.size + this.server.size > 0)
        this.#alarm.after(updateDelayMs);
    };
    this.#stops = [
      // A copy that is joined, filled or purged is announced in `sys` too.
      node.onChange(updateSoon, "sys"),
      node.scopes.onOpened(updateSoon),
      node.members.onChange(updateSoon),
      roster.onChange(updateSoon),
      calls.serve((peer, request) => this.#answer(peer, request)),
    ];
    updateSoon();
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    this.#alarm.stop();
    await Promise.all([this.server.stop(), ...this.#running.keys().map((key) => this.#end(key))]);
  }

  /** Without a namespace, it returns all. */
  exchanges(scope?: ScopeId): Exchange[] {
    const all = Array.from(this.#running.values(), ({ exchange }) => exchange);
    const isCurrent = ({ place, sync }: Exchange): boolean =>
      this.#deps.node.scopes.get(place.scope)?.sync === sync;
    return all.filter(
      (each) => (scope ?? each.place.scope) === each.place.scope && isCurrent(each),
    );
  }

  isReachable(scope: ScopeId): boolean {
    return this.#reachable(scope).length > 0;
  }

  async fetch(...[scope, missing, take, signal]: Parameters<SealedSource["fetch"]>): Promise<void> {
    const failures: unknown[] = [];
    for (const { blocks, past } of this.#reachable(scope)) {
      await past
        .refresh()
        .then(() => blocks.fetch([...missing], take, signal, (hash) => past.find(hash)))
        .catch((error: unknown) => failures.push(error));
      signal.throwIfAborted();
    }
    if (missing.size > 0 && failures.length > 0) throw failures[0];
  }

  async past(scope: ScopeId): Promise<SealedPast> {
    const listings = await Promise.all(this.exchanges(scope).map((each) => this.#pastOn(each)));
    const versions = listings.flatMap(({ entries }) =>
      entries.map((each) => ({
        ...versionOf(each),
        path: decodeEntry(each.encoded).key,
        untilMs: each.untilMs,
      })),
    );
    const [worst] = listings
      .filter(({ gap }) => gap)
      .toSorted((a, b) => b.gapUntilMs - a.gapUntilMs);
    const sinceMs = Math.min(...listings.map((each) => each.sinceMs));
    return { versions, sinceMs, gap: worst?.gap, unlistedUntilMs: worst?.gapUntilMs ?? 0 };
  }

  /** Other writers may have left versions in commits that this node has not read yet. */
  async #pastOn(exchange: Exchange): Promise<Listing> {
    const { members, scopes } = this.#deps.node;
    const { keeper, scope } = exchange.place;
    if (historyMsOf(scopes.policies.get(scope)!, keeper) === 0) return exchange.past.list();
    const options = { withinMs: readPastMs, withFiles: false };
    const isRead =
      members.isConnected(keeper) &&
      (exchange.status.phase === "settled" ||
        (await readLog(this.#deps, exchange, options)) === undefined);
    const listing = await exchange.past.list();
    return isRead ? listing : { ...listing, gap: "offline", gapUntilMs: Infinity };
  }

  /** Resolves with the paths where that fails. A folder that does not run here has none. */
  async copyLosers(scope: ScopeId, signal: AbortSignal): Promise<string[]> {
    return (await this.#deps.contentsOf(scope)?.copyLosers(signal)) ?? [];
  }

  onContents(scope: ScopeId): void {
    for (const exchange of this.exchanges(scope)) exchange.wake(0, true);
  }

  /** Follows the policies and the connections now, rather than in a moment. */
  update(): void {
    const { net, node } = this.#deps;
    this.server.update();
    const wanted = new Set<string>();
    for (const { id: scope, sync, access } of node.scopes.held()) {
      const policy = node.scopes.policies.get(scope);
      for (const keeper of access === "none" ? [] : policy!.keepers()) {
        const key = `${scope} ${keeper}`;
        wanted.add(key);
        if (this.#running.get(key)?.exchange.sync !== sync)
          this.#begin(key, new Exchange(this.#deps, { scope, keeper }, sync));
        const running = this.#running.get(key)!;
        const isConnected = node.members.isConnected(keeper);
        const view = `${isConnected} ${sync.copy.isReady} ${audienceOf(policy!, keeper)} ${historyMsOf(policy!, keeper)}`;
        if (running.view !== view) running.exchange.wake(0, true);
        if (running.view !== view && isConnected) this.#deps.contentsOf(scope)?.onNewBlocks();
        running.view = view;
      }
    }
    for (const key of this.#running.keys()) if (!wanted.has(key)) void this.#end(key);
    const keepers = [...new Set(this.exchanges().map(({ place }) => place.keeper))];
    if (keepers.join() !== this.#connected) net.keepConnected(keepers, "keepers");
    this.#connected = keepers.join();
  }

  #begin(key: string, exchange: Exchange): void {
    void this.#end(key);
    const stopListening = exchange.sync.copy.onChange(() => exchange.onChange());
    this.#running.set(key, { exchange, stopListening, view: "" });
  }

  async #end(key: string): Promise<void> {
    const running = this.#running.get(key);
    this.#running.delete(key);
    running?.stopListening();
    await running?.exchange.stop();
  }

  #reachable(scope: ScopeId): Exchange[] {
    return this.exchanges(scope).filter(({ place }) =>
      this.#deps.node.members.isConnected(place.keeper),
    );
  }

  async #answer(peer: PeerId, bytes: Uint8Array): Promise<Uint8Array> {
    const request = decodeRequest(bytes);
    if (request.kind !== "changed") return encodeResponse(await this.server.answer(peer, request));
    this.#running.get(`${request.scope} ${peer}`)?.exchange.wake();
    return encodeResponse({ status: "ok" });
  }
}
