import { expect, test } from "vitest";
import { peerIdOf } from "../../../../src/core/ids.ts";
import { absent } from "../../../../src/features/files/folders/model/content.ts";
import {
  hasContributed,
  isOwn,
  isWithdrawn,
} from "../../../../src/features/files/folders/model/withdrawal.ts";

function member(byte: number) {
  const key = Buffer.alloc(32, byte);
  return { id: peerIdOf(key), writer: Buffer.concat([key, Buffer.alloc(8)]).toString("base64url") };
}
const [ann, bob, carl] = [member(1), member(2), member(3)];
const stamp = (count: number): string => `${count}`.padStart(16, "0");

const version = (by: typeof ann, count: number, after = {}) => ({
  content: { kind: "link", target: `${count}` } as const,
  vector: { ...after, [by.writer]: stamp(count) },
  author: by.id,
  atMs: count,
  mtimeMs: count,
  isMerge: false,
  id: 100_000,
});
const deletion = { ...version(ann, 5, version(carl, 1).vector), content: absent };
const live = [{ ...deletion, isWithdrawal: true as const }];

test("a withdrawal takes only what its author wrote before it, and the member has downloaded", () => {
  const sent = version(ann, 2);
  expect(isWithdrawn(sent, live, bob.id)).toBe(true);
  expect(isWithdrawn(sent, [deletion], bob.id)).toBe(false);
  expect(isWithdrawn(sent, live, ann.id)).toBe(false);
  const spared = [
    version(ann, 6),
    version(carl, 1),
    { ...sent, isOwn: true },
    { ...sent, editor: carl.id },
  ];
  expect(spared.filter((each) => isWithdrawn(each, live, bob.id))).toEqual([]);
});

test("without a record, a file is a member's own if it was there long before its base", () => {
  const changedAt = (ctimeMs: number) => ({ ...version(ann, 2), stat: { ctimeMs, mtimeMs: 0 } });
  const bases = [changedAt(90_000), changedAt(89_999), { ...changedAt(0), isOwn: false }];
  expect(bases.map((base) => isOwn(base, bob.id))).toEqual([false, true, false]);
});

test("a member has contributed to a file that derives from its version, or replaces one that it had", () => {
  const sent = version(ann, 2);
  expect([
    hasContributed(sent, [version(carl, 1)], bob.id),
    hasContributed(version(ann, 2, version(bob, 1).vector), [], bob.id),
    hasContributed(sent, [{ ...version(ann, 1), isOwn: true }], bob.id),
  ]).toEqual([false, true, true]);
});
