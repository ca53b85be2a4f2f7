/** Journals are written here from docs/reference/formats/storage.md, "Journal", so that each case has exactly one fault. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { badSector } from "../../../sim/rot/bad-sector.ts";
import { readJournals } from "../../../src/host/store/journal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const changeBytes = 7;
const recordBytes = 12 + changeBytes;
const recordAt = (index: number): number => 512 + index * recordBytes;

/** Each letter is a transaction that puts it as a key. Capitals were flushed. The previous journal had `previous` transactions. */
function journal(letters: string, previous = 0): Buffer {
  const bytes = Buffer.alloc(recordAt(letters.length));
  bytes.write("salt");
  bytes.writeUInt32BE(previous * changeBytes, 4);
  bytes.writeUInt32BE(recordAt(letters.replaceAll(/[a-z]/g, "").length), 8);
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 12)), 12);
  for (const [index, letter] of letters.split("").entries()) {
    const [at, change] = [recordAt(index), Buffer.from(`\0\x01\0\0\0\0${letter}`)];
    bytes.write("salt", at);
    bytes.writeUInt32BE(changeBytes, at + 4);
    bytes.writeUInt32BE(crc32(change, at), at + 8);
    bytes.set(change, at + 12);
  }
  return bytes;
}

function flipped(bytes: Buffer, at: number): Buffer {
  bytes[at]! ^= 1;
  return bytes;
}

const cut = (bytes: Buffer, length: number): Buffer => bytes.subarray(0, length);
const keyAt = (index: number): number => recordAt(index + 1) - 1;

/** The database has generation 4. */
const cases: [what: string, files: Record<string, Buffer>, replayed: string, damaged: number][] = [
  ["whole journals", { 5: journal("AB", 9), 6: journal("Cd", 2) }, "ABCd", 0],
  ["one that the database has", { 4: journal("A"), 5: journal("B", 1) }, "B", 0],
  ["a whole new one", { 5: journal("A"), "6.new": journal("b", 1) }, "Ab", 0],
  ["a torn record", { 5: flipped(journal("Abc"), keyAt(1)) }, "A", 0],
  ["a torn salt", { 5: flipped(journal("Ab"), recordAt(1)) }, "A", 0],
  ["a torn end", { 5: cut(journal("Ab"), recordAt(1) + 6) }, "A", 0],
  ["a new one after a torn end", { 5: journal("A"), "6.new": journal("c", 2) }, "A", 0],
  ["a new one after a lost one", { "6.new": journal("b") }, "", 0],
  ["a new one with a torn header", { "5.new": flipped(journal("a"), 12) }, "", 0],
  ["an empty new one", { "5.new": Buffer.alloc(0) }, "", 0],
  ["a damaged record", { 5: flipped(journal("ABC"), keyAt(1)) }, "AC", 1],
  ["a damaged last record", { 5: flipped(journal("AB"), keyAt(1)) }, "A", 1],
  ["a damaged record before one not flushed", { 5: flipped(journal("Ab"), keyAt(0)) }, "b", 1],
  ["a damaged header", { 5: flipped(journal("AB"), 0) }, "AB", 1],
  ["a damaged header and record", { 5: flipped(journal("AB").fill(0, 0, 16), keyAt(0)) }, "B", 1],
  ["a lost end", { 5: cut(journal("AB"), recordAt(1)) }, "A", 1],
  ["a flushed one after a lost end", { 5: journal("A"), 6: journal("C", 2) }, "AC", 1],
  ["a flushed one after a lost one", { 6: journal("B") }, "B", 1],
];

test.for(cases)("a start tells torn journals from damaged ones: %s", ([, files, ...expected]) => {
  const folder = temporaryFolder();
  for (const [name, bytes] of Object.entries(files))
    writeFileSync(join(folder, `journal-${name}`), bytes);
  const { memtables, damagedJournals } = readJournals(folder, 4);
  const keys = memtables.flatMap((each) => Array.from(each.changes(), ({ key }) => key));
  expect([Buffer.concat(keys).toString(), damagedJournals]).toEqual(expected);
});

test.for([
  ["flushed records", 4_096, 1],
  ["the padding after them", 3 * 4_096, 0],
] as const)("a start reads around a bad sector in %s", ([, at, damaged]) => {
  const path = join(temporaryFolder(), "journal-5");
  writeFileSync(path, Buffer.concat([journal(`A${"B".repeat(500)}C`)], 4 * 4_096));
  using _ = badSector(path, at);
  const { memtables, damagedJournals } = readJournals(join(path, ".."), 4);
  const keys = Array.from(memtables[0]!.changes(), ({ key }) => key);
  expect([Buffer.concat(keys).toString(), damagedJournals]).toEqual(["ABC", damaged]);
});
