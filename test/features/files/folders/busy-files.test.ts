/** Files that never stop changing, in virtual time. */
import { expect, test } from "vitest";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { group } from "./sim-of-test.ts";

test("a log arrives although a write follows every listing of it", async () => {
  const { ann, bob, settle } = await group({ log: "" });
  const written: string[] = [];
  const write = () => {
    written.push(".".repeat(written.length + 1));
    save(ann, "log", written.at(-1)!);
  };
  let wasListed = false;
  ann.beforeCall = (call, [path]) => {
    if (call === "list") wasListed = true;
    if (call !== "read" || path !== "log" || !wasListed) return;
    wasListed = false;
    write();
  };
  write();
  await settle();
  expect(written).toContain(treeOf(bob)["log"]);
});
