import { expect, test } from "vitest";
import type { BatchArrival } from "../../../../src/state/recent-batches.ts";
import { mergeReplies, type Reply } from "../../../../src/features/network/trace/merge.ts";
import {
  answerBytesMax,
  decodeTraceAnswer,
  encodeTraceAnswer,
} from "../../../../src/features/network/trace/protocol.ts";
import { toOtlp } from "../../../../src/features/network/trace/otlp.ts";
import type { Trace } from "../../../../src/features/network/trace/schema.ts";
import { columnsFor, summaryOf } from "../../../../src/features/network/trace/timeline.ts";
import { noPaint, tableLines } from "../../../../src/cli/table.ts";
import { somePeer, testWriter } from "../../../../harness/state.ts";

const wallMs = 1_800_000_000_000;
const [writer, near, far, restarted, cut] = ["writer", "near", "far", "restarted", "cut"].map(
  (name) => ({ name, peer: testWriter(name).identity.peer }),
) as [Member, Member, Member, Member, Member];
type Member = { readonly name: string; readonly peer: string };

/** The answer of a member whose clock is ahead, 100 ms after the write; arrival and the rest count from the write. */
function reply(
  member: Member,
  { aheadMs = 0, tookMs = 0 }: { readonly aheadMs?: number; readonly tookMs?: number },
  arrival: BatchArrival | undefined,
  isStored = true,
): Reply {
  const at = (ms: number): number => wallMs + ms + aheadMs;
  const shifted = arrival && {
    ...arrival,
    receivedMs: at(arrival.receivedMs),
    appliedMs: at(arrival.appliedMs),
    durableMs: arrival.durableMs === undefined ? undefined : at(arrival.durableMs),
  };
  const answer = { clockMs: at(100 + tookMs / 2), isStored, arrival: shifted };
  return { ...member, result: { answer, sentMs: wallMs + 100, tookMs } };
}

const replies: Reply[] = [
  { ...cut, result: "did not answer in time" },
  reply(
    far,
    { aheadMs: -3_600_000, tookMs: 30 },
    { via: "reconciliation", from: near.peer, receivedMs: 40, appliedMs: 41, durableMs: undefined },
  ),
  reply(restarted, { tookMs: 2 }, undefined),
  reply(
    near,
    { aheadMs: 5_000, tookMs: 4 },
    { via: "gossip", from: writer.peer, receivedMs: 5, appliedMs: 8, durableMs: 90 },
  ),
  reply(writer, {}, { via: "local", receivedMs: 0, appliedMs: 1, durableMs: 3 }),
];

function traceOf(given: readonly Reply[]): Trace {
  const about = { namespace: "default", key: "k", type: "register", stamp: "0".repeat(16) };
  const batch = "0123456789abcdef".repeat(4);
  return { ...about, author: writer.peer, batch, ...mergeReplies(writer.peer, given) };
}

test("answers of wrong clocks become one timeline, with the error of each clock", () => {
  const { members, ...whole } = traceOf(replies);
  expect(whole).toMatchObject({ startedAt: wallMs, others: 4, reached: 3, withinMs: 41 });
  expect(
    members.map(({ name, outcome, receivedAt, clockOffsetMs, clockErrorMs }) => {
      return [name, outcome, receivedAt && receivedAt - wallMs, clockOffsetMs, clockErrorMs];
    }),
  ).toEqual([
    ["writer", "received", 0, 0, 1],
    ["near", "received", 5, 5_000, 3],
    ["far", "received", 40, -3_600_000, 16],
    ["restarted", "stored", null, 0, 2],
    ["cut", "unknown", null, null, null],
  ]);
});

test("without a record of the write, times count from the first arrival", () => {
  const trace = traceOf([...replies.slice(0, 4), reply(writer, {}, undefined)]);
  expect(trace).toMatchObject({ startedAt: null, withinMs: 36 });
  expect(summaryOf(trace)).toBe(
    "k reached 3 of 4 other members, the last one 36 ms after the first; no answer from cut",
  );
});

test("a person sees who got the write when, from whom, and who did not", () => {
  const trace = traceOf([
    ...replies,
    reply({ ...far, peer: "late", name: "late" }, {}, undefined, false),
  ]);
  expect(summaryOf(trace)).toBe(
    "k reached 3 of 5 other members within 41 ms; missing on late; no answer from cut",
  );
  const look = { tty: true, paint: noPaint };
  expect(`\n${tableLines(columnsFor(trace, true), trace.members, look).join("\n")}\n`).toBe(`
MEMBER     ARRIVED  APPLIED  ON DISK                    HOW
writer        0 ms     1 ms     3 ms  █                 wrote it
near          5 ms     8 ms    90 ms    █               gossip from writer
far          40 ms    41 ms        -                 █  reconciliation from near
restarted        -        -        -                    has it, but no record of its arrival
late             -        -        -                    does not have it
cut              -        -        -                    did not answer in time
`);
});

test("members with equal names show their ids", () => {
  const trace = traceOf([...replies, reply({ ...far, peer: "twin" }, {}, undefined, false)]);
  expect(summaryOf(trace)).toContain("missing on far twin;");
});

test("a trace is valid OTLP/JSON, with a span for each arrival under that of its sender", () => {
  const { resourceSpans } = toOtlp(traceOf(replies));
  const spans = resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((one) => one.spans));
  expect(
    resourceSpans.map(({ resource }) =>
      resource.attributes.find(({ key }) => key === "service.name"),
    ),
  ).toEqual(
    ["writer", "near", "far"].map((stringValue) => ({
      key: "service.name",
      value: { stringValue },
    })),
  );
  for (const span of spans) {
    expect(span.traceId).toBe("0123456789abcdef0123456789abcdef");
    expect(span.spanId).toMatch(/^[0-9a-f]{16}$/);
  }
  expect(spans.map(({ parentSpanId }) => parentSpanId)).toEqual([
    undefined,
    spans[0]?.spanId,
    spans[1]?.spanId,
  ]);
  expect(spans.map(({ kind }) => kind)).toEqual([4, 5, 5]);
  expect(spans[1]).toMatchObject({
    startTimeUnixNano: "1800000000005000000",
    endTimeUnixNano: "1800000000008000000",
  });
});

test("an answer is read as it was written, and a malformed one is refused", () => {
  const times = { receivedMs: wallMs, appliedMs: wallMs + 1, durableMs: undefined };
  const answer = {
    clockMs: wallMs,
    isStored: true,
    arrival: { via: "gossip", from: somePeer, ...times },
  } as const;
  const bytes = encodeTraceAnswer(answer);
  expect(bytes.length).toBeLessThanOrEqual(answerBytesMax);
  expect(decodeTraceAnswer(bytes)).toEqual(answer);
  const stranger = encodeTraceAnswer({
    ...answer,
    arrival: { ...answer.arrival, from: "\u001b[2J" },
  });
  for (const bad of [bytes.slice(0, -1), bytes.slice(0, 3), Uint8Array.of(...bytes, 0), stranger]) {
    expect(() => decodeTraceAnswer(bad)).toThrow(expect.objectContaining({ code: "BAD_FORMAT" }));
  }
});
