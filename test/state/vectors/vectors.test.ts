/** The formats as they were fixed, and some of them once more by hand, from docs/reference/formats and node:crypto alone. */
import { createHash, createPublicKey, verify } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { fromHex } from "../../../src/core/hex.ts";
import type { Store } from "../../../src/core/ports.ts";
import { verifyUserEvent } from "../../../src/features/network/events/event.ts";
import { decodeBundleMessage } from "../../../src/gossip/messages.ts";
import { StateWithHistory } from "../../../src/history/state-with-history.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { encryptionProtocol, legacyPrologueTag } from "../../../src/net/libp2p/legacy-handshake.ts";
import { noisePrologue } from "../../../src/net/libp2p/encryption.ts";
import { decodeMetadata } from "../../../src/membership/metadata.ts";
import { verifyBundle } from "../../../src/state/format/bundle.ts";
import { decodeEntry } from "../../../src/state/format/entry.ts";
import { decodeHeader, verifyHeader } from "../../../src/state/format/header.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { checkTables } from "../check-tables.ts";
import {
  alice,
  atMs,
  batch,
  capable,
  computeStore,
  computeVectors,
  entries,
  fill,
  network,
} from "./vector-set.ts";

type Hex = Record<string, string>;
const vectors = JSON.parse(readFileSync(join(import.meta.dirname, "vectors.json"), "utf8")) as {
  entry: Hex;
  "leaf hash": Hex;
  "leaf hash under a capability": string;
  "merkle root": Hex;
  header: Hex;
  bundle: Hex;
  "sum of the leaf hashes": string;
  gossip: Hex;
  member: Hex;
  digest: string;
  shards: Hex;
  store: Hex;
  "writer alice": string;
};

function open(): Store {
  const store = openStore(temporaryFolder());
  onTestFinished(() => store.close());
  return store;
}

/** A store with these rows, as a program left it. */
function stored(rows: Hex): Store {
  const store = open();
  store.transaction((tx) => {
    for (const [key, value] of Object.entries(rows)) tx.put(fromHex(key), fromHex(value));
  });
  return store;
}

test("the store has all that it should: every table, with nodes of all levels of sums", () => {
  const rows = Object.keys(vectors.store);
  for (const table of ["08", "09", "0a", "0b", "0c", "0d", "0e", "0f", "10", "11", "13"]) {
    expect(rows.some((key) => key.startsWith(table))).toBe(true);
  }
  const nodes = rows.filter((key) => key.startsWith("0c") && key.length > 2 * 32);
  expect(nodes.map((key) => key.slice(6, 8))).toEqual(["01", "02", "03"]);
});

test("everything is encoded, hashed and signed as it was when the format was fixed", () => {
  const { store: _store, ...fixed } = vectors;
  expect(computeVectors(open())).toEqual(fixed);
});

test("everything is stored as it was when the schema was fixed, beside the rows of spans 1", () => {
  const writer = "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c97cc4b34a88bc231";
  const spans = { "087370616e732f31": "01", [`12${writer}`]: "01a3185c5000000b" };
  expect(computeStore(open())).toEqual({ ...vectors.store, ...spans });
});

describe("what was encoded then is understood now:", () => {
  test("entries", () => {
    for (const [name, hex] of Object.entries(vectors.entry)) {
      expect(decodeEntry(fromHex(hex))).toEqual(entries[name]);
    }
  });

  test("headers and signatures", () => {
    const encoded = fromHex(vectors.header["bytes"]!);
    const header = decodeHeader(encoded);
    expect(header).toEqual({ ...batch.header, root: Uint8Array.from(batch.header.root) });
    expect(verifyHeader(encoded, header.author, fromHex(vectors.header["signature"]!))).toBe(true);
  });

  test("bundles", () => {
    const read = (name: string) => verifyBundle(fromHex(vectors.bundle[name]!), network);
    const all = Object.values(vectors["leaf hash"]);
    const whole = read("whole");
    expect(whole.entries.map(({ hash }) => hash.toHex())).toEqual(all);
    expect(whole.refusals).toEqual([]);
    expect(read("entries 0, 1 and 5").entries.map(({ hash }) => hash.toHex())).toEqual([
      all[0],
      all[1],
      all[5],
    ]);
    expect(read("entry 8 alone").entries.map(({ hash }) => hash.toHex())).toEqual([all[8]]);
    expect(read("with a capability").header).toMatchObject({ capability: Uint8Array.of(1, 2, 3) });
  });

  test("gossip", () => {
    const bundle = decodeBundleMessage(fromHex(vectors.gossip["bundle message"]!))!;
    expect(verifyBundle(bundle, network).hash.toHex()).toBe(capable.hash.toHex());
    expect(verifyUserEvent(fromHex(vectors.gossip["event"]!), network, atMs)).toMatchObject({
      event: {
        topic: "news",
        author: alice.identity.peer,
        sentAtMs: atMs,
        data: Uint8Array.from(Buffer.from("it works")),
      },
    });
    expect(decodeMetadata(Buffer.from(vectors.member["card"]!))).toEqual({
      name: "a node",
      version: "0.1.0",
      offline: false,
    });
  });

  test("a whole store, which opens and goes on", () => {
    const store = stored(vectors.store);
    const state = new StateWithHistory({
      store,
      identity: alice.identity,
      network,
      random: seededRandom(99),
      origin: "a place",
    });
    expect(checkTables(store, [vectors["writer alice"].slice(0, 64)]).length).toBe(11);
    expect(state.namespaces()).toEqual(["default", "sys"]);
    const [written] = state.author.write(
      [{ namespace: "default", entries: [entries["register, text"]!] }],
      atMs,
    );
    expect(verifyBundle(written!.bundle, network).header.seq).toBe(6n);
    checkTables(store, [vectors["writer alice"].slice(0, 64)]);
  });
});

function sha256(...parts: readonly (Uint8Array | string)[]): Buffer {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest();
}

function number(value: bigint, bytes: number): Buffer {
  return Buffer.from(value.toString(16).padStart(bytes * 2, "0"), "hex");
}

const hex = (text: string): Buffer => Buffer.from(text, "hex");

describe("by hand:", () => {
  const author = hex(vectors["writer alice"].slice(0, 64));
  const nonce = hex(vectors["writer alice"].slice(64));
  const node = (left: Uint8Array, right: Uint8Array): Buffer =>
    sha256("\x0ccoterie/node", left, right);

  test("a leaf hash binds network, namespace, writer, place, time and capability", () => {
    const { seq, stamp } = batch.header;
    for (const [index, [name, entry]] of Object.entries(vectors.entry).entries()) {
      const hash = sha256(
        "\x0ccoterie/leaf",
        Buffer.of(1),
        network,
        "\x07default",
        author,
        nonce,
        number(seq, 8),
        number(stamp, 8),
        number(BigInt(index), 2),
        sha256(""),
        number(BigInt(entry.length / 2), 4),
        hex(entry),
      );
      expect(hash.toString("hex")).toBe(vectors["leaf hash"][name]);
    }
    const bob = sha256(
      "\x0ccoterie/leaf",
      Buffer.of(1),
      network,
      "\x03sys",
      capable.header.author,
      capable.header.nonce,
      number(1n, 8),
      number(capable.header.stamp, 8),
      number(0n, 2),
      sha256(Buffer.of(1, 2, 3)),
      number(BigInt(capable.entries[0]!.length), 4),
      capable.entries[0]!,
    );
    expect(bob.toString("hex")).toBe(vectors["leaf hash under a capability"]);
  });

  test("roots follow from leaves as in RFC 6962", () => {
    const leaf = (value: number): Buffer => Buffer.alloc(32, value);
    const four = node(node(leaf(0), leaf(1)), node(leaf(2), leaf(3)));
    expect(vectors["merkle root"]).toMatchObject({
      1: leaf(0).toString("hex"),
      2: node(leaf(0), leaf(1)).toString("hex"),
      3: node(node(leaf(0), leaf(1)), leaf(2)).toString("hex"),
      5: node(four, leaf(4)).toString("hex"),
      8: node(four, node(node(leaf(4), leaf(5)), node(leaf(6), leaf(7)))).toString("hex"),
    });
    const [a, b, c, d, e, f, g, h, i] = Object.values(vectors["leaf hash"]).map(hex) as [
      Buffer,
      Buffer,
      Buffer,
      Buffer,
      Buffer,
      Buffer,
      Buffer,
      Buffer,
      Buffer,
    ];
    const root = node(node(node(node(a, b), node(c, d)), node(node(e, f), node(g, h))), i);
    const encoded = Buffer.concat([
      Buffer.of(1),
      network,
      Buffer.from("\x07default"),
      author,
      nonce,
      number(7n, 8),
      Buffer.alloc(32, 0x22),
      number(batch.header.stamp, 8),
      number(9n, 2),
      root,
      Buffer.of(0),
    ]);
    expect(encoded.toString("hex")).toBe(vectors.header["bytes"]);
  });

  test("a header is named and signed under its tag", () => {
    const message = Buffer.concat([
      Buffer.from("\x0ecoterie/header"),
      hex(vectors.header["bytes"]!),
    ]);
    expect(sha256(message).toString("hex")).toBe(vectors.header["hash"]);
    const spki = Buffer.concat([hex("302a300506032b6570032100"), author]);
    const key = createPublicKey({ key: spki, format: "der", type: "spki" });
    expect(verify(null, message, key, hex(vectors.header["signature"]!))).toBe(true);
  });

  test("a bundle is the header, its signature, a set of leaves, their entries and the other hashes in pre-order", () => {
    const list = Object.values(vectors.entry).map(hex);
    const leaves = Object.values(vectors["leaf hash"]).map(hex);
    const prefixed = (bytes: Buffer): Buffer => {
      const { length } = bytes;
      const varint = length < 128 ? [length] : [(length & 127) | 128, length >> 7];
      return Buffer.concat([Buffer.from(varint), bytes]);
    };
    const head = [prefixed(hex(vectors.header["bytes"]!)), hex(vectors.header["signature"]!)];
    const whole = [...head, Buffer.of(0xff, 0x01), ...list.map(prefixed)];
    expect(Buffer.concat(whole).toString("hex")).toBe(vectors.bundle["whole"]);
    const part = [
      ...head,
      Buffer.of(0b0010_0011, 0),
      ...[0, 1, 5].map((index) => prefixed(list[index]!)),
      node(leaves[2]!, leaves[3]!),
      leaves[4]!,
      node(leaves[6]!, leaves[7]!),
      leaves[8]!,
    ];
    expect(Buffer.concat(part).toString("hex")).toBe(vectors.bundle["entries 0, 1 and 5"]);
  });

  test("the prologue of connections binds network, epoch and secret", () => {
    const keys = { id: network, name: "a network", secret: Buffer.alloc(32, 7), epoch: 258 };
    const bound = sha256(
      "\x16coterie/network-secret",
      "\x20",
      network,
      Buffer.of(0, 0, 1, 2),
      "\x20",
      keys.secret,
    );
    const prologue = Buffer.concat([Buffer.from("\x16coterie/noise-prologue"), bound]);
    expect(noisePrologue(keys, legacyPrologueTag).toHex()).toBe(prologue.toHex());
    expect(encryptionProtocol(keys.epoch)).toBe("/coterie/noise/258");
  });

  test("an event is signed under its tag, and a digest sums hashes", () => {
    const event = hex(vectors.gossip["event"]!);
    const message = Buffer.concat([Buffer.from("\x0dcoterie/event"), event.subarray(0, -64)]);
    const spki = Buffer.concat([hex("302a300506032b6570032100"), author]);
    const key = createPublicKey({ key: spki, format: "der", type: "spki" });
    expect(verify(null, message, key, event.subarray(-64))).toBe(true);

    const filled = open();
    fill(filled);
    const live = checkTables(filled, [vectors["writer alice"].slice(0, 64)]);
    const sum = live.reduce(
      (total, { hash }) => total + BigInt(`0x${hex(hash).toReversed().toHex()}`),
      0n,
    );
    const bytes = number(sum % 2n ** 256n, 32).toReversed();
    const digest = sha256("\x0ecoterie/digest", number(BigInt(live.length), 8), bytes);
    expect(digest.toHex()).toBe(vectors.digest);
  });

  test("a system namespace is a shard, and others are in one by hash", () => {
    const { sys, ...others } = vectors.shards;
    expect(sys).toBe("sys");
    for (const [name, shard] of Object.entries(others)) {
      expect(sha256(name).toString("hex")[0]).toBe(shard);
    }
  });
});
