import { expect, test } from "vitest";
import { Group, type Member } from "./group.ts";

function writingPair() {
  const group = new Group(2);
  const ann = group.members[0]!;
  const writeFor = async (durationMs: number) => {
    for (let ms = 0; ms < durationMs; ms += 150) {
      ann.put("key");
      ann.sendTo(group.members[1]!);
      await group.run(150);
    }
  };
  return { group, ann, writeFor };
}

test("background audits wait for the end of a run of writes", async () => {
  const { group, ann, writeFor } = writingPair();
  await writeFor(3_000);
  expect(group.calls).toBe(0);
  await group.run(1_000);
  expect(ann.report.onlyHere.items).toBe(0);
});

test("an endless run is audited about every 10 seconds", async () => {
  const { ann, writeFor } = writingPair();
  for (let round = 0; round < 2; round++) {
    ann.called.clear();
    await writeFor(8_000);
    expect(ann.called.size).toBe(0);
    await writeFor(3_500);
    expect(ann.called.size).toBe(1);
  }
});

test("a verdict audits during a run", async () => {
  const { group, ann, writeFor } = writingPair();
  await writeFor(1_000);
  await group.finish(ann.durability.refresh());
  expect(ann.report.onlyHere.items).toBe(0);
});

test.each([
  ["a full mesh", true, 30_000],
  ["a larger group", false, 120_000],
])(
  "in %s, others' changes are audited seldom, and own ones at once",
  async (_, isMesh, pauseMs) => {
    const group = new Group(4);
    const [ann, bob, cat] = [group.members[0]!, group.members[1]!, group.members[2]!];
    cat.isNeighbour = isMesh;
    const isAuditedAfter = async (waitMs: number, writer?: Member) => {
      ann.called.clear();
      writer?.put(`key ${group.time.nowMs}`);
      writer?.sendTo(...group.members.filter((each) => each !== writer));
      await group.run(waitMs);
      return ann.called.size > 0;
    };
    expect([
      await isAuditedAfter(1_000, ann),
      await isAuditedAfter(pauseMs - 2_000, bob),
      await isAuditedAfter(4_000),
      await isAuditedAfter(2_000, ann),
    ]).toEqual([true, false, true, true]);
  },
);
