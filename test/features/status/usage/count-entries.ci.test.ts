import { expect, test } from "vitest";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { pathWrite } from "../../../../src/features/files/folders/store/versions.ts";
import { countEntries, type Tally } from "../../../../src/features/status/usage/count-entries.ts";
import { addHistory } from "../../../../src/features/status/usage/count-history.ts";
import { scopeNamespace } from "../../../../src/private-namespaces/genesis.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

const noPause = async (): Promise<void> => undefined;

/** Without a size, they are deletions. */
function hundredKeys(batch: number, size?: number) {
  const bytes = Buffer.alloc(size ?? 0, "1");
  const value = size === undefined ? undefined : ({ kind: "json", bytes } as const);
  return Array.from({ length: 100 }, (_, at) => registerEntry(`${batch}/${at}`, value));
}

test("counting pauses between batches, and ends although writes go on", async () => {
  const { node, state } = await createFeatureContext();
  let batches = 0;
  const write = (): Promise<unknown> => node.write("board", hundredKeys(batches++, 1));
  for (let time = 0; time < 5; time++) await write();
  const { values } = state.quota.usage();
  let pauses = 0;

  const tallies = await countEntries(state, async () => void (++pauses < 50 && (await write())));

  expect(tallies.values().reduce((sum, { live }) => sum + live, 0)).toBe(values);
  expect(pauses).toBeGreaterThan(5);
  expect(pauses).toBeLessThan(50);
});

test("small namespaces are exact beside large ones, whose estimates add up to the totals", async () => {
  const { node, state } = await createFeatureContext();
  state.keepHistory({ ageMs: Infinity, bytes: Infinity }, 0);
  const truth = new Map<string, Pick<Tally, "live" | "deletions" | "history">>();
  const write = async (name: string, batch: number, size?: number): Promise<void> => {
    const before = { ...state.quota.usage(), history: state.history.bytes };
    await node.write(name, hundredKeys(batch, size));
    const { live = 0, deletions = 0, history = 0 } = truth.get(name) ?? {};
    const after = state.quota.usage();
    truth.set(name, {
      live: live + after.values - before.values,
      deletions: deletions + after.deletions - before.deletions,
      history: history + state.history.bytes - before.history,
    });
  };
  for (const size of [5, 50]) await write("small", 0, size);
  for (const size of [5, undefined]) await write("emptied", 0, size);
  for (let batch = 0; batch < 30; batch++) {
    for (const size of [300, batch < 20 ? 10 : undefined]) await write("thin", batch, size);
    for (const size of [10, batch < 10 ? 10 : 300]) await write("thick", batch, size);
  }

  const tallies = await countEntries(state, noPause);
  await addHistory(tallies, state, noPause);

  for (const name of ["small", "emptied"])
    expect(tallies.get(name)).toMatchObject({ ...truth.get(name), estimated: new Set() });
  for (const kind of ["live", "deletions", "history"] as const) {
    const errors = ["thin", "thick"].map((name) => {
      const bytes = truth.get(name)![kind];
      const error = tallies.get(name)![kind] - bytes;
      expect(tallies.get(name)!.estimated).toContain(kind);
      expect(Math.abs(error), `${name} ${kind}`).toBeLessThanOrEqual(0.05 * bytes);
      return error;
    });
    expect(errors[0]! + errors[1]!).toBe(0);
  }
});

test("a large folder's entries are sampled, and add up to its quota", async () => {
  const { node, state } = await createFeatureContext();
  const before = state.quota.usage().values;
  const kinds = [{ kind: "directory" }, { kind: "deleted", removed: "a".repeat(64) }] as const;
  for (let batch = 0; batch < 24; batch++) {
    const edit = { content: kinds[Number(batch >= 18)]!, mtimeMs: 1, isMerge: false };
    const paths = Array.from({ length: 100 }, (_, at) => `${batch} ${at}`.padEnd(1_000, "x"));
    await node.write(
      scopeNamespace,
      paths.map((path) => pathWrite(path, edit, undefined, () => undefined)),
    );
  }

  const { live, deletedPaths, estimated } = (await countEntries(state, noPause)).get(
    scopeNamespace,
  )!;

  expect(live + deletedPaths).toBe(state.quota.usage().values - before);
  expect(deletedPaths / (live + deletedPaths)).toBeCloseTo(0.25, 1);
  expect(estimated).toContain("deletedPaths");
});
