import { expect, test, vi } from "vitest";
import { concatBytes } from "../../../src/core/codec.ts";
import { addProvider, getProviders } from "../../../src/net/kademlia/provider-records.ts";
import { codedError } from "../../support/coded-error.ts";
import { chain, connectedAll, insideOf, testNetwork, type TestNode, until } from "../fixture.ts";

test("a root that was provided without an address is announced once there is one", async () => {
  const nodes = await chain(2, testNetwork("no address"));
  const [other, provider] = nodes as [TestNode, TestNode];
  await until("they are connected", () => connectedAll(nodes));
  const hash = concatBytes(Uint8Array.of(0x12, 0x20), new Uint8Array(32));
  const signal = AbortSignal.timeout(20_000);
  const inside = insideOf(provider);
  const addresses = vi.spyOn(inside, "getMultiaddrs").mockReturnValue([]);
  await provider.providers.provide(hash, signal);
  await codedError(() => addProvider(inside, other.self, hash, signal), "UNREACHABLE");
  addresses.mockRestore();
  await expect
    .poll(() => getProviders(inside, other.self, hash, signal), { timeout: 15_000 })
    .toEqual([provider.self]);
});
