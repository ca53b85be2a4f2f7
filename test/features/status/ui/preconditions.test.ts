/** A write with `ifMatch` is checked in its own commit, so of several that have seen the same data, one succeeds. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { toCoterieError } from "../../../../src/core/errors.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";

let fixture: Fixture;
beforeAll(async () => void (fixture = await startFixture()));
afterAll(() => fixture.close());

async function outcomesOf(writes: readonly Promise<unknown>[]): Promise<string[]> {
  const codes = writes.map((write) =>
    write.then(
      () => "written",
      (error: unknown) => toCoterieError(error).code,
    ),
  );
  return (await Promise.all(codes)).toSorted();
}

const put = (key: string, body: string, query: { ifMatch?: string; ttlMs?: number } = {}) =>
  fixture.client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "default",
    key,
    type: "text/plain",
    body,
    query,
  });

async function etagOf(key: string): Promise<string> {
  const target = { ns: "default", key };
  return (await fixture.client.request("GET /v1/explain/{ns}/{key}", target)).types[0]!.etag!;
}

test("one of several concurrent writes creates a key, and one replaces it", async () => {
  const race = (ifMatch: string) =>
    outcomesOf(["a", "b", "c"].map((body) => put("raced", body, { ifMatch })));
  expect(await race("none")).toEqual(["CHANGED", "CHANGED", "written"]);
  expect(await race(await etagOf("raced"))).toEqual(["CHANGED", "CHANGED", "written"]);
});

test("a put that was just acknowledged counts as a change", async () => {
  for (const body of ["1", "2", "3", "4"]) await put("busy", body);
  const ifMatch = await etagOf("busy");
  for (const body of ["5", "6", "7", "4"]) await put("busy", body);
  expect(await outcomesOf([put("busy", "stale", { ifMatch })])).toEqual(["CHANGED"]);
});

test("`ifMatch` beside the query is not ignored", async () => {
  await put("beside", "1");
  const input = { ns: "default", key: "beside", ifMatch: "none" };
  const deletion = fixture.client.request("DELETE /v1/kv/{ns}/{key}", input);
  expect(await outcomesOf([deletion])).toEqual(["CHANGED"]);
});

test("a key that was deleted or has expired does not exist", async () => {
  await put("deleted", "1");
  await fixture.client.request("DELETE /v1/kv/{ns}/{key}", { ns: "default", key: "deleted" });
  await put("expired", "1", { ttlMs: 1 });
  const read = () =>
    fixture.client.request("GET /v1/kv/{ns}/{key}", { ns: "default", key: "expired" });
  await expect.poll(() => outcomesOf([read()])).toEqual(["NOT_FOUND"]);
  const writes = ["deleted", "expired"].map((key) => put(key, "2", { ifMatch: "none" }));
  expect(await outcomesOf(writes)).toEqual(["written", "written"]);
});

test("one of several concurrent changes of a namespace's rules succeeds", async () => {
  const ns = "@raced";
  const { etag } = await fixture.client.request("POST /v1/namespaces/{ns}", { ns, json: {} });
  const writes = ["tag:a=1", "tag:a=2", "tag:a=3"].map((who) =>
    fixture.client.request("PATCH /v1/namespaces/{ns}", {
      ns,
      query: { ifMatch: etag! },
      json: { write: [who] },
    }),
  );
  expect(await outcomesOf(writes)).toEqual(["CHANGED", "CHANGED", "written"]);
});
