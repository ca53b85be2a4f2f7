import { expect, test } from "vitest";
import { Group } from "./group.ts";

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
