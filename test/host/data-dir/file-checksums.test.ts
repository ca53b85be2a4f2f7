import fs, { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { damageFile, rewriteUnnoticed } from "../../../sim/rot/small-file-damage.ts";
import { parseChecked, stringifyChecked } from "../../../src/host/data-dir/checked-json.ts";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import {
  checkIntact,
  completeChecksums,
  damageOf,
  writeCheckedFile,
} from "../../../src/host/data-dir/file-checksums.ts";
import { fileBytesMax } from "../../../src/host/files.ts";
import { codedError } from "../../support/coded-error.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const text = "[state]\nhistoryDays = 30\n";
const flipDigit = (bytes: Buffer): unknown => (bytes[bytes.indexOf("3")]! ^= 2);

/** A data directory that a daemon has started in. */
function started() {
  const paths = dataDirPaths(temporaryFolder());
  writeFileSync(paths.config, text);
  completeChecksums(paths);
  return { paths, file: paths.config };
}

test("a flipped bit that leaves a valid file is damage, also after another start", async () => {
  const { paths, file } = started();
  expect(damageOf(file)).toBeUndefined();
  rewriteUnnoticed(file, flipDigit);
  completeChecksums(paths);
  const error = await codedError(() => checkIntact(file, "BAD_CONFIG"), "BAD_CONFIG");
  expect(error.message).toContain(`${file}: is damaged`);
  expect(error.hint).toContain("editor");
});

test("the same change by an editor is none, and the next start protects it", () => {
  const { paths, file } = started();
  rewriteUnnoticed(file, flipDigit);
  utimesSync(file, 1_000, 1_000);
  expect(damageOf(file)).toBeUndefined();
  completeChecksums(paths);
  rewriteUnnoticed(file, (bytes) => bytes.fill(0));
  expect(damageOf(file)).toContain("is damaged");
});

test("a file that the node writes is protected at once", async () => {
  const { file } = started();
  await writeCheckedFile(file, `${text}\n`);
  expect(damageOf(file)).toBeUndefined();
  rewriteUnnoticed(file, flipDigit);
  expect(damageOf(file)).toContain("is damaged");
});

test("a file that is too large for its reader is written, but not examined", async () => {
  const { file } = started();
  await writeCheckedFile(file, text.padEnd(fileBytesMax + 1));
  rewriteUnnoticed(file, flipDigit);
  expect(damageOf(file)).toBeUndefined();
});

test("an edit while the file is being read is no damage", () => {
  const { file } = started();
  const { readFileSync: read } = fs;
  replaceBuiltins(fs, {
    readFileSync: (from, options) => {
      if (typeof from === "number") writeFileSync(file, "edited");
      return read(from, options);
    },
  });
  expect(damageOf(file)).toBeUndefined();
});

test("damage to a checksum is never blamed on its file", () => {
  const { paths, file } = started();
  const folder = join(paths.root, "checksums");
  expect(readdirSync(folder)).toEqual(["config.toml"]);
  const good = readFileSync(join(folder, "config.toml"));
  for (const at of good.keys()) {
    writeFileSync(join(folder, "config.toml"), good.with(at, good[at]! ^ 1));
    expect(damageOf(file), `byte ${at}`).toBeUndefined();
  }
});

test("a failed read is damage, and a missing file or a folder is left to its reader", () => {
  const { paths, file } = started();
  mkdirSync(paths.hooks);
  expect([damageOf(paths.hooks), damageOf(paths.tokens)]).toEqual([undefined, undefined]);
  using _ = damageFile(file, "failed read", 0, new Prng(1));
  expect(damageOf(file)).toContain("cannot be read");
});

test("no flipped bit changes a field of a checked record, and earlier records have no checksum", () => {
  const record = { path: "/家/notes", base: "a\nb", count: 30 };
  const good = Buffer.from(stringifyChecked(record));
  expect(parseChecked(good.toString())).toEqual(record);
  for (let bit = 0; bit < 8 * good.length; bit++) {
    const flipped = Buffer.from(good);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(parseChecked(flipped.toString()) ?? record).toMatchObject(record);
  }
  expect(parseChecked(JSON.stringify(record))).toEqual(record);
});
