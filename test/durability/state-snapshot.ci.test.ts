import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { decodeLack, encodeLack } from "../../src/durability/messages.ts";
import { answerQuestion } from "../../src/durability/state-questions.ts";
import { StateSnapshot } from "../../src/durability/state-snapshot.ts";
import { systemClock } from "../../src/host/system.ts";
import type { MergeClass } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import { openState, register, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { bySuite, scaled } from "../../harness/suite.ts";

const open = (name: string) => openState(memoryStore(), { writer: testWriter(name) });
const answerBy = (state: State) => (question: Uint8Array) =>
  answerQuestion(state.signed, question, async () => undefined);

function liveBundles(state: State) {
  const replica = new LocalReplica(state, () => undefined);
  return replica
    .shards()
    .flatMap((shard) => replica.stream(shard, startBound, endBound, Infinity).bundles);
}

function writeSome(state: State, prng: Prng) {
  const kind = (1 + prng.below(4)) as MergeClass;
  const keys = new Set(Array.from({ length: 1 + prng.below(30) }, () => `k${prng.below(150)}`));
  const entries = Array.from(keys, (key) => ({ ...register(key, "v"), class: kind }));
  return state.author.write([{ namespace: prng.pick(["one", "two"]), entries }], wallMs)[0]!.bundle;
}

test.each(bySuite([1, 2], [1, 2, 3, 4, 5, 6]))(
  "an audit counts what a transfer of the snapshot adds (seed %i)",
  async (seed) => {
    const [prng, ann, bob] = [new Prng(seed), open("ann"), open("bob")];
    for (let count = 0; count < 100; count++) {
      const [from, to] = prng.chance(0.8) ? [ann, bob] : [bob, ann];
      const bundle = writeSome(from, prng);
      if (prng.chance(0.85)) to.ingest(bundle, somePeer, wallMs);
    }
    const [snapshot, bundles] = [new StateSnapshot(ann, systemClock), liveBundles(ann)];
    for (let count = 0; count < 20; count++) writeSome(ann, prng);
    const { items } = await snapshot.audit(answerBy(bob));
    const results = bob.ingestAll(bundles, somePeer, wallMs);
    expect(items).toBeGreaterThan(0);
    expect(items).toBe(results.reduce((sum, { applied }) => sum + applied, 0));
    const whileWriting = (question: Uint8Array) => (writeSome(ann, prng), answerBy(bob)(question));
    expect(await snapshot.audit(whileWriting)).toMatchObject({ items: 0 });
  },
);

test("few questions find one old entry among thousands, or that a member is far behind", async () => {
  const [ann, bob] = [open("ann"), open("bob")];
  for (let batch = 0; batch < 40; batch++) {
    const entries = Array.from({ length: batch === 3 ? 1 : 128 }, (_, at) =>
      register(`${batch}/${at}`, "v"),
    );
    const [written] = ann.author.write([{ namespace: "default", entries }], wallMs);
    if (batch !== 3) bob.ingest(written!.bundle, somePeer, wallMs);
  }
  const auditOf = async (state: State) => {
    let questions = 0;
    const lack = await new StateSnapshot(ann, systemClock).audit(
      (asked) => (questions++, answerBy(state)(asked)),
    );
    return { ...lack, questions };
  };
  expect(await auditOf(ann)).toMatchObject({ items: 0, questions: 1 });
  expect(await auditOf(bob)).toMatchObject({ items: 1, questions: 6 });
  expect(await auditOf(open("new"))).toMatchObject({
    items: 39 * 128 + 1,
    isAtLeast: true,
    questions: 2,
  });
});

test("a damaged question gets an answer or BAD_FORMAT", async () => {
  const [ann, questions] = [open("ann"), [] as Uint8Array[]];
  for (let seed = 0; seed < 8; seed++) writeSome(ann, new Prng(seed));
  await new StateSnapshot(ann, systemClock).audit(
    (asked) => (questions.push(asked), answerBy(open("bob"))(asked)),
  );
  const damage = fc.property(
    fc.constantFrom(...questions),
    fc.nat(),
    fc.nat(255),
    async (question, at, byte) => {
      const outcome = await answerBy(ann)(question.with(at % question.length, byte)).then(
        () => "answer",
        (error) => error.code,
      );
      expect(["answer", "BAD_FORMAT"]).toContain(outcome);
    },
  );
  await fc.assert(damage, { numRuns: scaled(300) });
});

test("a lack survives the wire, with long texts cut", () => {
  const lack = {
    items: 3,
    bytes: 2 ** 40,
    declined: 1,
    isAtLeast: true,
    reason: "é",
    examples: ["a", "b"],
  };
  expect(decodeLack(encodeLack(lack))).toEqual(lack);
  expect(decodeLack(encodeLack({ ...lack, reason: "語".repeat(9_000) })).reason).toHaveLength(
    1_365,
  );
});
