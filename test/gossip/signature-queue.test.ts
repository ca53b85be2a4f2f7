import { expect, test, vi } from "vitest";
import { verifySignatureInPool } from "../../src/core/identity.ts";
import { SignatureQueue } from "../../src/gossip/signature-queue.ts";
import { encodedHeaderOf } from "../../src/state/format/bundle.ts";
import { openState, register, somePeer, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";

test("queued bundles are verified in the pool and keep their order, and forged ones are still refused", async () => {
  const state = openState(memoryStore());
  const batches = ["single", "queued", "forged"].map((key) => ({
    namespace: "pool",
    entries: [register(key, "v")],
  }));
  const [single, queued, forged] = state.author.write(batches, wallMs).map(({ bundle }) => bundle);
  forged![encodedHeaderOf(forged!).length + 10]! ^= 1;
  const verify = vi.fn(verifySignatureInPool);
  const queue = new SignatureQueue(verify);
  const invalid: boolean[] = [];
  const run = async (bundle: Uint8Array, isBacklogged: boolean) =>
    queue.run(bundle, isBacklogged, () =>
      invalid.push(state.validate(bundle, somePeer, wallMs).result.invalid),
    );
  await Promise.all([
    run(single!, false),
    run(queued!, true),
    run(Uint8Array.of(1), false),
    run(forged!, false),
  ]);
  expect(invalid).toEqual([false, false, true, true]);
  expect(verify.mock.settledResults.map(({ value }) => value)).toEqual([true, false]);
});
