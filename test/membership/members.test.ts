import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { labelMatches } from "../../src/membership/label-matches.ts";
import { memberArgument } from "../../src/cli/member-argument.ts";
import { memberNames } from "../../src/cli/member-names.ts";
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import { limits } from "../../src/core/limits.ts";
import { membershipLimits } from "../../src/membership/limits.ts";
import { MemberList } from "../../src/membership/members.ts";
import {
  decodeMetadata,
  encodeMetadata,
  memberFromKey,
  memberKey,
  type MemberMetadata,
} from "../../src/membership/metadata.ts";
import {
  forkProofKey,
  forksByMember,
  retiredWriterKey,
} from "../../src/state/format/fork-proof.ts";
import { testWriter, type TestWriter, writerBytesOf } from "../../harness/state.ts";
import { scaled } from "../../harness/suite.ts";

const now = 1_800_000_000_000;
const minute = 60_000;
const metadata: MemberMetadata = { name: "a node", version: "0.1.0", offline: false };

function memberListOf(...peers: string[]): MemberList {
  const members = new MemberList("self");
  for (const peer of peers) members.setMetadata(peer, metadata);
  return members;
}

function statusOf(members: MemberList, peer: string, wallMs: number): string | undefined {
  return members.list(wallMs).find((member) => member.peer === peer)?.status;
}

test("a member is found by its name also while it is offline, unless another one has the name by now", () => {
  const members = memberListOf("a", "b");
  members.setMetadata("a", { ...metadata, name: "laptop", offline: true });
  expect(members.find("laptop")).toBe("a");
  members.setMetadata("b", { ...metadata, name: "laptop" });
  expect(members.find("laptop")).toBe("b");
  members.setMetadata("a", { ...metadata, name: "laptop" });
  expect(() => members.find("laptop")).toThrow("2 members have that name");
});

describe("member metadata", () => {
  test("survives encoding and decoding", async () => {
    const text = fc.string({ maxLength: 40, unit: "binary" }).filter((name) => name.isWellFormed());
    const property = fc.property(text, text, fc.boolean(), (name, version, offline) => {
      expect(decodeMetadata(encodeMetadata({ name, version, offline }))).toEqual({
        name,
        version,
        offline,
      });
    });
    await fc.assert(property, { numRuns: scaled(100) });
  });

  test("may have unknown fields, and long texts are truncated", () => {
    const long = { ...metadata, name: "n".repeat(500), labels: ["x"], left: "yes" };
    expect(decodeMetadata(encodeUtf8(JSON.stringify(long)))).toEqual({
      ...metadata,
      name: "n".repeat(128),
    });
  });

  test("has labels only if they are valid", () => {
    const full = { ...metadata, labels: { role: "worker" } };
    expect(decodeMetadata(encodeMetadata(full))).toEqual(full);
    const invalid = JSON.stringify({ ...metadata, labels: ["x"] });
    expect(decodeMetadata(encodeUtf8(invalid))).toEqual(metadata);
  });

  test("keeps a limited size of fields that another version wrote", () => {
    const stored = { name: "a node", version: "0.1.0", left: false };
    const before = { ...stored, name: "old", region: { a: [1] }, labels: { role: "old" } };
    const bytes = (value: object): Uint8Array => encodeUtf8(JSON.stringify(value));
    const written = JSON.parse(decodeUtf8(encodeMetadata(metadata, bytes(before))));
    expect(written).toEqual({ ...stored, region: { a: [1] } });
    const much = { ...before, region: "x".repeat(membershipLimits.metadataUnknownBytesMax) };
    expect(encodeMetadata(metadata, bytes(much))).toEqual(encodeMetadata(metadata));
    expect(encodeMetadata(metadata, encodeUtf8("no card"))).toEqual(encodeMetadata(metadata));
  });

  test("is undefined for any other bytes, and decoding never throws", async () => {
    for (const text of ["", "null", "[]", "1", '"card"', "{}", '{"name":1,"version":"x"}', "{"]) {
      expect(decodeMetadata(encodeUtf8(text))).toBeUndefined();
    }
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => void decodeMetadata(bytes)),
      { numRuns: scaled(500) },
    );
    await fc.assert(
      fc.property(fc.json(), (text) => void decodeMetadata(encodeUtf8(text))),
      { numRuns: scaled(300) },
    );
  });

  test("is stored under the key of its member", () => {
    expect(memberFromKey(memberKey("peer"))).toBe("peer");
    expect(memberFromKey("members/peer/load")).toBeUndefined();
    expect(memberFromKey("other/peer")).toBeUndefined();
  });
});

describe("a member is", () => {
  test("suspected until its status is known", () => {
    const members = memberListOf("a");
    expect(members.list(now)).toEqual([
      {
        ...metadata,
        peer: "a",
        status: "suspect",
        lastHeardAt: undefined,
        connected: false,
        self: false,
        fork: undefined,
      },
    ]);
  });

  test("in the status that was set, whether it is connected or not and whatever the wall clock shows", () => {
    const members = memberListOf("a");
    members.setConnected("a", true, now);
    for (const standing of ["alive", "suspect", "failed", "offline"] as const) {
      members.setStatus("a", standing);
      for (const at of [now, now + 60 * minute, now - 60 * minute]) {
        expect(statusOf(members, "a", at)).toBe(standing);
      }
    }
  });

  test("heard from when a neighbour reported so, at the latest time", () => {
    const members = memberListOf("a");
    const heardAt = (): number | undefined => members.list(now)[0]?.lastHeardAt;
    members.recordHeard("a", 20_000, now);
    expect(heardAt()).toBe(now - 20_000);
    members.recordHeard("a", 50_000, now); // an older report changes nothing
    expect(heardAt()).toBe(now - 20_000);
    members.recordHeard("a", 5_000, now);
    expect(heardAt()).toBe(now - 5_000);
  });

  test("not heard from by reports that are too old, from the future, or not a number", () => {
    const members = memberListOf("a");
    for (const ageMs of [minute + 1, -1, Infinity, Number.NaN])
      members.recordHeard("a", ageMs, now);
    expect(members.list(now)[0]?.lastHeardAt).toBeUndefined();
  });

  test("offline if its metadata says so, whatever status is set", () => {
    const members = memberListOf("a");
    members.setStatus("a", "alive");
    members.setMetadata("a", { ...metadata, offline: true });
    expect(statusOf(members, "a", now)).toBe("offline");
    expect(members.present()).toEqual([]);
    members.setMetadata("a", metadata);
    expect(statusOf(members, "a", now)).toBe("alive");
    expect(members.present()).toEqual(["a"]);
  });

  test("not listed while it is hidden, until it is alive again", () => {
    const members = memberListOf("a", "b");
    let changes = 0;
    const stop = members.onChange(() => changes++);
    members.setStatus("a", "failed");
    members.setHidden(new Set(["a"]));
    expect(members.list(now).map(({ peer }) => peer)).toEqual(["b"]);
    members.setStatus("a", "alive");
    expect(members.list(now).map(({ peer }) => peer)).toEqual(["a", "b"]);
    expect(changes).toBe(3);
    stop();
    members.setStatus("a", "failed");
    expect(changes).toBe(3);
  });

  test("alive if it is this node", () => {
    const members = memberListOf("self");
    expect(members.list(now)[0]).toMatchObject({ status: "alive", self: true, lastHeardAt: now });
  });

  test("removed with its metadata", () => {
    const members = memberListOf("a", "b");
    members.setMetadata("a", undefined);
    expect(members.list(now).map(({ peer }) => peer)).toEqual(["b"]);
    expect([members.metadata("a"), members.name("b")]).toEqual([undefined, "a node"]);
  });

  test("heard from again after the clock was set back", () => {
    const members = memberListOf("a", "b");
    for (const peer of ["a", "b"]) {
      members.setConnected(peer, true, now);
      members.setConnected(peer, false, now);
    }
    const back = now - 60 * minute;
    members.recordHeard("b", 1_000, back);
    expect(members.recentlyHeard(back)).toEqual([{ peer: "b", ageMs: 1_000 }]);
  });
});

describe("a member's fork", () => {
  const [a, b] = ["a", "b"].map((name) => testWriter(name, 1));
  const proof = (writer: TestWriter): string => forkProofKey(writerBytesOf(writer));
  const closing = (writer: TestWriter): string => retiredWriterKey(writerBytesOf(writer));
  const second = testWriter("a", 2);

  test.each([
    ["a proof", [proof(a!)], "equivocator"],
    ["a proof and its closing, in any order", [closing(a!), proof(a!)], "forked"],
    ["a closing", [closing(a!)], "forked"],
    ["a proof, and the closing of another writer", [proof(a!), closing(second)], "equivocator"],
    ["a closed fork and one that is not", [proof(a!), closing(a!), proof(second)], "equivocator"],
    ["two closed forks", [proof(a!), proof(second), closing(second), closing(a!)], "forked"],
    ["a proof against another", [proof(b!)], undefined],
    ["other keys", ["forks/", "forks/00", "members/x/closed/0011223344556677"], undefined],
  ])("is told from %s", (_, keys, fork) => {
    expect(forksByMember(keys).get(a!.identity.peer)).toBe(fork);
  });

  test("is listed, with metadata or without", () => {
    const members = memberListOf("a");
    members.setFork("a", "forked");
    members.setFork("b", "equivocator");
    const listed = members.list(now).map(({ peer, name, fork }) => [peer, name, fork]);
    expect(listed).toEqual([
      ["a", "a node", "forked"],
      ["b", "", "equivocator"],
    ]);
    for (const peer of ["a", "b"]) members.setFork(peer, undefined);
    expect(members.list(now).map(({ fork }) => fork)).toEqual([undefined]);
  });
});

describe("members to report to neighbours", () => {
  test("are those heard from in the last minute, latest first, with the age", () => {
    const members = memberListOf("a", "b", "c", "d");
    members.setConnected("a", true, now - 30_000);
    members.recordHeard("b", 40_000, now);
    members.recordHeard("c", 10_000, now);
    expect(members.recentlyHeard(now)).toEqual([
      { peer: "a", ageMs: 0 },
      { peer: "c", ageMs: 10_000 },
      { peer: "b", ageMs: 40_000 },
    ]);
    expect(members.recentlyHeard(now + 20_001).map(({ peer }) => peer)).toEqual(["a", "c"]);
  });

  test("keep their age when it is passed on", () => {
    const [a, b] = [memberListOf("x"), memberListOf("x")];
    a.setConnected("x", true, now);
    a.setConnected("x", false, now);
    for (let second = 1; second <= 100; second++) {
      const at = now + second * 700;
      for (const { peer, ageMs } of a.recentlyHeard(at)) b.recordHeard(peer, ageMs, at);
      for (const { peer, ageMs } of b.recentlyHeard(at)) a.recordHeard(peer, ageMs, at);
    }
    expect([a, b].map((members) => members.recentlyHeard(now + 70_000))).toEqual([[], []]);
  });

  test("have the age of the last bytes, while a dead connection is open and after it closes", () => {
    const members = new MemberList("self", undefined, { lastArrivalAt: () => now });
    members.setMetadata("a", metadata);
    members.setConnected("a", true, now - minute);
    expect(members.recentlyHeard(now + 9_000)).toEqual([{ peer: "a", ageMs: 9_000 }]);
    members.setConnected("a", false, now + 17_000);
    expect(members.get("a", now + 33_000)?.lastHeardAt).toBe(now);
  });

  test("do not get younger by their time in transit", () => {
    const [a, b] = [memberListOf("x"), memberListOf("x")];
    a.recordHeard("x", 0, now);
    for (let at = now; at < now + minute; at += 1_000) {
      for (const { ageMs } of a.recentlyHeard(at)) b.recordHeard("x", ageMs, at + 300);
      for (const { ageMs } of b.recentlyHeard(at + 300)) a.recordHeard("x", ageMs, at + 600);
    }
    expect(a.get("x", now + minute)?.lastHeardAt).toBe(now);
  });

  test("are limited in number", () => {
    const peers = Array.from(
      { length: limits.heardMembersMax + 50 },
      (_, index) => `peer ${index}`,
    );
    const members = memberListOf(...peers);
    for (const [index, peer] of peers.entries()) members.recordHeard(peer, index, now);
    const news = members.recentlyHeard(now);
    expect(news.map(({ peer }) => peer)).toEqual(peers.slice(0, limits.heardMembersMax));
  });

  test("do not include non-members, which are forgotten when they disconnect", () => {
    const members = memberListOf("a");
    members.recordHeard("stranger", 0, now);
    expect(members.recentlyHeard(now)).toEqual([]);
    members.setConnected("stranger", true, now);
    expect(members.recentlyHeard(now)).toEqual([{ peer: "stranger", ageMs: 0 }]);
    expect(members.list(now).map(({ peer }) => peer)).toEqual(["a"]);
    members.setConnected("stranger", false, now);
    expect(members.recentlyHeard(now)).toEqual([]);
    members.setMetadata("stranger", metadata);
    expect(statusOf(members, "stranger", now)).toBe("suspect");
  });
});

describe("labels", () => {
  const [old, fresh, other] = ["Jy2cbiWD", "4fGh7kLm", "9pQr3sTu"].map(
    (end) => `12D3KooWAb${end}`,
  ) as [string, string, string];
  const listOf = (...names: string[]): MemberList => {
    const members = new MemberList("self");
    for (const [at, name] of names.entries())
      members.setMetadata([old, fresh, other][at]!, { ...metadata, name });
    return members;
  };

  test("every label that output prints finds its member, at any width", async () => {
    const name = fc.constantFrom(
      "pi",
      "Pi",
      "李明的 电脑",
      "o'neil",
      "-x",
      "all",
      "a,b",
      "",
      "a-name-that-no-column-has-room-for",
    );
    const property = fc.property(
      fc.tuple(name, name, name),
      fc.constantFrom(10, 16, 24, Infinity),
      (names, columns) => {
        const members = listOf(...names);
        const nameOf = memberNames(
          members.all().map((peerId) => ({ peerId, name: members.name(peerId)! })),
          columns,
        );
        for (const peer of members.all()) {
          expect(members.find(members.label(peer))).toBe(peer);
          expect(members.find(nameOf(peer))).toBe(peer);
        }
      },
    );
    await fc.assert(property, { numRuns: scaled(200) });
  });

  test("an ambiguous name lists its candidates, and each can be typed as it is listed", () => {
    const members = listOf("pi", "pi", "nas");
    members.setStatus(old, "failed");
    members.setStatus(fresh, "alive");
    expect(() => members.find("pi")).toThrow(
      "2 members have that name: pi …4fGh7kLm (alive), pi …Jy2cbiWD (failed)",
    );
    for (const typed of ["pi …Jy2cbiWD (failed)", "pi ...Jy2cbiWD", "Jy2cbiWD", old])
      expect(members.find(typed)).toBe(old);
    expect(() => members.find("y2cbiWD")).toThrow("no member is named");
    expect(() => members.find("na")).toThrow("no member is named");
  });

  test("a member that takes another one's label as its name is not found by that label", () => {
    const members = listOf("pi", "pi …Jy2cbiWD");
    members.setMetadata(old, { ...metadata, name: "pi", offline: true });
    expect(members.find("pi …Jy2cbiWD")).toBe(old);
  });

  test("the mark of a removed member finds only that one, and case counts unless it is ignored", () => {
    const peers = [
      { peer: old, name: "pi", isRemoved: true },
      { peer: fresh, name: "pi", isRemoved: false },
      { peer: other, name: "undefined", isRemoved: false },
    ];
    expect(labelMatches("pi (removed)", peers, false)).toEqual([old]);
    expect(labelMatches("pi", peers, false)).toEqual([old, fresh]);
    expect(labelMatches("PI", peers, false)).toEqual([]);
    expect(labelMatches("PI", peers, true)).toEqual([old, fresh]);
    expect(labelMatches("jy2cbiwd", peers, true)).toEqual([old]);
  });

  test("a printed command has the id of a member whose name a command would misread", () => {
    for (const label of ["", "-x", "all", "tag:a", "a,b", "pi …Jy2cbiWD"])
      expect(memberArgument(label, old)).toBe("Jy2cbiWD");
    expect(memberArgument("李明的 电脑", old)).toBe("'李明的 电脑'");
  });
});
