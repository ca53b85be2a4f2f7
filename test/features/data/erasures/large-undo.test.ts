import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { valueBody } from "../../../../src/api/client/client.ts";
import { listPages } from "../../../../src/cli/listing.ts";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { readErasures } from "../../../../src/features/data/erasures/erased-keys.ts";
import { openHistory } from "../../../../src/features/framework/namespace-resolver.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";

let fixture: Fixture;
let node: NodeClient;
const ns = "default";

beforeAll(async () => {
  fixture = await startFixture();
  fixture.context.state.history.start({ ageMs: 600_000, bytes: 1e8 }, Date.now());
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());

test("an undo of large records restores about a mebibyte at a time, and skips none", async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `task/${10 + at}`);
  for (const key of keys) {
    await node.updateRecord(ns, key, { text: "x".repeat(60_000) });
    await node.deleteRecord(ns, key);
  }
  const listing = listPages({}, ({ after }) =>
    fixture.client.request("POST /v1/erasures/{ns}/undo", {
      ns,
      query: { type: "record", since: 0, ...(after && { after }) },
    }),
  );
  const pages = await Array.fromAsync(listing, ({ items }) => items.map(({ key }) => key));
  expect(Math.max(...pages.map((page) => page.length))).toBeLessThan(20);
  expect(pages.flat()).toEqual(keys);
  expect(await Array.fromAsync(node.listRecords(ns), ({ key }) => key)).toEqual(keys);
});

test("other work gets its turn while the removed elements of a large set are read", async () => {
  const elements = Array.from({ length: 500 }, (_, at) => `e${at}`);
  await node.addToSet(ns, "tags", elements);
  await node.removeFromSet(ns, "tags", elements);
  const place = openHistory(fixture.context, { ns }, "read");
  // By this clock, reading an element takes a millisecond.
  const reads = vi.spyOn(place.state.erasures, "of").mock;
  const turns = [0];
  const clock = {
    ...place.clock,
    monotonicMs: () => reads.calls.length,
    sleep: async () => void turns.push(reads.calls.length),
  };
  const removals = [...(await readErasures({ ...place, clock, type: "set" }, "tags"))];
  expect(removals.flatMap(({ entries }) => entries)).toHaveLength(elements.length);
  const lengths = [...turns.slice(1), reads.calls.length].map((end, at) => end - turns[at]!);
  expect(Math.max(...lengths)).toBeLessThan(100);
});

test("a history of large values is read in slices and pages, and skips none", async () => {
  const expected: string[] = [];
  for (const key of ["large/a", "large/b"])
    for (let round = 0; round < 6; round++) {
      const value = valueBody({ kind: "text", bytes: Buffer.from(String(round).repeat(200_000)) });
      await fixture.client.request("PUT /v1/multi/{ns}/{key}", { ns, key, ...value });
      await fixture.client.request("DELETE /v1/multi/{ns}/{key}", { ns, key });
      expected.push(`${key} ${5 - round}`);
    }
  const reads = vi.spyOn(fixture.context.state.erasures, "of").mockClear();
  const listing = listPages({}, ({ after }) =>
    fixture.client.request("GET /v1/erasures/{ns}", {
      ns,
      query: { type: "multi", prefix: "large/", ...(after && { after }) },
    }),
  );
  const pages = await Array.fromAsync(listing, ({ items }) =>
    items.map(({ key, content }) => `${key} ${content.at(-2)}`),
  );
  expect(pages.filter(({ length }) => length > 0)).toEqual([
    expected.slice(0, 6),
    expected.slice(6),
  ]);
  expect(reads).toHaveBeenCalledTimes(expected.length / 2);
});
