import { expect, test } from "vitest";
import { BinaryWriter, encodeUtf8 } from "../../../../src/core/codec.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { PeerId } from "../../../../src/core/ports.ts";
import { Handlers } from "../../../../src/features/network/questions/handlers.ts";
import { questionLimits } from "../../../../src/features/network/questions/limits.ts";
import {
  decodeMessage,
  encodeMessage,
  errorMessage,
  type MessageOf,
} from "../../../../src/features/network/questions/protocol.ts";
import { systemClock } from "../../../../src/host/system.ts";

const [ann, bob] = ["ann", "bob"] as [PeerId, PeerId];
const never = (): Promise<never> => new Promise(() => undefined);

function question(number: number, topic = "q"): MessageOf<"ask"> {
  const id = number.toString(16).padStart(32, "0");
  return { kind: "ask", id, topic, sentAtMs: 0, withinMs: 600_000, data: Uint8Array.of(1) };
}

test("a handler with too many open questions refuses more, and others still answer", async () => {
  const handlers = new Handlers(systemClock);
  const remove = handlers.add("q", never);
  handlers.add("echo", async ({ data }) => data);
  const { openMax } = questionLimits;
  const open = Array.from({ length: openMax }, (_, at) => handlers.reply(ann, question(at)));
  expect(await handlers.reply(ann, question(openMax))).toMatchObject({ code: "OVERLOADED" });
  expect(await handlers.reply(ann, question(0, "echo"))).toMatchObject({ kind: "answer" });
  remove();
  expect(await open[0]).toMatchObject({ code: "ABORTED" });
});

test("a question runs once, and only its asker cancels it", async () => {
  const handlers = new Handlers(systemClock);
  const signals: AbortSignal[] = [];
  handlers.add("q", (_question, signal) => {
    signals.push(signal);
    return never();
  });
  const reply = handlers.reply(ann, question(1));
  expect(await handlers.reply(ann, question(1))).toBeUndefined();
  handlers.cancel(bob, question(1).id);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  handlers.cancel(ann, question(1).id);
  expect(await reply).toBeUndefined();
});

test("the longest error fits a message, and malformed messages are refused", () => {
  const error = errorMessage(question(1).id, new CoterieError("INTERNAL", "\0".repeat(9_000)));
  for (const message of [question(1), error])
    expect(decodeMessage(encodeMessage(message))).toMatchObject(message);
  for (const bytes of [
    new Uint8Array(),
    new BinaryWriter().prefixed(encodeUtf8("{")).prefixed(new Uint8Array()).finish(),
    encodeMessage({ ...question(1), withinMs: questionLimits.withinMsMax + 1 }),
    encodeMessage({ ...question(1), data: new Uint8Array(40_000) }),
  ])
    expect(() => decodeMessage(bytes)).toThrow(expect.objectContaining({ code: "BAD_FORMAT" }));
});
