/** The ranges and runs of a document's checkpoints, with updates that have only a client id and a size. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BinaryWriter } from "../../../../src/core/codec.ts";
import { clientOfUpdate, type DocPiece } from "../../../../src/crdt/text.ts";
import {
  type OwnDocEntry,
  planCheckpoints,
} from "../../../../src/features/data/documents/updates.ts";
import { takeViolations } from "../../../support/violations.ts";

const [writer, other] = [Uint8Array.of(1), Uint8Array.of(2)];
const checkpointBytesMax = 160 * 1024;

/** Client 0 stands for an update that only deletes. */
function pieceOf(by: Uint8Array, stamp: bigint, client = 1, bytes = 8): DocPiece {
  const update = new Uint8Array(bytes);
  if (client > 0) update.set(new BinaryWriter().varint(1).varint(1).varint(client).finish());
  return { writer: by, stamp, index: 0, hash: by, update };
}

const itemOf = (piece: DocPiece): OwnDocEntry => ({
  stamp: piece.stamp,
  range: undefined,
  pieces: [piece],
});

const step = fc.record({
  by: fc.constantFrom(writer, writer, writer, other),
  ticks: fc.constantFrom(0n, 1n, 1n, 3n),
  client: fc.nat(2),
  bytes: fc.constantFrom(8, 8, 50_000),
});

test("checkpoints hold exactly the updates in their ranges, and join only neighbours of one client", async () => {
  const property = fc.property(
    fc.array(step, { minLength: 5, maxLength: 40, size: "max" }),
    (steps) => {
      let stamp = 10n;
      const later = steps.map(({ by, ticks, client, bytes }) =>
        pieceOf(by, (stamp += ticks), client, bytes),
      );
      const large = pieceOf(writer, 1n, 1, checkpointBytesMax);
      const checkpoint = { stamp: 2n, range: { from: 1n, to: 1n }, pieces: [large] };
      const own = later.filter((piece) => piece.writer === writer);
      const plans = planCheckpoints([checkpoint, ...own.map(itemOf)], [large, ...later], writer, 1);
      const placesOf = (pieces: readonly DocPiece[]) => pieces.map((piece) => later.indexOf(piece));
      expect(placesOf(plans.flatMap(({ runs }) => runs.flat()))).toEqual(placesOf(own));
      for (const { range, runs } of plans) {
        const within = own.filter((piece) => piece.stamp >= range.from && piece.stamp <= range.to);
        expect(placesOf(runs.flat())).toEqual(placesOf(within));
        const beforeLast = within.filter((piece) => piece.stamp < within.at(-1)!.stamp);
        const bytes = beforeLast.reduce((sum, { update }) => sum + update.length, 0);
        expect(bytes).toBeLessThanOrEqual(checkpointBytesMax);
        for (const run of runs) {
          const places = placesOf(run);
          expect(places.at(-1)! - places[0]!).toBe(run.length - 1);
          expect(
            new Set(run.flatMap(({ update }) => clientOfUpdate(update) ?? [])).size,
          ).toBeLessThan(2);
        }
      }
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

test("the updates of one client in a row are joined, with the deletions among them", () => {
  const pieces = [0, 1, 0, 1, 2].map((client, at) => pieceOf(writer, BigInt(at + 1), client));
  const [plan] = planCheckpoints(pieces.map(itemOf), pieces, writer, 1);
  expect(plan?.runs.map(({ length }) => length)).toEqual([4, 1]);
});

test("no checkpoint is planned if a bug leaves out an update in its range", () => {
  const pieces = [1n, 2n, 3n].map((stamp) => pieceOf(writer, stamp));
  const plan = () => planCheckpoints(pieces.map(itemOf), pieces.toSpliced(1, 1), writer, 1);
  expect(plan).toThrow("invariant");
  expect(takeViolations()).toEqual([
    "a document's checkpoint has all the updates that it replaces",
  ]);
});
