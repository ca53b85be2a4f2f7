/** The same over real connections: who breaks the rules is cut off and stays out, and the others hear each other. */
import { expect, onTestFinished, test } from "vitest";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { openStore } from "../../src/host/store/store.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { Node } from "../../src/node.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { State } from "../../src/state/state.ts";
import { chain, testNetwork, type TestNode, until } from "../net/fixture.ts";
import { register } from "../../harness/state.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { memoryScopeStores } from "../../harness/memory-store.ts";

type Honest = { readonly net: TestNode; readonly state: State; readonly node: Node };

function drive(net: TestNode): Honest {
  const { identity, network } = net.options;
  const store = openStore(temporaryFolder());
  const random = systemRandom;
  const state = new StateWithHistory({
    store,
    identity,
    network: network.id,
    random,
    origin: "here",
  });
  const node = new Node({
    scopeStores: memoryScopeStores(),
    clock: systemClock,
    random,
    log: silentLog,
    metrics: net.metrics,
    store,
    net,
    pubsub: net.pubsub,
    state,
    identity,
    network: network.id,
    syncIntervalMs: () => 1_000,
  });
  node.start();
  onTestFinished(async () => {
    node.stop();
    await store.close();
  });
  return { net, state, node };
}

test("a peer that sends garbage is disconnected and kept out, and batches go on between the others", async () => {
  const nodes = await chain(3, testNetwork("siege"));
  const [first, second, hostile] = nodes as [TestNode, TestNode, TestNode];
  const honest = [drive(first), drive(second)];
  await until("all know all", () => nodes.every((each) => each.connected().length === 2));

  const channel = await hostile.openSync(first.self, AbortSignal.timeout(5_000));
  await channel.send(new Uint8Array(100).fill(0xff));
  await until("it is cut off", () => !first.connected().includes(hostile.self));
  expect(first.metrics.read()).toMatchObject({ "peers.penalized": 1, "peers.banned": 1 });
  await until("it has noticed", () => !hostile.connected().includes(first.self));
  await expect(hostile.dial(first.addresses(), AbortSignal.timeout(25_000))).rejects.toMatchObject({
    code: "UNREACHABLE",
  });
  expect(first.connected()).toEqual([second.self]);
  expect(second.connected()).toContain(hostile.self);

  await until("the mesh is there", () =>
    honest.every(({ net }) => net.pubsub.topics().every(({ meshPeers }) => meshPeers > 0)),
  );
  const large = Array.from({ length: 100 }, (_, index) => register(`k ${index}`, "v".repeat(64)));
  await honest[0]!.node.write("default", large);
  await honest[1]!.node.write("default", [register("one", "x".repeat(250_000))]);
  await until("both are equal", () => {
    const [a, b] = honest.map(({ state }) => stateHash(state).digest);
    return a === b && honest[0]!.state.valueCount("default") === 101;
  });
  const pulled = honest.map(({ node: driver }) => driver.pullTraffic().bytesIn);
  expect(pulled[0]).toBeGreaterThan(250_000);
  expect(pulled[1]).toBeGreaterThan(6_400);
});
