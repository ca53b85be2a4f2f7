import { expect, test } from "vitest";
import { returnBuffer, takeBuffer } from "../../../src/host/store/memtable-buffers.ts";

test("two buffers are reused, and further ones are freed", () => {
  const buffers = [takeBuffer(64), takeBuffer(64), takeBuffer(64)];
  for (const buffer of buffers) returnBuffer(buffer);
  expect(buffers.map(({ length }) => length)).toEqual([64, 64, 0]);
  expect(takeBuffer(64)).toBe(buffers[1]);
  expect(takeBuffer(128)).toHaveLength(128);
});

test("no buffer is lent twice, nor one of another owner", () => {
  const [own, foreign] = [takeBuffer(64), Buffer.alloc(64)];
  for (const buffer of [foreign, own, own]) returnBuffer(buffer);
  expect(new Set([foreign, takeBuffer(64), takeBuffer(64)]).size).toBe(3);
});
