/** A holder returns to a busy namespace that no longer needs it, over slow links. It alone has one key. */
import { expect, test } from "vitest";
import { Model } from "../../sim/model.ts";
import { Prng } from "../../sim/prng.ts";
import { createNodes } from "../../sim/scopes/nodes.ts";
import { Trace } from "../../sim/trace.ts";
import { VirtualTime } from "../../sim/virtual-clock.ts";
import { Wires } from "../../sim/wires.ts";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { scopeNamespace } from "../../src/scopes/genesis.ts";
import { scopeLimits } from "../../src/scopes/limits.ts";
import { rulePrefix } from "../../src/scopes/policy.ts";

async function returnLate(missed: number) {
  const prng = new Prng(1);
  const time = new VirtualTime(prng.fork("ties"));
  const wires = new Wires(time, prng.fork("wires"), new Trace(undefined), 300);
  const options = { nodes: 4, connectionsWanted: 3, flushesEarly: false };
  const model = new Model(() => time.nowMs);
  const nodes = createNodes(wires, model, prng, options);
  const pass = (forMs: number) => time.runUntil(time.nowMs + forMs);
  const scopesOf = (node: (typeof nodes)[number]) => node.process!.node.scopes;
  for (const node of nodes) node.start();
  await pass(5_000);
  const created = scopesOf(nodes[0]!).create("m", [
    { name: `${rulePrefix}all`, fields: { access: "write" } },
    { name: "copies", fields: { count: 3, replaceAfterMs: 2_000 } },
  ]);
  await pass(60_000);
  const { id } = await created;
  const holders = () => nodes.filter((node) => node.process?.node.scopes.get(id) !== undefined);
  const put = (node: (typeof nodes)[number], keys: string[]) => {
    const entries = keys.map((key) => registerEntry(key, { kind: "text", bytes: encodeUtf8(key) }));
    void scopesOf(node).get(id)!.serve().node.write(scopeNamespace, entries);
  };

  const [late, writer] = holders();
  const directions = nodes.map(({ peer }) => wires.direction(late!.peer, peer));
  for (const direction of directions) wires.block(direction);
  put(late!, ["only here"]);
  void scopesOf(late!).placer.setDraining(true);
  await pass(10_000);
  late!.crash("kill");
  wires.heal();
  await pass(60_000);
  put(
    writer!,
    Array.from({ length: missed }, (_, index) => `key ${index}`),
  );
  await pass(60_000);

  late!.start();
  const returnedMs = time.nowMs;
  for (let count = 0; holders().includes(late!) && count < 200; count++) {
    put(writer!, [`key ${count % 20}`]);
    await pass(250);
  }
  const key = registerKeyRef(scopeNamespace, "only here");
  const hasKey = holders().map(
    (node) => [...scopesOf(node).get(id)!.current.state.live(key)].length,
  );
  return { tookMs: time.nowMs - returnedMs, hasKey, violations: model.violations };
}

test.each([10, 2_000])(
  "a copy that has missed %i keys leaves at the first attempt",
  async (missed) => {
    const { tookMs, hasKey, violations } = await returnLate(missed);
    expect(violations).toEqual([]);
    expect(tookMs).toBeLessThan(scopeLimits.handoffMs);
    expect(hasKey).toEqual([1, 1, 1]);
  },
);
