import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeTextFile } from "../../src/core/text-file.ts";
import { readTextFile } from "../../src/host/files.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const text = 'name = "café 🎉"\n';

test.each([
  ["little", Buffer.from(`\ufeff${text}`, "utf16le")],
  ["big", Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
])("a file in %s-endian UTF-16 is read", async (_order, bytes) => {
  const path = join(temporaryFolder(), "config.toml");
  writeFileSync(path, bytes);
  expect(await readTextFile(path, { code: "BAD_CONFIG" })).toBe(text);
  expect(decodeTextFile(bytes)).toBe(text);
});

test("the byte order mark of UTF-8 is dropped", () => {
  expect(decodeTextFile(Buffer.from(`\ufeff${text}`))).toBe(text);
});
