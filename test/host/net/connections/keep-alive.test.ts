import { expect, test } from "vitest";
import { ConnectionMonitor } from "../../../../src/host/net/connections/keep-alive.ts";
import type { PingableConnection } from "../../../../src/host/net/libp2p/libp2p.ts";
import { createMetrics } from "../../../../src/host/metrics.ts";
import { systemRandom } from "../../../../src/host/system.ts";
import { silentLog } from "../../../support/silent-log.ts";
import { virtualClock } from "../fixture.ts";

function receive(socket: EventTarget): void {
  socket.dispatchEvent(new MessageEvent("message", { data: Buffer.of(0) }));
}

test("after waking, silent connections are reset within a second, even if they had unread data, but not those that receive data", async () => {
  const aborted: string[] = [];
  const connectionTo = (peer: string) => ({
    remotePeer: peer,
    status: "open",
    maConn: new EventTarget(),
    muxer: {
      ping: ({ signal }: { readonly signal: AbortSignal }) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener("abort", () => reject(signal.reason as Error));
        }),
    },
    abort: () => void aborted.push(peer),
  });
  const [silent, stale, busy] = ["silent", "stale", "busy"].map(connectionTo);
  const clock = virtualClock();
  const monitor = new ConnectionMonitor({
    node: {
      addEventListener: () => undefined,
      getConnections: () => [busy, silent, stale] as unknown as PingableConnection[],
    } as never,
    clock,
    random: systemRandom,
    log: silentLog,
    metrics: createMetrics(),
  });
  monitor.checkAll();
  receive(stale!.maConn);
  await new Promise(setImmediate);
  await clock.pass(500);
  receive(busy!.maConn);
  await clock.pass(500);
  await new Promise(setImmediate);
  expect(aborted).toEqual(["silent", "stale"]);
});

/** Bytes arrive for the first 70 seconds. */
async function monitored(seconds: number, latenciesMs: number[] = []) {
  const clock = virtualClock();
  const node = Object.assign(new EventTarget(), { getConnections: () => [] });
  const pings: number[] = [];
  const maConn = new EventTarget();
  const ping = async () => {
    pings.push(clock.monotonicMs() / 1_000);
    return latenciesMs.shift() ?? 1;
  };
  const monitor = new ConnectionMonitor({
    node: node as never,
    clock,
    random: { ...systemRandom, float: () => 0.5 },
    log: silentLog,
    metrics: createMetrics(),
  });
  const detail = { remotePeer: "a", status: "open", maConn, muxer: { ping } };
  node.dispatchEvent(new CustomEvent("connection:open", { detail }));
  for (let second = 0.5; second <= seconds; second += 0.5) {
    await new Promise(setImmediate);
    await clock.pass(500);
    if (second <= 70) receive(maConn);
  }
  monitor.stop();
  return { pings, connection: detail, monitor, clock };
}

test("a settled connection is pinged after twelve seconds of silence, or once a minute", async () => {
  expect((await monitored(100)).pings).toEqual([0, 0.5, 2, 6, 60, 82, 94]);
});

test("the latency of the handshake is soon replaced", async () => {
  expect((await monitored(8, [46, 30, 2, 9])).connection).toMatchObject({ rtt: 2 });
});

test("the last arrival does not advance on a silent connection", async () => {
  const { monitor, clock } = await monitored(80);
  expect(monitor.lastArrivalAt("a")).toBe(clock.wallMs() - 10_000);
});
