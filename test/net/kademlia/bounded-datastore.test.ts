import { Key } from "interface-datastore";
import { CID } from "multiformats/cid";
import { create } from "multiformats/hashes/digest";
import { expect, test } from "vitest";
import { BoundedDatastore } from "../../../src/net/kademlia/bounded-datastore.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { insideOf, node, testNetwork } from "../fixture.ts";

const { dhtRecordBytes, dhtRecordsMax, providedMax, providerRecordCopies } = netLimits;

function fill(store: BoundedDatastore, count: number, label: string, bytes = 6): void {
  const value = new Uint8Array(bytes);
  for (let at = 0; at < count; at++) store.put(new Key(`/dht/provider/${label}${at}/peer`), value);
}

test("a node has room for its own roots and its share of the others'", () => {
  const metrics = createMetrics();
  const store = new BoundedDatastore(metrics);
  fill(store, providedMax * (1 + providerRecordCopies), "root");
  fill(store, 10, "root");
  expect(metrics.read()["net.peer_records_dropped"] ?? 0).toBe(0);
  fill(store, 1, "large", 2 * dhtRecordBytes);
  expect(metrics.read()["net.peer_records_dropped"]).toBe(3);
});

test("a record that kad-dht has searched for outlasts one that it has only swept", async () => {
  const inside = insideOf(await node(testNetwork("eviction")));
  const providers = inside.services.dht.providers as typeof inside.services.dht.providers & {
    readonly datastore: BoundedDatastore;
    getProviders(key: CID): Promise<unknown[]>;
  };
  const keyOf = (byte: number): CID =>
    CID.createV1(0x55, create(0x12, new Uint8Array(32).fill(byte)));
  const [used, unused] = [keyOf(1), keyOf(2)];
  for (const key of [used, unused]) await providers.addProvider(key, inside.peerId);
  await providers.getProviders(used);
  expect(
    await Array.fromAsync(providers.datastore.query({ prefix: "/dht/provider" })),
  ).toHaveLength(2);
  // Together with the two above, these are one record too many.
  fill(providers.datastore, dhtRecordsMax / 100 - 1, "large", 99 * dhtRecordBytes);
  fill(providers.datastore, 99, "small");
  expect(await providers.getProviders(used)).toHaveLength(1);
  expect(await providers.getProviders(unused)).toEqual([]);
});
