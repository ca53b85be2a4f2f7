/** A partition between Maelstrom programs heals in one direction first. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createMessage, type Message } from "../../../../testnet/run/maelstrom/router/message.ts";
import { Network } from "../../../../testnet/run/maelstrom/router/network.ts";
import { readRecord } from "../../../../testnet/lab/record/testnet.ts";
import { stoppedTestnet } from "../../stopped-testnet.ts";

/** Two nodes whose partition has lost a request, and has begun to heal. `n1` acknowledges with these fields. */
async function healing(acknowledgement: object) {
  const { record } = readRecord(stoppedTestnet(2));
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const network = new Network({ random: () => 0.5, record: () => undefined });
  const events: unknown[] = [];
  for (const name of ["n0", "n1"]) {
    const receive = ({ body }: Message): void => {
      events.push(body["type"]);
      if (name === "n1")
        network.send(name, createMessage(name, "n0", { type: "ack", ...acknowledgement }));
    };
    network.endpoints.set(name, { name, receive });
  }
  const request = () => network.send("n0", createMessage("n0", "n1", { type: "add", msg_id: 1 }));
  await network.applyFaults({ ...record, partition: [[0], [1]] });
  request();
  void network.applyFaults(record).then(() => events.push("healed"));
  return { events, request };
}

test.for([
  ["a reply", { in_reply_to: 1 }, 0],
  ["an acknowledgement that is no reply", {}, 100],
] as const)("%s is lost once, before the partition has healed", async ([, fields, healedMs]) => {
  const { events, request } = await healing(fields);
  await vi.advanceTimersByTimeAsync(500);
  request();
  await vi.advanceTimersByTimeAsync(healedMs);
  request();
  expect(events).toEqual(["add", "healed", "add", "ack"]);
});

test("a partition heals within a second if nothing is resent, and loses nothing afterwards", async () => {
  const { events, request } = await healing({ in_reply_to: 1 });
  await vi.advanceTimersByTimeAsync(1_000);
  request();
  expect(events).toEqual(["healed", "add", "ack"]);
});
