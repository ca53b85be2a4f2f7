/** Of two keepers, only `nas` has the last work of a lost laptop, and it is off during the recovery. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { onlyLaptop } from "./lost-laptop.ts";

async function recoveredWithoutNas() {
  const group = await onlyLaptop({ "plan.bin": "old plan" });
  const { notesOf, recoverOn, run, start, stop, untilPrints } = group;
  const { ticket } = JSON.parse(await run("ann", "--json invite --untrusted")) as {
    ticket: string;
  };
  await run("nas", "config set keeper.quota 1GiB");
  await start("nas", ["--name", "nas", "--join", ticket]);
  await untilPrints("ann", "--json members", '"name":"nas"');
  await run("ann", "keeper add notes nas");
  await run("ann", "sync --all --timeout 60s");
  await stop("vps");
  write(notesOf("ann"), { "plan.bin": "latest plan", latest: "latest work" });
  await run("ann", "sync --with nas --timeout 60s");
  await Promise.all(["ann", "nas"].map(stop));
  await start("vps");
  const recovery = await recoverOn("new");
  await run("new", "folder join notes", notesOf("new"));
  return { ...group, recovery };
}

test("the gap is named until that keeper is read, and its work then arrives", async () => {
  const { attempt, folder, notesOf, output, recovery, rootKey, run, start, untilPrints } =
    await recoveredWithoutNas();
  const again = "keeper recover notes --root-key";
  const options = { dataDir: join(folder, "new"), input: rootKey };
  console.log(recovery.out, recovery.err);
  expect.soft(recovery).toMatchObject({ code: 5, out: expect.stringMatching(/in part.* nas/) });
  await coterie(["restart"], options);
  const sync = await attempt("new", "sync");
  console.log(sync.out, sync.err, await output("new", "status"));
  expect.soft(sync).toMatchObject({ code: 4, out: expect.stringContaining(again) });
  expect.soft(await output("new", "sync --folder notes")).toMatch(/not covered: .*nas/);
  expect.soft(await output("new", "--json status")).toContain("KEEPER_NOT_RECOVERED");

  write(notesOf("new"), { "plan.bin": "edited old plan" });
  await run("new", "sync --folder notes");
  await start("nas");
  await untilPrints("new", "keeper ls", /nas.*(sealed to|recover)/);
  const back = await output("new", "sync --all --timeout 8s");
  console.log(back, await output("new", "status"));
  expect.soft(back).toContain(again);
  const second = await coterie(again.split(" "), options);
  console.log(second.out, second.err);
  expect.soft(second).toMatchObject({ code: 0 });
  const all = await attempt("new", "sync --all --timeout 20s");
  console.log(all.out, all.err, await output("new", "status"), await output("new", "folder conflicts"),await output("new", "keeper ls"), treeOf(notesOf("new")));
  expect(all.code).toBe(0);
  expect(readFileSync(join(notesOf("new"), "latest"), "utf8")).toBe("latest work");
}, 240_000);
