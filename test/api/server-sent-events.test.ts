import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { eventParser } from "../../src/api/client/events.ts";
import { formatSseError, formatSseEvent } from "../../src/api/reply.ts";
import { CoterieError } from "../../src/core/errors.ts";

function parse(bytes: Uint8Array, size: number, charsMax = 10_000): unknown[] {
  const parseChunk = eventParser(JSON.parse, charsMax);
  const items: unknown[] = [];
  for (let at = 0; at < bytes.length; at += size) {
    items.push(...parseChunk(bytes.subarray(at, at + size)));
  }
  return items;
}

describe("server-sent events", () => {
  test("arrive as they were sent, however the stream is cut", async () => {
    const sent = fc.array(
      fc.record({ data: fc.json(), id: fc.stringMatching(/^[0-9a-z:]{1,8}$/) }),
    );
    await fc.assert(
      fc.property(sent, fc.integer({ min: 1, max: 40 }), (events, size) => {
        const bytes = Buffer.from(events.map(formatSseEvent).join(""));
        expect(parse(bytes, size)).toEqual(events.map(({ data }) => JSON.parse(data)));
      }),
    );
  });

  test("a failure is an event of its own name, and is thrown", () => {
    const error = { code: "BAD_CURSOR", message: "no" } as const;
    expect(() => parse(Buffer.from(formatSseError(error)), 7)).toThrow(
      new CoterieError("BAD_CURSOR", "no"),
    );
  });

  test("comments, unknown fields, CRLF, several data lines and a missing space are understood", () => {
    const text = ": hello\r\nretry: 5\r\ndata:[1,\r\ndata: 2]\r\n\r\nevent: x\n\ndata: 3\n\n";
    expect(parse(Buffer.from(text), 5)).toEqual([[1, 2], 3]);
  });

  test("an event that is not complete is not given out", () => {
    expect(parse(Buffer.from("data: 1\n"), 3)).toEqual([]);
  });

  test("neither a line nor the data of an event can grow without end", () => {
    for (const text of [`data: ${"1".repeat(200)}`, "data: 0123456789\n".repeat(20)]) {
      expect(() => parse(Buffer.from(text), 50, 100)).toThrow("over the limit");
    }
  });

  test("garbage is refused with a code or ignored", async () => {
    const garbage = fc.array(
      fc.oneof(
        fc.uint8Array({ maxLength: 20 }),
        fc.constantFrom("data:", "id:", "\n", "event", ":").map((text) => Buffer.from(text)),
      ),
    );
    await fc.assert(
      fc.property(garbage, fc.integer({ min: 1, max: 9 }), (pieces, size) => {
        try {
          parse(Buffer.concat(pieces), size, 64);
        } catch (error) {
          expect(error).toBeInstanceOf(CoterieError);
        }
      }),
      { numRuns: 2_000 },
    );
  });
});
