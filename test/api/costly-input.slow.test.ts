/** Input that is endless, or far more costly to parse than its size suggests. */
import { join } from "node:path";
import { Readable } from "node:stream";
import { Type } from "typebox";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readJsonLines } from "../../src/api/json-lines.ts";
import { limits } from "../../src/core/limits.ts";
import { itemLine, parseLine } from "../../src/features/data/export/format.ts";
import { chunked, collect } from "../support/api-server.ts";
import { temporaryFolder } from "../support/cli-process.ts";
import { type DaemonProcess, launchDaemon } from "../../harness/daemon-process.ts";

const folder = temporaryFolder();
let daemon: DaemonProcess;
beforeAll(async () => void (daemon = await launchDaemon({ dataDir: join(folder.path, "node") })));
afterAll(() => daemon.kill());

const type = "application/x-ndjson";
const header = '{"format":"coterie-export","version":1}\n';
const entry = '{"key":"a","value":1}\n';
const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
const wide = (item: string, count: number): string => `[${`${item},`.repeat(count - 1)}${item}]`;
const densest = wide("0", limits.valueBytesMax / 2 - 1);
const deepest = nested(limits.valueBytesMax / 2);

const importAll = async (body: AsyncIterable<Uint8Array>) =>
  (await collect(daemon.client.stream("POST /v1/import", { type, body }))).at(-1);
const importKeys = async (body: AsyncIterable<Uint8Array>, atomic = false) => {
  const input = { ns: "n", type, body, query: { atomic } };
  return (await collect(daemon.client.stream("POST /v1/import/{ns}", input))).at(-1);
};
const batch = (values: readonly string[]) => {
  const body = `{"ops":[${values.map((value, at) => `{"key":"${at}","value":${value}}`).join()}]}`;
  return daemon.client.request("POST /v1/kv/{ns}", {
    ns: "n",
    type: "application/json",
    body,
  } as never);
};

async function* endless(start: string, unit: string): AsyncGenerator<Uint8Array> {
  const chunk = Buffer.alloc(2 ** 20, unit);
  yield Buffer.from(start);
  for (let count = 0; count < 128; count++) yield chunk;
  throw new Error("read to the end");
}

test.each([
  ["nested arrays", nested(200_000)],
  ["empty arrays", wide("[]", 200_000)],
  ["empty objects", wide("{}", 200_000)],
])("too many %s are refused unparsed, wherever they come in", async (_name, json) => {
  const error = { code: "TOO_LARGE", message: expect.stringContaining("the JSON has more than") };
  const line = `{"key":"a","value":${json}}\n`;
  expect(await importAll(chunked(header + line))).toMatchObject({ errors: [error] });
  expect(await importKeys(chunked(line + entry))).toMatchObject({ errors: [error], written: 1 });
  await expect(batch([json])).rejects.toMatchObject(error);
  const fromPeer = readJsonLines(chunked(line), Type.Unknown(), line.length);
  await expect(fromPeer.next()).rejects.toMatchObject(error);
});

test("the most costly values are still written, and their syntax is checked", async () => {
  await expect(batch([densest, deepest, densest])).resolves.toMatchObject({ written: 3 });
  await expect(batch([densest, "[1,]"])).rejects.toMatchObject({ code: "BAD_REQUEST" });
  const lines = [densest, deepest].map((value) => `{"key":"a","value":${value}}\n`);
  expect(await importKeys(chunked(lines.join("")))).toMatchObject({ written: 2 });
});

test("the most costly line that an export can have is read", () => {
  const length = limits.keyBytesReadMax / limits.valueBytesMax + 1;
  const value = { kind: "json", bytes: Buffer.from(densest) } as const;
  const line = itemLine("n", {
    type: "multi",
    key: "a",
    values: Array.from({ length }, () => value),
  });
  expect(parseLine(line)).toHaveProperty("item.values.length", length);
});

test("imports stop reading a line without an end, and keep what came before", async () => {
  const stopped = expect.stringContaining("bytes without a valid line");
  expect(await importAll(endless("", "\0"))).toMatchObject({ fileError: { code: "BAD_FORMAT" } });
  expect(await importAll(endless(header, "\0"))).toMatchObject({ fileError: { message: stopped } });
  expect(await importKeys(endless(entry, "\0"))).toMatchObject({ stopped, written: 1 });
});

test("an atomic import stops reading endless lines, and writes nothing", async () => {
  const stopped = expect.stringContaining("100000 lines");
  expect(await importKeys(endless(entry, "y\n"), true)).toMatchObject({ stopped, written: 0 });
});

test("valid lines keep an import going", async () => {
  const line = Buffer.from(`${"x".repeat(3 * 2 ** 20)}\n${entry}`);
  const lines = Array.from({ length: 23 }, () => line);
  expect(await importKeys(Readable.from(lines))).toMatchObject({ written: 23 });
});

test("a request without stored values has a budget too", async () => {
  const json = { add: Array.from({ length: 500_000 }, () => "") };
  const request = daemon.client.request("POST /v1/set/{ns}/{key}", { ns: "n", key: "a", json });
  await expect(request).rejects.toMatchObject({ code: "TOO_LARGE" });
});
