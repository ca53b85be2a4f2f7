import { multiaddr } from "@multiformats/multiaddr";
import { test } from "vitest";
import { connectedAll, insideOf, node, testNetwork, until } from "../fixture.ts";

test("a copy that arrives while the original's address is being verified stays noticed", async () => {
  const network = testNetwork("copied");
  const ann = await node(network);
  const bootstrap = ann.addresses();
  const bob = await node(network, { bootstrap });
  await until("they are connected", () => connectedAll([ann, bob]));
  const verifying = await insideOf(ann).dial(multiaddr(bob.addresses()[0]), { force: true });
  const copy = await node(network, { bootstrap, identity: bob.options.identity });
  await until("the copy is told", () => copy.duplicates().reportedBy.includes(ann.self));
  await verifying.close();
  await until(
    "the original is told on its lasting connection",
    () =>
      insideOf(bob).getConnections().length === 1 && bob.duplicates().reportedBy.includes(ann.self),
  );
});
