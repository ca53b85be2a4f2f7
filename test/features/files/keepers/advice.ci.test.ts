/** What commands tell the users of a keeper. Each hint is followed to its end. */
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { keptNotes } from "./kept-notes.ts";

test("no keeper asks for the root key, or advises entering it", async () => {
  const { admit, folder, output, run, seal, start, stop } = await keptNotes();
  await admit("nas");
  await stop("nas");
  await run("nas", "config set keeper.quota 1GiB");
  await start("nas");
  await run("ann", "keeper add notes nas");
  await seal("ann");
  await run("ann", "sync --folder notes --with nas");
  const { ticket } = JSON.parse(await run("vps", "--json invite --recovery")) as { ticket: string };
  const expectRefusal = async (name: string, line: string): Promise<void> => {
    const typed = () => Promise.reject(new Error("the root key was read"));
    const { code, err } = await runOnTerminal(line.split(" "), join(folder, name), typed);
    expect(err, `${name}: ${line}`).toContain("never enter the root key");
    expect(err).not.toContain("Root key:");
    expect(code).not.toBe(0);
  };
  for (const name of ["vps", "nas"]) {
    await expectRefusal(name, "network recover");
    await expectRefusal(name, "keeper recover notes --root-key");
    await expectRefusal(name, "members remove ann --root-key");
    await expectRefusal(name, "members readmit ann --root-key");
    expect(await output(name, "members remove ann --yes")).toContain("invite --recovery");
    for (const line of [
      "members remove ann --yes",
      "keeper recover notes",
      "keeper ls",
      "doctor --all",
    ])
      expect(await output(name, line), line).not.toMatch(/--root-key|network recover/);
    await stop(name);
    await expectRefusal(name, `up --detach --join ${ticket} --root-key`);
  }
  const rootKey = await run("ann", "network root-key --keep");
  const { err } = await runPiped(["network", "recover"], join(folder, "ann"), rootKey);
  expect(err).toContain("already an owner");
});

test("one laptop and a keeper: status is content, a write has no copy, and a held deletion ends sync", async () => {
  const { admit, folder, joinBoth, notesOf, output, run, seal, stop, write } = await keptNotes();
  expect(await run("ann", "status")).not.toMatch(/invite|another machine/);
  expect((await runOnTerminal(["status"], join(folder, "ann"))).out).not.toContain("invite");
  expect(await output("ann", "kv put a 1 --copies 1")).toMatch(
    /0 of 1 other member confirmed.*an untrusted member does not count/s,
  );

  await admit("bob");
  await run("ann", "kv put a 2 --copies 1");
  await seal("ann");
  await joinBoth("bob");
  await stop("bob");
  expect(await output("ann", "kv put a 3 --copies 1 --timeout 1s")).toMatch(
    /bob is offline.*sync -n default --with bob/s,
  );

  await run("ann", "kv del a");

  const names = Array.from({ length: 200 }, (_, index) => `file-${index}`);
  for (const name of names) write("ann", name);
  await seal("ann");
  for (const name of names) rmSync(join(notesOf("ann"), name));
  expect(await output("ann", "sync")).toMatch(/confirm notes --deletions.*waiting will not help/s);
  await run("ann", "folder confirm notes --deletions --yes");
  await run("ann", "sync");
});

test.for(["the same", "another"])(
  "a backup on a new disk gets its files from the keeper, into %s directory",
  async (which) => {
    const { filesOf, folder, notesOf, output, run, seal, start, stop, untilPrints, write } =
      await keptNotes();
    const backup = join(folder, "ann.backup");
    await run("ann", "backup", backup);
    write("ann", "later");
    await seal("ann");
    await stop("ann");
    for (const path of [join(folder, "ann"), notesOf("ann")]) rmSync(path, { recursive: true });
    await run("ann", "restore", backup);
    await start("ann");

    const advice = /create .*ann-notes.* and run: .*confirm notes --rejoin; .*folder leave notes/;
    await untilPrints("ann", "folder status notes", advice);
    expect(await output("ann", "sync")).toContain("folder confirm notes --rejoin");
    expect(await output("ann", "folder confirm notes --rejoin")).toMatch(advice);
    expect(await output("ann", "folder join notes", notesOf("ann"))).toMatch(advice);
    const place = which === "another" ? "elsewhere" : "ann";
    if (which === "another") {
      await run("ann", "folder leave notes");
      await run("ann", "folder join notes", notesOf(place));
    } else {
      mkdirSync(notesOf(place));
      await run("ann", "folder confirm notes --rejoin");
    }
    await run("ann", "sync");
    expect(filesOf(place)).toEqual({ first: "first", later: "later" });
  },
);

test("a demoted writer is told how its unsent edits can still be sent", async () => {
  const { joinBoth, notesOf, output, run, seal, start, stop, untilPrints, write, admit } =
    await keptNotes();
  await admit("bob");
  await seal("ann");
  await joinBoth("bob");
  for (const name of ["ann", "vps"]) await stop(name);
  write("bob", "mine");
  await untilPrints("bob", "folder status notes", "2 files");
  await stop("bob");
  for (const name of ["vps", "ann"]) await start(name);
  const asAnn = async (access: string): Promise<void> => {
    await run("ann", `namespace allow @notes bob --${access}`);
    await run("ann", "sync --with vps");
  };
  await asAnn("read");
  await stop("ann");
  await start("bob");
  await untilPrints("bob", "namespace show @notes", "bob: read");
  expect(await output("bob", "sync --folder notes --timeout 3s")).toContain(
    "coterie namespace allow @notes MEMBER --write",
  );

  await stop("bob");
  await start("ann");
  await asAnn("write");
  await start("bob");
  await untilPrints("bob", "namespace show @notes", "bob: write");
  await seal("bob", "--folder notes");
  await seal("ann", "--folder notes");
  expect(readFileSync(join(notesOf("ann"), "mine"), "utf8")).toBe("mine");
});
