import { expect, test } from "vitest";
import { parseByteRate, parseByteSize } from "../../src/core/units.ts";

test.each([
  ["0", 0],
  ["4096B", 4_096],
  ["4096", undefined],
  ["500MB", 500_000_000],
  ["10GiB", 10 * 2 ** 30],
  ["1.5 TiB", 1.5 * 2 ** 40],
  ["1G", 2 ** 30],
  ["512Mi", 2 ** 29],
  ["2MB/s", undefined],
  ["", undefined],
  ["-1", undefined],
  ["10 parsec", undefined],
  ["GiB", undefined],
  ["9999999TiB", undefined],
])("%j is %s bytes", (text, bytes) => {
  expect(parseByteSize(text)).toBe(bytes);
});

test.each([
  ["2MB/s", 2e6],
  ["1 MiB/s", 2 ** 20],
  ["8Mb/s", 1e6],
  ["8 Mbps", 1e6],
  ["256 kbit/s", 32_000],
  ["2MB/h", undefined],
  ["mbit", undefined],
])("%j is %s bytes per second", (text, rate) => {
  expect(parseByteRate(text)).toBe(rate);
});
