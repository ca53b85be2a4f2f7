/** The limits of the model `kafka`. The tests of its workload plant a bug for each anomaly. */
import { expect, test } from "vitest";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { historyOf } from "./history-of.ts";

const send = (offset: number, client = "a") =>
  `${client} invoke send [["send","k","m${offset}"]]; ${client} ok send [["send","k",[${offset},"m${offset}"]]]`;
const poll = (...offsets: number[]) =>
  `c invoke poll [["poll"]]; c ok poll [["poll",{"k":${JSON.stringify(offsets.map((at) => [at, `m${at}`]))}}]]`;
const assign = (key: string) => `c invoke assign ["${key}"]; c ok assign ["${key}"]`;
const check = (...steps: string[]) => checkHistory(historyOf(steps.join(";")), "kafka");

test.each([
  ["an unobserved tail without final polls", [assign("k"), send(1), send(5), poll(1)]],
  ["sends of two clients against real time", [send(5), send(1, "b"), poll(1, 5)]],
  ["starting again after another key", [send(1), poll(1), assign("x"), assign("k"), poll(1)]],
  ["starting again after a crash", [send(1), poll(1), "c invoke crash; c info crash", poll(1)]],
])("the model allows %s", (_name, steps) => {
  expect(check(...steps)).toMatchObject({ problems: [], inconclusive: null });
});

test.each([
  ["G1c-realtime", [poll(1), send(1)]],
  ["nonmonotonic-poll", [send(1), poll(1), assign("k"), poll(1)]],
  ["poll-skip", [send(1), send(2), send(3), poll(1), poll(), poll(3), assign("x"), poll(2)]],
  ["unseen", [send(1), send(5), assign("k"), poll(1), poll()]],
])("the model forbids %s", (anomaly, steps) => {
  expect(check(...steps).problems[0]).toContain(`(${anomaly})`);
});

test("an anomaly is explained by its operations", () => {
  expect(check(send(1), send(5), poll(5)).problems[0]).toMatchInlineSnapshot(`
    "key k: message "m1" was acknowledged and never polled, although a later one was (lost-write)
      process a send [["send","k","m1"]] (lines 1-2): got offset 1
      process c poll [["poll",{"k":[[5,"m5"]]}]] (lines 5-6): returned offset 5"
  `);
});

test("a history in which no poll returned a message is inconclusive", () => {
  expect(check(send(1), poll()).inconclusive).toContain("no poll returned a message");
});

test.each([
  ["was still returning messages", [poll(1)]],
  ["was still returning messages, and the next one is open", [poll(1), "c invoke poll"]],
])("a log is inconclusive if the last poll %s", (_name, polls) => {
  expect(check(send(1), send(5), assign("k"), ...polls)).toMatchObject({
    problems: [],
    inconclusive: expect.stringContaining('ended before message "m5" of key k'),
  });
});

test("values that the model does not describe are refused with their line", () => {
  expect(() => check("a invoke send 1")).toThrow(/line 1 .* \[\["send", KEY, MESSAGE\]\]/);
  expect(() => check(send(1), send(1))).toThrow(/line 3 .* different message/);
});

test("Jepsen's EDN is read, with exact offsets", () => {
  const history = `
    {:process 0, :type :invoke, :f :send, :value [[:send 9 1]]}
    {:process 0, :type :ok, :f :send, :value [[:send 9 [9007199254740992 1]]]}
    {:process 0, :type :invoke, :f :poll, :value [[:poll]]}
    {:process 0, :type :ok, :f :poll, :value [[:poll {9 [[9007199254740993 1]]}]]}`;
  expect(checkHistory(history, "kafka").problems[0]).toContain("(duplicate)");
});
