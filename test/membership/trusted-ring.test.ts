import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bridgesOf } from "../../src/membership/trusted-ring.ts";

test("with the ring's own links, the bridges join each trusted member to the next, at both ends", async () => {
  const property = fc.property(fc.array(fc.boolean(), { minLength: 2, maxLength: 16 }), (marks) => {
    const ring = marks.map((_, at) => `peer ${at.toString(16)}`);
    const isUntrusted = (peer: string) => marks[ring.indexOf(peer)]!;
    const trusted = ring.filter((peer) => !isUntrusted(peer));
    const around = (all: string[], peer: string) =>
      [-1, 1].map((step) => all.at((all.indexOf(peer) + step) % all.length)!);
    for (const peer of ring) {
      const bridges = bridgesOf(peer, ring.toReversed(), isUntrusted);
      const needed = isUntrusted(peer)
        ? []
        : around(trusted, peer).filter(
            (next, way) => next !== peer && next !== around(ring, peer)[way],
          );
      expect(new Set(bridges)).toEqual(new Set(needed));
    }
  });
  await fc.assert(property, { seed: 135 });
});
