/** When a node takes a copy of a sharded namespace, and when it hands one over. */
import { expect, test } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { CopyNeeds } from "../../src/private-namespaces/copy-needs.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { Placer } from "../../src/private-namespaces/placer.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { copyOn, id, peerOf, policyOf, type Setting, sharded } from "./fixture.ts";

const [self, ann, bob] = [peerOf(4), peerOf(5), peerOf(6)];

type Situation = {
  /** The members that offer room and do not drain. */
  readonly candidates?: readonly PeerId[];
  readonly settings?: readonly Setting[];
  readonly suspected?: PeerId;
  readonly hasCopy?: boolean;
  readonly hasOffered?: boolean;
  readonly freeBytes?: number;
  readonly needs?: "none" | "unknown" | "a hook";
  readonly namespaces?: number;
  readonly handOff?: (placer: Placer) => Promise<boolean>;
};

/** By default this node drains, and Ann and Bob have the two copies that are wanted. Returns what it does in two rounds. */
async function actsOf(situation: Situation): Promise<string[]> {
  const { candidates = [ann, bob], settings = [], suspected, namespaces = 1 } = situation;
  const { hasCopy = true, hasOffered = true, handOff = async () => true } = situation;
  const time = new VirtualTime(new Prng(1));
  const acts: string[] = [];
  const policies = Array.from({ length: namespaces }, (_, index) =>
    Object.assign(policyOf(sharded(2), copyOn(ann), copyOn(bob), ...settings), {
      id: index.toString(16) + id.slice(1),
    }),
  );
  const copyOf = (scope: string) => ({
    id: scope,
    handOff: (peers: PeerId[]) => (acts.push(`ask ${peers.length}`), handOff(placer)),
  });
  const held = new Map(hasCopy ? policies.map((each) => [each.id, copyOf(each.id)]) : []);
  const needs = new CopyNeeds(self, () => undefined);
  needs.setKnown(situation.needs !== "unknown");
  needs.add(() => (situation.needs === "a hook" ? [{ user: "hook", removal: "" }] : []));
  const offerRegister = (peer: PeerId, name: string) => {
    if (name === "drain") return { on: !candidates.includes(peer) };
    return peer !== self || hasOffered ? { free: true } : undefined;
  };
  const placer: Placer = new Placer({
    clock: new ProcessClock(time, () => 0),
    log: { ...silentLog, warn: (message: string) => acts.push(message) },
    metrics: createMetrics(),
    self,
    members: {
      isDown: () => false,
      status: (peer: PeerId) => (peer === suspected ? "suspect" : "alive"),
    },
    policies: { all: () => policies, offerRegister, write: async () => undefined },
    needs,
    downtimes: { save: () => undefined, peers: () => [] },
    stores: { freeBytes: () => situation.freeBytes ?? Infinity },
    held,
    heldCount: () => held.size,
    take: () => (acts.push("take"), held.set(policies[0]!.id, copyOf(id))),
    drop: async (scope: string) => (acts.push("drop"), held.delete(scope)),
  } as never);
  for (const untilMs of [10, 20]) {
    placer.updateSoon(0);
    await time.runUntil(untilMs);
  }
  return acts;
}

const keeps: Setting = { author: self, name: "joined", fields: { on: true, keep: true } };
const pending = (): Promise<boolean> => new Promise(() => undefined);

test("a surplus copy goes once the chosen holders have given their receipts", async () => {
  expect(await actsOf({})).toEqual(["ask 2", "drop"]);
  expect(await actsOf({ handOff: async () => false })).toEqual(["ask 2", "ask 2"]);
  expect(await actsOf({ handOff: async (placer) => (placer.stop(), true) })).toEqual(["ask 2"]);
});

test("a copy is asked once at a time, and only a few copies leave together", async () => {
  expect(await actsOf({ handOff: pending })).toEqual(["ask 2"]);
  const namespaces = scopeLimits.handoffsMax + 1;
  expect(await actsOf({ handOff: pending, namespaces })).toHaveLength(scopeLimits.handoffsMax);
});

test.for<[string, Situation]>([
  ["it is chosen", { candidates: [self, ann], settings: [copyOn(self)] }],
  ["its user keeps it", { settings: [keeps] }],
  ["a hook needs it", { needs: "a hook" }],
  ["the features have not started", { needs: "unknown" }],
  ["too few members can take one", { candidates: [ann] }],
  ["a chosen copy is still filling", { settings: [copyOn(bob, "filling")] }],
  ["a chosen holder is suspected", { suspected: bob }],
  ["its offer is not written yet", { hasOffered: false }],
])("a copy stays if %s", async ([, situation]) => {
  expect(await actsOf(situation)).toEqual([]);
});

test.for<[string, Situation, string[]]>([
  ["is chosen", {}, ["take"]],
  ["keeps one", { candidates: [ann, bob], settings: [keeps] }, ["take"]],
  ["is not chosen", { candidates: [ann, bob] }, []],
  ["has no room", { freeBytes: 0 }, []],
  [
    "finds only its own former copy to fill from",
    { settings: [copyOn(self), copyOn(ann, "filling"), copyOn(bob, "filling")] },
    [],
  ],
])("a node without a copy that %s", async ([, situation, acts]) => {
  expect(await actsOf({ hasCopy: false, candidates: [self, ann], ...situation })).toEqual(acts);
});
