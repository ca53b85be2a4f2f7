import { describe, expect, test } from "vitest";
import type { MemberView } from "../../../../src/features/status/ui/messages.ts";
import { layOutMap } from "../../../../src/features/status/ui/page/map-layout.ts";
import type { Place } from "../../../../src/pages/shared/map-geometry.ts";

function group(count: number, failed = 0): MemberView[] {
  return Array.from({ length: count }, (_, index) => {
    const isFailed = index >= count - failed;
    return {
      peerId: `peer-${index}`,
      name: `n${index}`,
      status: isFailed ? "failed" : "alive",
      offlineSince: null,
      rank: "member",
      tags: {},
      etag: "",
      self: index === 0,
      connected: index > 0 && !isFailed,
      rttMs: index === 0 || isFailed ? null : index,
      lastHeardAt: null,
    };
  });
}

function smallestDistance(places: readonly Place[]): number {
  const distances = places.flatMap((a, index) =>
    places.slice(index + 1).map((b) => Math.hypot(a.x - b.x, a.y - b.y)),
  );
  return Math.min(...distances);
}

describe.each([
  ["a desktop", 720],
  ["a phone", 356],
])("on %s", (_screen, width) => {
  test.each([2, 10, 50])("%i members have room for their names", (count) => {
    const { places, height, away } = layOutMap(group(count), width, new Map());
    const all = [...places.values()];
    expect(all).toHaveLength(count);
    expect(away).toBeUndefined();
    expect(smallestDistance(all)).toBeGreaterThan(50);
    for (const { x, y } of all) {
      expect(x).toBeGreaterThanOrEqual(40);
      expect(x).toBeLessThanOrEqual(width - 40);
      expect(y).toBeGreaterThanOrEqual(20);
      expect(y).toBeLessThanOrEqual(height - 40);
    }
  });

  test("members that cannot be reached are in an area of their own", () => {
    const members = group(10, 5);
    const { places, away } = layOutMap(members, width, new Map());
    for (const { peerId, status } of members) {
      const { x, y } = places.get(peerId)!;
      expect(x >= away!.x && y >= away!.y).toBe(status === "failed");
    }
  });
});

test("members stay close to where they were when another one joins", () => {
  const before = layOutMap(group(10), 720, new Map()).places;
  const after = layOutMap(group(11), 720, before).places;
  for (const [id, place] of before) {
    const { x, y } = after.get(id)!;
    expect(Math.hypot(x - place.x, y - place.y)).toBeLessThan(80);
  }
});
