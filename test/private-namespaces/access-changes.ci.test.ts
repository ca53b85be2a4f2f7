/** What a copy does when its node's access changes, or its handoff fails. */
import { expect, test, vi } from "vitest";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { register } from "../../harness/state.ts";
import { Group, refillingReader, rule, sharded } from "./fixture.ts";

test("a denied member's streams end, and its copy cannot be declared complete", async () => {
  const group = new Group();
  const bob = group.add(4, "filling");
  const { ended } = bob.held.serve();
  const fields = { peer: bob.peer, store: bob.held.sync.copy.storeText };
  group.set(rule(bob.peer, "none"), { name: "recovery", fields });
  await group.pass(10);
  expect([ended.reason?.code, bob.isReady]).toEqual(["REFUSED", false]);
});

test.for([
  ["complete", true, ["old", "unsent"]],
  ["incomplete", false, []],
] as const)(
  "a reader that becomes a writer while it refills continues only from a complete copy: %s",
  async ([, isReady, keys]) => {
    const group = new Group();
    const writer = group.add(3);
    await writer.put("old");
    const reader = await refillingReader(group, writer);
    reader.net.disconnect(writer.net);
    vi.spyOn(reader.held.current, "isReady", "get").mockReturnValue(isReady);
    group.set(rule(reader.peer, "write"));
    await group.pass(1_000);
    expect([reader.isReady, reader.keys]).toEqual([isReady, keys]);
  },
);

test("a store that was set aside is merged only once", async () => {
  const group = new Group();
  const reader = await refillingReader(group, group.add(3));
  await group.pass(1_000);
  const reads = vi.spyOn(reader.held.serve(1).state, "batchSlices");
  for (let count = 0; count < 2; count++) {
    group.set(rule(reader.peer, "write"));
    await group.pass(50);
  }
  expect(reads).toHaveBeenCalledOnce();
});

test("after a failed handoff, a copy fetches at once what it has not taken meanwhile", async () => {
  const group = new Group(sharded(1));
  const [ann, bob] = [group.add(3), group.add(4)];
  ann.connect(bob);
  await group.pass(1_000);
  bob.held.sync.receipts.give = async () => {
    await bob.clock.sleep(1_000);
    const batches = [{ namespace: scopeNamespace, entries: [register("missed", "v")] }];
    bob.held.sync.copy.state.author.write(batches, bob.clock.wallMs());
    return false;
  };
  expect(await group.finish(ann.held.handOff([bob.peer]))).toBe(false);
  await group.pass(100);
  expect(ann.keys).toEqual(["missed"]);
});
