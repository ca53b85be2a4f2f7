import { expect, test, vi } from "vitest";
import { oldestRelease } from "../../src/core/versions.ts";
import { OldReleases, userAgent } from "../../src/net/connections/old-releases.ts";
import type { PeerConnection } from "../../src/net/swarm.ts";

function scene() {
  const open = new Set<PeerConnection>();
  const log = { warn: vi.fn<() => void>() };
  const releases = new OldReleases(log as never);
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

test.each([
  undefined,
  "coterie/0123456789abcdef",
  "coterie/0.9.0/",
  "coterie/next/0123",
  userAgent("0.8.9", "0123"),
])("the agent %s is refused with one warning, until it is upgraded", (agent) => {
  const { connect, log, open, releases } = scene();
  const refused: string[] = [];
  releases.onRefused((peer) => refused.push(peer));
  expect(releases.wasRefused("ann")).toBe(false);
  expect([connect(agent), connect(agent), open.size]).toEqual([false, false, 0]);
  expect(releases.wasRefused("ann")).toBe(true);
  expect(refused).toEqual(["ann", "ann"]);
  expect(log.warn).toHaveBeenCalledOnce();
  expect(connect(userAgent(oldestRelease, "0123"))).toBe(true);
  expect(releases.wasRefused("ann")).toBe(false);
});

test.each([oldestRelease, "0.100.0", "1.0.0-rc.1"])("the release %s is admitted", (release) => {
  const { connect, open } = scene();
  expect([connect(userAgent(release, "0123")), open.size]).toEqual([true, 1]);
});
