import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import {
  AddressBook,
  AddressBookFile,
  parseAddressBook,
} from "../../../src/net/discovery/address-book.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { systemClock } from "../../../src/host/system.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { testIdentity } from "../fixture.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { expectMode } from "../../support/file-mode.ts";

const peers = Array.from({ length: 3 }, () => testIdentity().peer);
const [ann, bob, cy] = peers as [string, string, string];

function openFile(path: string) {
  const metrics = createMetrics();
  const opening = AddressBookFile.open({ path, clock: systemClock, log: silentLog, metrics });
  return opening.then((file) => ({ file, book: file.book, metrics }));
}

test("the address book is stored in a private file and read again", async () => {
  const path = join(temporaryFolder(), "addresses.json");
  const first = await openFile(path);
  first.book.recordSuccess(ann, "/ip4/10.0.0.1/tcp/4001", 1_000);
  first.book.recordSuccess(bob, "/ip6/fd00::1/tcp/4001", 2_000);
  first.book.recordSuccess(ann, "/ip4/10.0.0.2/tcp/4001", 3_000);
  await first.file.close();
  expectMode(path, 0o600);
  const { book } = await openFile(path);
  expect(book.peers()).toEqual([ann, bob]);
  expect(book.addressesOf(ann)).toEqual(["/ip4/10.0.0.2/tcp/4001", "/ip4/10.0.0.1/tcp/4001"]);
  expect(book.has(bob, "/ip6/fd00::1/tcp/4001")).toBe(true);
});

test("the address book is limited: the oldest addresses and peers are removed first", () => {
  const book = new AddressBook([], () => {});
  for (let index = 0; index < 20; index++)
    book.recordSuccess(ann, `/ip4/10.0.0.${index}/tcp/1`, index);
  expect(book.addressesOf(ann)).toHaveLength(netLimits.addressesPerPeerMax);
  expect(book.addressesOf(ann)[0]).toBe("/ip4/10.0.0.19/tcp/1");
  for (let index = 0; index < netLimits.addressBookPeersMax; index++) {
    book.recordSuccess(`peer ${index}`, "/ip4/10.0.0.1/tcp/1", index);
  }
  expect(book.peers()).toHaveLength(netLimits.addressBookPeersMax);
  expect(book.addressesOf(ann)).toEqual([]);
});

test("the latest success comes first although the clock was set back since the others", async () => {
  const path = join(temporaryFolder(), "addresses.json");
  const { file, book } = await openFile(path);
  for (let index = 0; index < netLimits.addressesPerPeerMax; index++)
    book.recordSuccess(ann, `/ip4/10.0.0.${index}/tcp/1`, 2_000_000);
  book.recordSuccess(bob, "/ip4/10.0.0.1/tcp/2", 2_000_000);
  book.recordSuccess(ann, "/ip4/10.0.1.1/tcp/1", 1_000);
  await file.close();
  for (const read of [book, (await openFile(path)).book]) {
    expect(read.addressesOf(ann)[0]).toBe("/ip4/10.0.1.1/tcp/1");
    expect(read.peers()).toEqual([ann, bob]);
  }
});

test.each([
  ["half a file", '{"version":1,"peers":[{"peer":"12D3'],
  ["another version", '{"version":2,"peers":[]}'],
  ["no peer id", '{"version":1,"peers":[{"peer":"me","addresses":[]}]}'],
  [
    "a relay",
    `{"version":1,"peers":[{"peer":"${cy}","addresses":[{"address":"/ip4/1.2.3.4/tcp/1/p2p-circuit","lastSuccessAt":1}]}]}`,
  ],
  ["nothing", ""],
])("a damaged file (%s) is renamed and the address book starts empty", async (_name, content) => {
  const folder = temporaryFolder();
  const path = join(folder, "addresses.json");
  await writeFile(path, content);
  const { file, book, metrics } = await openFile(path);
  expect(book.peers()).toEqual([]);
  expect(metrics.read()).toEqual({ "net.book_damaged": 1 });
  expect(await readFile(`${path}.damaged`, "utf8")).toBe(content);
  book.recordSuccess(ann, "/ip4/10.0.0.1/tcp/4001", 1);
  await file.close();
  expect((await readdir(folder)).toSorted()).toEqual(["addresses.json", "addresses.json.damaged"]);
});

test("a failed write loses changes but does not stop the node", async () => {
  const path = join(temporaryFolder(), "gone", "addresses.json");
  const { file, book, metrics } = await openFile(path);
  book.recordSuccess(ann, "/ip4/10.0.0.1/tcp/4001", 1);
  await file.close();
  expect(metrics.read()).toEqual({ "net.book_write_failed": 1 });
  await mkdir(join(path, ".."));
  book.recordSuccess(bob, "/ip4/10.0.0.1/tcp/4001", 2);
  await file.close();
  expect((await openFile(path)).book.peers()).toEqual([bob, ann]);
});

test("arbitrary text is a valid address book or BAD_FORMAT", async () => {
  const text = fc.oneof(
    fc.string(),
    fc.json(),
    fc.jsonValue().map((list) => JSON.stringify({ version: 1, peers: list })),
  );
  await fc.assert(
    fc.property(text, (content) => {
      try {
        parseAddressBook(content);
      } catch (error) {
        expect(error).toBeInstanceOf(CoterieError);
        expect(error).toHaveProperty("code", "BAD_FORMAT");
      }
    }),
  );
});
