import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { encodeFrame, readFrames } from "../../../../src/core/framing.ts";
import type { BulkChannel, BulkHandler } from "../../../../src/core/ports.ts";
import { channelPair } from "../../../../src/features/programs/services/tunnel.ts";
import { askMembers } from "../../../../src/features/network/trace/ask-members.ts";
import { traceLimits } from "../../../../src/features/network/trace/limits.ts";
import {
  answerFraming,
  decodeTraceAnswer,
  questionFraming,
  type TraceAnswer,
} from "../../../../src/features/network/trace/protocol.ts";
import { answerTraces } from "../../../../src/features/network/trace/responder.ts";
import { headerBytesMax } from "../../../../src/state/format/header.ts";
import { lastBatchNumber, readBatchRecord } from "../../../../src/state/storage/batch-log.ts";
import { encodedHeaderOf } from "../../../../src/state/format/bundle.ts";
import { makeBatch, register, somePeer, testWriter } from "../../../../harness/state.ts";
import { createFeatureContext, type TestContext } from "../../../support/feature-context.ts";

let context: TestContext;

beforeAll(async () => {
  context = await createFeatureContext();
  return () => context.stop();
});

function startResponder(): BulkHandler {
  const on = vi.spyOn(context.net.bulk, "on");
  onTestFinished(answerTraces(context));
  return on.mock.lastCall![1];
}

async function ask(responder: BulkHandler, question: Uint8Array): Promise<TraceAnswer> {
  const [near, far] = channelPair(somePeer);
  responder.handle({ ...far, onClose: () => undefined } as unknown as BulkChannel);
  await near.write(encodeFrame(question, questionFraming));
  const { value } = await readFrames(near, answerFraming).next();
  await near.end();
  return decodeTraceAnswer(value as Uint8Array);
}

test("a member learns of a batch only by its header, which it must have itself", async () => {
  const responder = startResponder();
  const { node, state } = context;
  await node.write("default", [register("k", "v")]);
  const { bundle } = readBatchRecord(state.signed, lastBatchNumber(state.signed))!;
  const known = await ask(responder, encodedHeaderOf(bundle));
  expect(known).toMatchObject({ isStored: true, arrival: { via: "local" } });
  expect(known.arrival?.durableMs).toBeGreaterThanOrEqual(known.arrival!.receivedMs);

  const other = makeBatch({ writer: testWriter("carol"), entries: [register("k", "v")] });
  const unknown = await ask(responder, other.encoded);
  expect(unknown).toMatchObject({ isStored: false, arrival: undefined });
});

test("a member that sends something else is penalized, and one that asks too often must wait", async () => {
  const penalize = vi.spyOn(context.node, "penalize");
  const responder = startResponder();
  for (const bytes of [1, headerBytesMax + 1]) {
    await expect(ask(responder, new Uint8Array(bytes))).rejects.toMatchObject({
      code: "BAD_FORMAT",
    });
    expect(penalize).toHaveBeenLastCalledWith(
      somePeer,
      expect.objectContaining({ code: "BAD_FORMAT" }),
    );
  }
  penalize.mockClear();
  const { encoded } = makeBatch({ writer: testWriter("carol"), entries: [register("k", "v")] });
  const asked = Array.from({ length: 2 * traceLimits.questionsBurst }, () =>
    ask(responder, encoded),
  );
  const results = await Promise.allSettled(asked);
  const answered = results.filter(({ status }) => status === "fulfilled").length;
  expect(answered).toBeGreaterThan(traceLimits.questionsBurst / 2);
  expect(answered).toBeLessThan(1.5 * traceLimits.questionsBurst);
  expect(penalize).not.toHaveBeenCalled();
});

test("a member that refuses while it starts is not reported as an old version", async () => {
  vi.spyOn(context.members, "present").mockReturnValueOnce([somePeer]);
  vi.spyOn(context.net.bulk, "open").mockRejectedValueOnce(new CoterieError("REFUSED", "refused"));
  const replies = await askMembers(context, new Uint8Array(1), new AbortController().signal);
  expect(replies).toMatchObject([{ peer: somePeer, result: "refused" }]);
});
