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

test("a connection is pinged after twelve seconds of silence, or once a minute", async () => {
  const clock = virtualClock();
  const node = Object.assign(new EventTarget(), { getConnections: () => [] });
  const pings: number[] = [];
  const maConn = new EventTarget();
  const ping = async () => pings.push(clock.monotonicMs() / 1_000);
  const monitor = new ConnectionMonitor({
    node: node as never,
    clock,
    random: { ...systemRandom, float: () => 0.5 },
    log: silentLog,
    metrics: createMetrics(),
  });
  const detail = { status: "open", maConn, muxer: { ping } };
  node.dispatchEvent(new CustomEvent("connection:open", { detail }));
  for (let second = 1; second <= 100; second++) {
    await new Promise(setImmediate);
    await clock.pass(1_000);
    if (second <= 70) receive(maConn);
  }
  monitor.stop();
  expect(pings).toEqual([0, 60, 82, 94]);
});
