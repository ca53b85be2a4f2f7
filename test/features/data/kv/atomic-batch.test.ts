import { valueBody } from "../../../../src/api/client/client.ts";
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  type MockInstance,
  test,
  vi,
} from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { ImportProgress } from "../../../../src/features/data/kv/import/import-progress.ts";
import type { KvOp } from "../../../../src/features/data/kv/write-operations.ts";
import type { Author, LocalBatch } from "../../../../src/state/author/author.ts";
import { chunked, collect, type Fixture, startFixture } from "../../../support/api-server.ts";
import { expectSchema } from "../../../support/schema-check.ts";

let writes: MockInstance<Author["write"]>;
let fixture: Fixture;
let client: Client;
let run = 0;
let ns = "";

beforeAll(async () => {
  fixture = await startFixture();
  client = fixture.client;
  writes = vi.spyOn(fixture.context.state.author, "write");
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
});

/** Batches of this test's namespace that were written so far. */
const writtenBatches = (): LocalBatch[] =>
  writes.mock.results
    .flatMap((result) => (result.type === "return" ? result.value : []))
    .filter((batch) => batch.namespace === ns);

const text = (value: string) => ({ kind: "text" as const, bytes: Buffer.from(value) });

describe("an atomic batch", () => {
  const post = (ops: readonly unknown[]) =>
    client.request("POST /v1/kv/{ns}", {
      ns,
      json: { ops: ops as KvOp[] },
      query: { atomic: true },
    });
  const keys = (count: number, value: string) =>
    Array.from({ length: count }, (_, index) => ({ key: `k${index}`, value }));

  test("is one signed batch, whatever its size and whatever else is written", async () => {
    const sealed: LocalBatch[] = [];
    fixture.context.state.author.onBatchClosed((batch) => sealed.push(batch));
    const others = Array.from({ length: 20 }, (_, index) =>
      client.request("PUT /v1/kv/{ns}/{key}", { ns, key: `o${index}`, ...valueBody(text("x")) }),
    );
    const large = "x".repeat(7_000);
    await Promise.all([post(keys(128, large)), ...others]);
    fixture.context.state.author.closeBatch();
    const batches = [...writtenBatches(), ...sealed];
    const whole = batches.filter(({ entries }) => entries === 128);
    expect(whole).toHaveLength(1);
    expect(whole[0]!.bundle.length).toBeGreaterThan(128 * 7_000);
    expect(batches.reduce((sum, { entries }) => sum + entries, 0)).toBe(148);
  });

  test.each<[string, readonly unknown[], string]>([
    ["too many keys", keys(129, "x"), "TOO_LARGE"],
    ["too many bytes", keys(5, "x".repeat(250_000)), "TOO_LARGE"],
    ["a key twice", [...keys(2, "x"), { key: "k1", delete: true }], "BAD_REQUEST"],
    ["a key that is none", [...keys(2, "x"), { key: "", value: 1 }], "BAD_KEY"],
  ])("of %s is refused whole", async (_name, ops, code) => {
    await expect(post(ops)).rejects.toMatchObject({ code });
    expect((await client.request("GET /v1/kv/{ns}", { ns })).items).toEqual([]);
  });

  const lines = (count: number, last = ""): AsyncIterable<Uint8Array> =>
    chunked(
      `${keys(count, "x")
        .map((op) => JSON.stringify(op))
        .join("\n")}\n${last}`,
      50,
    );

  test("can be imported", async () => {
    const [last] = (
      await collect(
        client.stream("POST /v1/import/{ns}", {
          ns,
          type: "application/x-ndjson",
          body: lines(128),
          query: { atomic: true },
        }),
      )
    ).slice(-1);
    expectSchema(ImportProgress, last);
    expect(last).toMatchObject({ lines: 128, written: 128, failed: 0, done: true, errors: [] });
    expect(writtenBatches().at(-1)?.entries).toBe(128);
  });

  test.each([
    [129, "", "TOO_LARGE", 129, 129],
    [3, '{"key":"k1","value":2}', "BAD_REQUEST", 1, 4],
    [3, "nonsense", "BAD_FORMAT", 4, 4],
    [3, 'nonsense\n{"key":"later","value":1}', "BAD_FORMAT", 4, 5],
  ])(
    "that is imported with a wrong line is refused whole",
    async (count, last, code, line, all) => {
      const [end] = (
        await collect(
          client.stream("POST /v1/import/{ns}", {
            ns,
            type: "application/x-ndjson",
            body: lines(count, last),
            query: { atomic: true },
          }),
        )
      ).slice(-1);
      expectSchema(ImportProgress, end);
      expect(end).toMatchObject({ lines: all, written: 0, failed: all, done: true });
      expect(end?.errors[0]).toMatchObject({ line, code });
      expect((await client.request("GET /v1/kv/{ns}", { ns })).items).toEqual([]);
    },
  );
});
