import { expect, test, vi } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { ByteQueue } from "../../../src/net/channels/byte-queue.ts";

test("borrowed bytes keep their order and value, before, during and after a fill", async () => {
  const queue = new ByteQueue(() => undefined);
  const reused = new Uint8Array(2);
  const lend = (value: number): void => queue.pushBorrowed(reused.fill(value));
  const buffer = new Uint8Array(5);
  const onBytes = vi.fn();
  lend(1);
  const filled = queue.readInto(buffer, onBytes);
  lend(2);
  expect(onBytes, "a slow peer must not seem silent").toHaveBeenCalledTimes(2);
  lend(3);
  lend(4);
  reused.fill(0);
  await filled;
  expect([...buffer, ...(await queue.take(3))]).toEqual([1, 1, 2, 2, 3, 3, 4, 4]);
  expect([queue.received, queue.read]).toEqual([8, 8]);
});

test.each([
  ["UNREACHABLE", (queue: ByteQueue) => queue.end()],
  ["TIMEOUT", (queue: ByteQueue) => queue.fail(new CoterieError("TIMEOUT", "too slow"))],
])("a fill that is cut short rejects with %s", async (code, cut) => {
  const queue = new ByteQueue(() => undefined);
  const filled = queue.readInto(new Uint8Array(2));
  queue.pushBorrowed(Uint8Array.of(1));
  cut(queue);
  await expect(filled).rejects.toMatchObject({ code });
});
