import { expect, test, vi } from "vitest";
import { Handshakes } from "../../../src/net/connections/handshakes.ts";
import { virtualClock } from "../fixture.ts";

function begun() {
  const clock = virtualClock();
  const handshakes = new Handshakes(clock);
  const socket = { bytes: 0 };
  const handshake = { peer: "far", bytesRead: () => socket.bytes, abort: vi.fn() };
  handshakes.begin(handshake);
  return { clock, handshakes, socket, handshake };
}

test("a handshake goes on while bytes arrive, and ends seven seconds after the last", async () => {
  const { clock, handshakes, socket, handshake } = begun();
  expect(handshakes.isAnswered("far")).toBe(false);
  for (let step = 0; step < 5; step++) {
    await clock.pass(6_000);
    socket.bytes++;
  }
  await clock.pass(7_000);
  expect([handshakes.isAnswered("far"), handshakes.isAnswered("other")]).toEqual([true, false]);
  expect(handshake.abort).not.toHaveBeenCalled();
  await clock.pass(1_000);
  expect(handshake.abort).toHaveBeenCalledExactlyOnceWith(
    expect.objectContaining({ name: "TimeoutError" }),
  );
  expect([handshakes.isAnswered("far"), handshakes.recentMs]).toEqual([false, 0]);
});

test("the duration of a handshake counts for two minutes", async () => {
  const { clock, handshakes, handshake } = begun();
  await clock.pass(4_000);
  handshakes.end(handshake, "connected");
  await clock.pass(119_000);
  expect(handshakes.recentMs).toBe(4_000);
  await clock.pass(1_000);
  expect(handshakes.recentMs).toBe(0);
  expect(handshake.abort).not.toHaveBeenCalled();
});
