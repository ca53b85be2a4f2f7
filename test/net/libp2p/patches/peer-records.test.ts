import type { Connection, Libp2p, Peer, PeerData, PeerId } from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import * as fc from "fast-check";
import { createLibp2p } from "libp2p";
import { describe, expect, it } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { sha256 } from "../../../../src/core/identity.ts";
import { peerIdOf } from "../../../../src/core/ids.ts";
import { limits } from "../../../../src/core/limits.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import { peerRecordLimits } from "../../../../src/net/libp2p/limits.ts";
import { keepPeersAsObjects } from "../../../../src/net/libp2p/patches/peer-records.ts";

const idOf = (index: number): PeerId => peerIdFromString(peerIdOf(sha256(encodeUtf8(`${index}`))));
const at = (port: number, rest = ""): Multiaddr => multiaddr(`/ip4/127.0.0.1/tcp/${port}${rest}`);
const addressesOf = (peer: Peer): string[] => peer.addresses.map((one) => one.multiaddr.toString());
const id = idOf(0);

function original(): Promise<Libp2p> {
  return createLibp2p({
    start: false,
    connectionGater: { filterMultiaddrForPeer: (_peer, address) => !address.equals(at(0)) },
  });
}

async function patched(): Promise<Libp2p> {
  const node = await original();
  keepPeersAsObjects(node, createMetrics());
  return node;
}

describe("peer records", () => {
  it("hold what libp2p's own store holds after any writes", async () => {
    const nodes = [await original(), await patched()];
    const own = `/p2p/${id.toString()}`;
    const relayed = at(3, `/p2p/${idOf(1).toString()}/p2p-circuit${own}`);
    const name = fc.constantFrom("a", "b", "c");
    const changes = <Value>(value: fc.Arbitrary<Value>) =>
      fc.dictionary(name, fc.option(value, { nil: undefined }));
    const fields = {
      multiaddrs: fc.subarray([at(0), at(1), at(2, own), relayed]),
      addresses: fc.subarray([4, 5].map((port) => ({ multiaddr: at(port), isCertified: true }))),
      protocols: fc.array(name),
      metadata: changes(fc.uint8Array({ minLength: 1 })),
      tags: changes(fc.record({ value: fc.nat(100) })),
      peerRecordEnvelope: fc.uint8Array({ minLength: 1 }),
    };
    const data: fc.Arbitrary<PeerData> = fc.record(fields, { requiredKeys: [] });
    const writes = fc.array(fc.tuple(fc.constantFrom("save", "patch", "merge"), data));
    const property = fc.property(writes, async (all) => {
      const results = nodes.map(async ({ peerStore }) => {
        await peerStore.delete(id);
        for (const [method, given] of all) await peerStore[method](id, given);
        return (await peerStore.all()).map((peer) => ({
          addresses: new Map(peer.addresses.map((a) => [a.multiaddr.toString(), a.isCertified])),
          protocols: peer.protocols,
          metadata: new Map([...peer.metadata].map(([key, value]) => [key, [...value]])),
          tags: peer.tags,
          envelope: [...(peer.peerRecordEnvelope ?? [])],
        }));
      });
      expect(await results[1]).toEqual(await results[0]);
    });
    await fc.assert(property);
  });

  it("drop the least recently used peer, but neither this node nor a connected one", async () => {
    const node = await patched();
    const { peerStore } = node;
    node.getConnections = (peer) => (id.equals(peer) ? [{} as Connection] : []);
    await peerStore.merge(node.peerId, {});
    for (let index = 0; index < limits.peersKnownMax; index++) {
      await peerStore.merge(idOf(index), {});
      if (index === 3) await peerStore.get(idOf(1));
    }
    const kept = [node.peerId, id, idOf(1), idOf(2), idOf(3)].map((peer) => peerStore.has(peer));
    expect(await Promise.all(kept)).toEqual([true, true, true, false, true]);
  });

  it("keep a peer's signed addresses and the latest claims", async () => {
    const { peerStore } = await patched();
    await peerStore.patch(id, { addresses: [{ multiaddr: at(1), isCertified: true }] });
    for (let port = 1; port <= 100; port++) await peerStore.merge(id, { multiaddrs: [at(port)] });
    const addresses = addressesOf(await peerStore.get(id));
    expect(addresses).toHaveLength(peerRecordLimits.addressesMax);
    expect(addresses.slice(0, 3)).toEqual([at(1), at(100), at(99)].map(String));
  });

  it("stay as they were when a write would make them too large", async () => {
    const { peerStore } = await patched();
    await peerStore.merge(id, { protocols: ["a"] });
    await peerStore.merge(id, { protocols: ["b".repeat(peerRecordLimits.bytesMax)] });
    expect((await peerStore.get(id)).protocols).toEqual(["a"]);
  });
});
