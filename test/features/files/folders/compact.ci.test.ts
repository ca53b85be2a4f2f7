import { describe, expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { remove, save } from "../../../../sim/folders/user.ts";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { compactDeletions, compactFolder } from "../../../../src/features/files/folders/compact.ts";
import type { Folder } from "../../../../src/features/files/folders/folder.ts";
import {
  liveVersions,
  plainDeletion,
} from "../../../../src/features/files/folders/store/versions.ts";
import { scopeNamespace } from "../../../../src/private-namespaces/genesis.ts";
import { mergeClasses } from "../../../../src/state/format/entry.ts";
import { testWriter } from "../../../../harness/state.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { during } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";

/** A deletion that still has its body shows as `removed`. */
const kindsAt = ({ running }: Machine, path: string): string[] =>
  liveVersions(running!.state, path)
    .map(({ content }) => ("removed" in content ? "removed" : content.kind))
    .toSorted();

async function compacting() {
  const all = await group({ gone: "old", contested: "old", kept: "old" });
  const { ann, bob, apart, world } = all;
  await apart(
    () => ["gone", "contested"].forEach((path) => remove(ann, path)),
    () => save(bob, "contested", "bob"),
  );
  const compact = () =>
    during(
      world,
      compactDeletions(ann.running!, async () => undefined),
    );
  return { ...all, compact };
}

test("compacting replaces only the deletions of paths without content, and only once", async () => {
  const { bob, compact, settle, trees } = await compacting();
  const before = trees();
  expect([await compact(), await compact()]).toEqual([1, 0]);
  await settle();
  expect(["gone", "contested", "kept"].map((path) => kindsAt(bob, path))).toEqual([
    ["deleted"],
    ["file", "removed"],
    ["file"],
  ]);
  expect(trees()).toEqual(before);
});

test("a file that arrives before the write is committed stays", async () => {
  const { ann, bob, settle, world } = await compacting();
  const write = plainDeletion(ann.running!.state, "gone", () => undefined)!;
  save(bob, "gone", "again");
  await settle();
  await during(world, ann.running!.node.write(scopeNamespace, [write]));
  expect(kindsAt(ann, "gone")).toEqual(["file"]);
});

test("a deletion without a body is left to be collected as it is", async () => {
  const { ann, bob, compact, settle, world } = await compacting();
  const entry = { class: mergeClasses.multiValue, type: "path", key: "gone" };
  await during(world, bob.running!.node.write(scopeNamespace, [entry]));
  await settle();
  expect(kindsAt(ann, "gone")).toEqual(["deleted", "removed"]);
  expect([await compact(), kindsAt(ann, "gone")]).toEqual([1, ["deleted", "deleted"]]);
});

test("a deletion that has started an epoch keeps its body", async () => {
  const { ann, compact, world } = await compacting();
  const body = encodeUtf8(JSON.stringify({ kind: "deleted", removed: "old" }));
  const entry = { class: mergeClasses.multiValue, type: "path", key: "gone", body, epoch: 1n };
  await during(world, ann.running!.node.write(scopeNamespace, [entry]));
  expect([await compact(), kindsAt(ann, "gone")]).toEqual([0, ["removed"]]);
});

describe("a folder is not compacted", () => {
  const obstacle = new Error("the copy is not ready");
  const other = testWriter("other").identity.peer;

  test.each([
    ["while its copy cannot be used", { obstacle }, "not ready"],
    ["by a member that is no manager", { isManager: false }, "only its creator and the admins"],
    ["by a manager that may only read", { access: "read" }, "may not write"],
    ["while a holder could not collect the result", { isLegacy: true }, "before 0.5.0"],
  ])("%s", async (_when, given: Record<string, unknown>, reason) => {
    const context = await createFeatureContext();
    const { access = "write", isManager = true, isLegacy = false } = given;
    const policy = {
      genesis: { name: "notes", creator: context.identity.peer },
      isManager: () => isManager,
      members: () => [context.identity.peer],
      keepers: () => [],
      legacyHolders: () => (isLegacy ? [other] : []),
    };
    const held = { access, serve: vi.fn<() => never>() };
    const folder = { name: "notes", obstacle: given["obstacle"], held, policy };
    const compacted = compactFolder(context, folder as unknown as Folder, AbortSignal.any([]));
    await expect(compacted.finally(context.stop)).rejects.toThrow(reason);
    expect(held.serve).not.toHaveBeenCalled();
  });
});
