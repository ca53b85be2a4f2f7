/** Responses of plain bytes, such as a backup. */
import { describe, expect, test } from "vitest";
import { defineRoute } from "../../src/api/route.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { ask, collect, errorCode, serveRoutes, until } from "../support/api-server.ts";
import { interruptedShutdowns } from "../support/interrupted-shutdowns.ts";

/** A server with a backup of these chunks. */
function serving(chunks: () => AsyncIterable<Uint8Array>) {
  const route = defineRoute("GET /v1/backup", {
    summary: "some bytes",
    response: { as: "bytes" },
    handle: () => ({ kind: "stream", type: "application/octet-stream", chunks: chunks() }),
  });
  return serveRoutes([route]);
}

const piece = 256 * 1024;

describe("a stream of bytes", () => {
  test("arrives unchanged, with its content type", async () => {
    const { client, socketPath } = await serving(async function* () {
      for (let byte = 0; byte < 256; byte++) yield new Uint8Array(100).fill(byte);
    });
    const bytes = Buffer.concat(await collect(client.streamBytes("GET /v1/backup")));
    expect(bytes.length).toBe(25_600);
    expect([...bytes].every((byte, at) => byte === Math.floor(at / 100))).toBe(true);
    const { headers, status } = await ask(socketPath, "GET", "/v1/backup");
    expect([status, headers["content-type"]]).toEqual([200, "application/octet-stream"]);
  });

  test("does not close its connection during a shutdown", async () => {
    const interrupted = interruptedShutdowns();
    const { client } = await serving(async function* () {
      yield new Uint8Array(1);
    });
    await collect(client.streamBytes("GET /v1/backup"));
    expect(interrupted).toHaveLength(0);
  });

  test("is produced no faster than it is read", async () => {
    let made = 0;
    const { client } = await serving(async function* () {
      for (; made < 200; made++) yield new Uint8Array(piece);
    });
    const reading = client.streamBytes("GET /v1/backup")[Symbol.asyncIterator]();
    await reading.next();
    let before = -1;
    await until(() => {
      const still = made === before;
      before = made;
      return still;
    });
    expect(made).toBeLessThan(40);
    let bytes = 0;
    for (let next = await reading.next(); next.done !== true; next = await reading.next())
      bytes += next.value.length;
    expect(made).toBe(200);
    expect(bytes).toBeGreaterThan(199 * piece);
  });

  test("that fails midway ends with an error, and does not look complete", async () => {
    const { client } = await serving(async function* () {
      yield new Uint8Array(piece);
      throw new CoterieError("STORE_FAILED", "the disk is gone");
    });
    await expect(collect(client.streamBytes("GET /v1/backup"))).rejects.toMatchObject({
      code: "UNREACHABLE",
    });
  });

  test("that fails at once says why", async () => {
    const reason = new CoterieError("BAD_DATA_DIR", "no key here");
    const next = () => Promise.reject(reason);
    const { socketPath } = await serving(() => ({ [Symbol.asyncIterator]: () => ({ next }) }));
    expect(errorCode(await ask(socketPath, "GET", "/v1/backup"))).toBe("BAD_DATA_DIR");
  });

  test("stops when its reader leaves", async () => {
    let isOver = false;
    const { client } = await serving(async function* () {
      try {
        for (;;) yield new Uint8Array(piece);
      } finally {
        isOver = true;
      }
    });
    for await (const chunk of client.streamBytes("GET /v1/backup")) if (chunk.length > 0) break;
    await until(() => isOver);
  });
});

test("the OpenAPI document gives its content type", async () => {
  const { socketPath } = await serving(async function* () {});
  const { text } = await ask(socketPath, "GET", "/v1/openapi.json");
  const { paths } = JSON.parse(text) as { paths: Record<string, Record<string, unknown>> };
  expect(paths["/v1/backup"]?.["get"]).toMatchObject({
    operationId: "getBackup",
    responses: { "200": { content: { "application/octet-stream": {} } } },
  });
});
