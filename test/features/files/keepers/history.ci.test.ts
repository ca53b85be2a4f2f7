import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { onlyLaptop } from "./lost-laptop.ts";

test("after garbage has reached the keeper, a new machine gets the earlier tree back with the root key", async () => {
  const files = {
    "计划/一.md": "第一",
    large: randomBytes(2_500_000),
    empty: "",
    "old/gone": "deleted",
    // The restore begins before these have arrived.
    ...Object.fromEntries(
      Array.from({ length: 1_500 }, (_, at) => [`many/${at}`, randomBytes(900)]),
    ),
  };
  const { checkpoint, notesOf, recoverOn, run, seal, stop } = await onlyLaptop(files);
  const [tree, earlier] = [treeOf(notesOf("ann")), new Date().toISOString()];
  write(
    notesOf("ann"),
    Object.fromEntries(Object.keys(files).map((path) => [path, randomBytes(3_000)])),
  );
  rmSync(join(notesOf("ann"), "old"), { recursive: true });
  await seal();
  await checkpoint("guest"); // Only the root key opens these versions to a later member.
  await stop("ann");

  expect(await recoverOn("new")).toMatchObject({ code: 0 });
  await run("new", "folder join notes", notesOf("new"));
  await run("new", `folder restore --at ${earlier}`, notesOf("new"));
  await seal("new");
  await expect.poll(() => treeOf(notesOf("new")), soon).toEqual(tree);
  expect(await run("new", "folder history", join(notesOf("new"), "large"))).toContain("2500000");
  expect(await run("new", "folder conflicts")).toBe("");
});
