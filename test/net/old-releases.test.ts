import { expect, test, vi } from "vitest";
import { OldReleases, userAgent } from "../../src/net/connections/old-releases.ts";
import type { PeerConnection, Swarm } from "../../src/net/swarm.ts";

function scene() {
  const open = new Set<PeerConnection>();
  const log = { warn: vi.fn<() => void>() };
  const swarm = { connections: () => [...open] } as object as Swarm;
  const releases = new OldReleases(swarm, log as never);
  const connect = (agent: string | undefined): boolean => {
    const connection = {
      remotePeer: { toString: () => "ann" },
      abort: () => open.delete(connection),
    } as object as PeerConnection;
    open.add(connection);
    return releases.admits({ connection, agent, protocols: [], observedAddress: undefined });
  };
  return { connect, log, open, releases };
}

test.each([undefined, "coterie/0123456789abcdef", "coterie/0.9.0/"])(
  "the agent %s is refused only while the metadata is too old, with one warning",
  (agent) => {
    const { connect, log, open, releases } = scene();
    const refused: string[] = [];
    releases.onRefused((peer) => refused.push(peer));
    releases.set("ann", true);
    expect(releases.wasRefused("ann")).toBe(false);
    expect([connect(agent), connect(agent), open.size]).toEqual([false, false, 0]);
    releases.set("ann", true);
    expect(releases.wasRefused("ann")).toBe(true);
    expect(refused).toEqual(["ann", "ann"]);
    expect(log.warn).toHaveBeenCalledOnce();
    releases.set("ann", false);
    expect([connect(agent), releases.wasRefused("ann")]).toEqual([true, false]);
  },
);

test("a peer without metadata is admitted until that arrives", () => {
  const { connect, open, releases } = scene();
  expect(connect("coterie/0123456789abcdef")).toBe(true);
  releases.set("ann", false);
  expect(open.size).toBe(1);
  releases.set("ann", true);
  expect([open.size, releases.wasRefused("ann")]).toEqual([0, true]);
});

test("a peer that names its release is admitted whatever its metadata says", () => {
  const { connect, open, releases } = scene();
  releases.set("ann", true);
  expect(connect(userAgent("0.9.0", "0123"))).toBe(true);
  releases.set("ann", true);
  expect([open.size, releases.wasRefused("ann")]).toEqual([1, false]);
});
