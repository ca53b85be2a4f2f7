import { MemoryDatastore } from "datastore-core";
import type { Key } from "interface-datastore";
import { limits } from "../../../core/limits.ts";
import type { Metrics } from "../../../core/ports.ts";
import { peerRecordLimits } from "../libp2p/limits.ts";

/** The records of the DHT, in memory. They are limited, since peers can send any number. The least recently used is removed first. */
export class BoundedDatastore extends MemoryDatastore {
  readonly #metrics: Metrics;
  /** Least recently used first. */
  readonly #recent = new Map<string, Key>();

  constructor(metrics: Metrics) {
    super();
    this.#metrics = metrics;
  }

  override put(key: Key, value: Uint8Array): Key {
    if (value.length > peerRecordLimits.bytesMax) {
      this.#metrics.count("net.peer_records_dropped");
      return key;
    }
    this.#touch(key);
    void super.put(key, value);
    this.#evict();
    return key;
  }

  override get(key: Key): Uint8Array {
    const value = super.get(key) as Uint8Array;
    this.#touch(key);
    return value;
  }

  override delete(key: Key): void {
    this.#recent.delete(key.toString());
    void super.delete(key);
  }

  #touch(key: Key): void {
    const name = key.toString();
    this.#recent.delete(name);
    this.#recent.set(name, key);
  }

  #evict(): void {
    if (this.#recent.size <= limits.peersKnownMax) return;
    const oldest = this.#recent.values().next().value;
    if (oldest !== undefined) this.delete(oldest);
    this.#metrics.count("net.peer_records_dropped");
  }
}
