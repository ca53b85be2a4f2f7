import { expect, test } from "vitest";
import { ConnectionMonitor } from "../../../src/net/connections/keep-alive.ts";
import { systemRandom } from "../../../src/host/system.ts";
import { virtualClock } from "../fixture.ts";

/** A monitor of one connection, whose pings are answered until `isCut` is set. */
function monitored(latenciesMs: number[] = []) {
  const clock = virtualClock();
  const restored = Promise.withResolvers<void>();
  const link = { isCut: false, isSilent: false, pings: [] as number[] };
  let bytesSent = 0;
  const handlers = { open: (_connection: object) => {}, arrival: (_bytes: number) => {} };
  const receive = () => handlers.arrival(1);
  const ping = async () => {
    link.pings.push(clock.monotonicMs() / 1_000);
    if (link.isCut) await restored.promise;
    receive();
    return latenciesMs.shift() ?? 0;
  };
  const monitor = new ConnectionMonitor({
    swarm: {
      ping,
      connections: () => [],
      bytesSent: () => bytesSent,
      onOpen: (handler: typeof handlers.open) => (handlers.open = handler),
      onArrival: (_: object, handler: typeof handlers.arrival) => (handlers.arrival = handler),
    } as never,
    peers: {
      markSilent: () => void (link.isSilent = true),
      markHeard: () => void (link.isSilent = false),
    } as never,
    clock,
    random: { ...systemRandom, float: () => 0.5 },
  });
  monitor.start();
  const connection = { remotePeer: "a", status: "open" };
  handlers.open(connection);
  const pass = async (seconds: number, everyHalfSecond?: () => unknown) => {
    for (let half = 0; half < 2 * seconds; half++) {
      await new Promise(setImmediate);
      await clock.pass(500);
      await new Promise(setImmediate);
      everyHalfSecond?.();
    }
  };
  return {
    restore: restored.resolve,
    link,
    connection,
    monitor,
    clock,
    pass,
    receive,
    send: () => bytesSent++,
  };
}

test("after waking, a connection is silent within a second despite unread data, until something arrives", async () => {
  const { link, monitor, pass, receive } = monitored();
  await pass(8);
  link.isCut = true;
  monitor.checkAll();
  receive();
  await pass(1);
  expect(link.isSilent).toBe(true);
  receive();
  expect(link.isSilent).toBe(false);
});

test("a connection whose answer waits behind other data is not silent", async () => {
  const { clock, link, monitor, pass, receive } = monitored();
  await pass(8);
  link.isCut = true;
  monitor.checkAll();
  await clock.pass(0);
  receive();
  await pass(4);
  expect(link.isSilent).toBe(false);
});

test("a connection is silent three seconds after a write that nothing follows", async () => {
  const { link, pass, send } = monitored();
  await pass(8);
  link.isCut = true;
  send();
  await pass(2.5);
  expect(link.isSilent).toBe(false);
  await pass(0.5);
  expect(link.isSilent).toBe(true);
});

test("an outage does not count as latency", async () => {
  const { link, connection, monitor, restore, pass } = monitored([1, 1, 1, 1, 3_000, 2]);
  await pass(8);
  link.isCut = true;
  monitor.checkAll();
  await pass(3);
  restore();
  await pass(0.5);
  expect(connection).toMatchObject({ rtt: 2 });
});

test("a reply to the peer needs no answer", async () => {
  const { link, pass, receive, send } = monitored();
  await pass(8.5);
  receive();
  send();
  await pass(10);
  expect(link.pings).toEqual([0, 0.5, 2, 6]);
});

test("a settled connection is pinged after twelve seconds of silence, or once a minute", async () => {
  const { link, pass, receive } = monitored();
  await pass(70, receive);
  await pass(30);
  expect(link.pings).toEqual([0, 0.5, 2, 6, 60, 82, 94]);
});

test("the latency of the handshake is soon replaced", async () => {
  const { connection, pass } = monitored([46, 30, 2, 9]);
  await pass(8);
  expect(connection).toMatchObject({ rtt: 2 });
});

test("the last arrival does not advance on a silent connection", async () => {
  const { monitor, clock, pass, receive } = monitored();
  await pass(10, receive);
  await pass(10);
  expect(monitor.lastArrivalAt("a")).toBe(clock.wallMs() - 10_000);
});
