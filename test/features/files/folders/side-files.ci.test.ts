/** A side file that 0.8.0 has received. A recorded folder cannot show this, since unpacking changes the stat data of its files. */
import { expect, test } from "vitest";
import { heldByDatabases } from "../../../../src/features/files/folders/engine/databases.ts";
import { indexOfTest } from "./index-of-test.ts";
import { group } from "./sim-of-test.ts";

test.each([
  ["is untouched", "other", 0, []],
  ["was opened here", "other", 1, ["x-wal"]],
  ["came from this node", "self", 0, ["x-wal"]],
])("a log that another member has deleted goes only if untouched: it %s", async (...row) => {
  const [, author, mtimeMs, held] = row;
  const { ann, world } = await group({ "x-wal": "log" });
  ann.files.unlink("x-wal");
  await world.run(60_000);
  const { index, put } = indexOfTest();
  const stat = { ...put("x-wal", "log", { author }).stat!, mtimeMs };
  const deps = {
    index,
    self: "self",
    state: ann.running!.state,
    disk: { databases: async () => [{ state: "busy", files: { "": stat, "-wal": stat } }] },
    backlog: { problems: new Map(), report: () => undefined },
    rules: { current: { ignores: () => false } },
  };
  const sighting = { path: "x-wal", found: { kind: "file", at: "x-wal", stat } };
  expect([...(await heldByDatabases(deps as never, [sighting as never]))]).toEqual(held);
});
