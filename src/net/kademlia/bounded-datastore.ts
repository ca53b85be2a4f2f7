import { MemoryDatastore } from "datastore-core";
import { Key, type Pair, type Query } from "interface-datastore";
import type { Metrics } from "../../core/ports.ts";
import { peerRecordLimits } from "../libp2p/limits.ts";
import { netLimits } from "../limits.ts";

/** kad-dht stores a provider at `/dht/provider/HASH/PEER`, and reads those of a hash by a query for this prefix. */
const providersPrefix = /^\/dht\/provider\/[^/]+/;

/** The records of the DHT, in memory. They are limited, since peers can send any number. The least recently used is removed first. */
export class BoundedDatastore extends MemoryDatastore {
  readonly #metrics: Metrics;
  /** What each record counts towards the limit, least recently used first. */
  readonly #weights = new Map<string, number>();
  #weight = 0;
  /** The names of provider records by prefix, so that a search does not read every record. */
  readonly #providers = new Map<string, Set<string>>();

  constructor(metrics: Metrics) {
    super();
    this.#metrics = metrics;
  }

  override put(key: Key, value: Uint8Array): Key {
    const name = key.toString();
    const bytes = name.length + value.length;
    if (bytes > peerRecordLimits.bytesMax) {
      this.#metrics.count("net.peer_records_dropped");
      return key;
    }
    const weight = Math.ceil(bytes / netLimits.dhtRecordBytes);
    this.#weight += weight - (this.#weights.get(name) ?? 0);
    this.#touch(name, weight);
    const prefix = providersPrefix.exec(name)?.[0];
    if (prefix) this.#providers.getOrInsert(prefix, new Set()).add(name);
    void super.put(key, value);
    this.#evict();
    return key;
  }

  override get(key: Key): Uint8Array {
    const value = super.get(key) as Uint8Array;
    this.#touch(key.toString());
    return value;
  }

  /** A search for the providers of a hash uses their records. kad-dht's hourly sweep of all records does not. */
  override query(query: Query): Generator<Pair> | AsyncGenerator<Pair> {
    const { prefix = "", ...rest } = query;
    const isSearch = providersPrefix.exec(prefix)?.[0] === prefix && Object.keys(rest).length === 0;
    return isSearch ? this.#recordsAt(prefix) : super.query(query);
  }

  override delete(key: Key): void {
    const name = key.toString();
    this.#weight -= this.#weights.get(name) ?? 0;
    this.#weights.delete(name);
    const prefix = providersPrefix.exec(name)?.[0] ?? "";
    const names = this.#providers.get(prefix);
    if (names?.delete(name) && names.size === 0) this.#providers.delete(prefix);
    void super.delete(key);
  }

  *#recordsAt(prefix: string): Generator<Pair> {
    for (const name of this.#providers.get(prefix) ?? []) {
      const key = new Key(name);
      yield { key, value: this.get(key) };
    }
  }

  #touch(name: string, weight = this.#weights.get(name)!): void {
    this.#weights.delete(name);
    this.#weights.set(name, weight);
  }

  #evict(): void {
    while (this.#weight > netLimits.dhtRecordsMax) {
      this.delete(new Key(this.#weights.keys().next().value!));
      this.#metrics.count("net.peer_records_dropped");
    }
  }
}
