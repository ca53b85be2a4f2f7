/**
 * The open channels of the bulk transport. Each purpose has a pool for the channels that peers open and one for those that
 * this node opens, so that tunnels leave room for files, and peers leave room for this node.
 */
import { CoterieError } from "../../core/errors.ts";
import type { BulkChannel, BulkHandler, Clock, Metrics, PeerId } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import { FairPool } from "./fair-pool.ts";

/** The users are peers. */
export type ChannelPool = FairPool<BulkChannel>;

type ChannelLimits = Pick<BulkHandler, "channelsMax" | "channelsPerPeerMax">;

export function tooManyError(): CoterieError {
  return new CoterieError("OVERLOADED", "too many channels are open");
}

export class BulkChannels {
  readonly #deps: { readonly clock: Clock; readonly metrics: Metrics };
  /** By handler, or by purpose for the channels that this node opens. */
  readonly #pools = new Map<BulkHandler | string, ChannelPool>();

  constructor(deps: { readonly clock: Clock; readonly metrics: Metrics }) {
    this.#deps = deps;
  }

  inbound(handler: BulkHandler): ChannelPool {
    return this.#pools.get(handler) ?? this.#create(handler, "channels_from_peers", handler);
  }

  outbound(purpose: string): ChannelPool {
    return this.#pools.get(purpose) ?? this.#create(purpose, "channels_to_peers");
  }

  #create(
    key: BulkHandler | string,
    name: string,
    { channelsMax, channelsPerPeerMax }: ChannelLimits = {},
  ): ChannelPool {
    const { clock, metrics } = this.#deps;
    const pool: ChannelPool = new FairPool({
      name,
      itemsMax: channelsMax ?? netLimits.bulkChannelsMax,
      itemsPerUserMax: channelsPerPeerMax ?? netLimits.bulkChannelsPerPeerMax,
      clock,
      metrics,
      close: (channel) => channel.abort(tooManyError()),
    });
    this.#pools.set(key, pool);
    return pool;
  }

  of(peer: PeerId): BulkChannel[] {
    return [...this.#pools.values()].flatMap((pool) => pool.itemsOf(peer));
  }

  abort(peer: PeerId, why: string): void {
    abortAll(this.of(peer), why);
  }

  abortAll(why: string): void {
    abortAll(this.#all(), why);
  }

  counts(): Readonly<Record<BulkChannel["transport"], number>> {
    const all = this.#all();
    const direct = all.filter(({ transport }) => transport === "direct").length;
    return { direct, libp2p: all.length - direct };
  }

  #all(): BulkChannel[] {
    return [...this.#pools.values()].flatMap((pool) => pool.items());
  }
}

function abortAll(channels: readonly BulkChannel[], why: string): void {
  const reason = new CoterieError("UNREACHABLE", `the channel was cut: ${why}`);
  for (const channel of channels) channel.abort(reason);
}
