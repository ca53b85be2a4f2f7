/** Denials, removals and `keeper rm`, among laptops that are never up together. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { describe, expect, test } from "vitest";
import { soon } from "../../../support/named-daemons.ts";
import { filesUnder } from "./group.ts";
import { type KeptNotes, keptNotes } from "./kept-notes.ts";

/** Leaves only vps running, with changes by bob that ann has not read. */
async function withUnreadChanges(): Promise<KeptNotes> {
  const group = await keptNotes(["bob"]);
  const { joinBoth, run, seal, stop, untilPrints, write } = group;
  await run("ann", "members tag bob team=notes");
  await run("ann", "namespace allow notes tag:team=notes --write");
  await run("ann", "namespace deny notes all");
  await seal("ann");
  await untilPrints("bob", "namespace show notes", "all: none");
  await joinBoth("bob");
  await untilPrints("ann", "namespace show @pay", /copies +ann, bob\n/);
  await stop("ann");
  write("bob", "last");
  await run("bob", "kv put -n @pay last 2");
  await seal("bob");
  await stop("bob");
  return group;
}

describe("the keeper is read before a writer loses access", () => {
  test("in the middle of a long upload", async () => {
    const { copiesOn, joinBoth, output, run, start, stop, untilPrints, write } = await keptNotes([
      "bob",
    ]);
    await joinBoth("bob");
    await stop("bob");
    await run("ann", "config set files.uploadRate 4MiB");
    await run("ann", "config reload");
    write("ann", "large", randomBytes(160 * 2 ** 20));
    const notesOn = async (name: string) =>
      (await copiesOn(name)).find((each) => each.name === "notes")!;
    await expect.poll(async () => (await notesOn("vps")).bytes, soon).toBeGreaterThan(2 ** 20);
    await start("bob");
    write("bob", "last");
    await expect.poll(() => notesOn("bob"), soon).toMatchObject({ latest: { writer: "bob" } });
    await stop("bob");

    expect(await output("ann", "namespace deny notes bob")).not.toContain("was not read first");
    expect(await notesOn("ann")).toMatchObject({ isSettled: false });
    await run("ann", "config unset files.uploadRate");
    await run("ann", "config reload");
    await untilPrints("ann", "keeper verify notes", /intact|may no longer write/);
    expect(await output("ann", "keeper verify notes")).toContain("intact");
  });

  test.for([
    "namespace deny notes bob",
    "namespace allow notes bob --read",
    "members remove bob",
    "members tag bob team=other",
  ])("%s, just after this node has started", async (line) => {
    const { filesOf, output, seal, start } = await withUnreadChanges();
    await start("ann");
    expect(await output("ann", line)).not.toContain("was not read first");
    await seal("ann");
    expect(filesOf("ann")).toEqual({ first: "first", last: "last" });
  });
});

test("a former writer's unread changes stop the rounds until they are taken or discarded", async () => {
  const { filesOf, output, run, seal, start, stop, untilPrints } = await withUnreadChanges();
  await stop("vps");
  await start("ann");
  expect(await output("ann", "members remove bob")).toMatch(
    /folder notes: the sealed copy on vps was not read first .* by bob, .*keeper recover notes/,
  );
  await start("vps");
  for (const what of ["--folder notes", "-n @pay"])
    await untilPrints("ann", `sync ${what} --timeout 5s`, "may no longer write");
  expect(filesOf("ann")).toEqual({ first: "first" });

  expect(await output("ann", "keeper recover notes")).toContain("Took changes by bob");
  expect(await output("ann", "keeper rm @pay vps --yes")).toContain("keeper recover");
  await run("ann", "keeper add @pay vps");
  await seal("ann");
  expect(filesOf("ann")).toEqual({ first: "first", last: "last" });
  expect(await run("ann", "kv ls -n @pay")).not.toContain("last");
  expect(await run("ann", "keeper verify @pay")).toContain("intact");
});

test("a manager without a copy is told that it could not read the keeper", async () => {
  const { joinBoth, output, untilPrints } = await keptNotes(["bob", "cat"]);
  await joinBoth("bob");
  await untilPrints("cat", "namespace show @pay", /copies +(ann, bob|bob, ann)\n/);
  expect(await output("cat", "namespace deny @pay bob")).toContain("not a remaining writer");
  expect(await output("cat", "namespace deny @pay ann")).toMatch(
    /only the sealed copy on vps remains, and cat can open it: coterie keeper recover @pay/,
  );
});

test.for(["keeper rm notes vps --yes", "members remove vps"])(
  "%s first downloads what only the keeper has passed on",
  async (line) => {
    const { filesOf, output, start } = await withUnreadChanges();
    await start("ann");
    expect(await output("ann", line)).not.toContain("sealed copy on vps");
    expect(filesOf("ann")).toEqual({ first: "first", last: "last" });
  },
);

test("keeper rm names what is wrong with its arguments, and ends the setting of a removed member", async () => {
  const { output, run, sealedFiles } = await keptNotes(["bob"]);
  const before = sealedFiles();
  expect(await output("ann", "keeper rm note vps --yes")).toContain(
    "no folder or private namespace note",
  );
  expect(await output("ann", "keeper rm notes vsp --yes")).toContain('no member is named "vsp"');
  expect(await output("ann", "keeper rm notes bob --yes")).toContain(
    "bob is not a keeper of notes",
  );
  expect(await output("ann", "keeper rm notes vps")).toContain("add --yes");
  expect(sealedFiles()).toEqual(before);
  await run("ann", "members remove vps");
  expect(await output("ann", "keeper rm notes vps --yes")).toContain("no longer a member");
  await run("ann", "members readmit vps");
  expect(await run("ann", "keeper ls")).toMatch(/^@pay\t[^\n]*\n$/);
});

test("a sync that is waiting counts a keeper that is added meanwhile", async () => {
  const { daemons, run, stop, untilPrints } = await keptNotes(["bob"]);
  await run("ann", "namespace create @more --write bob");
  await untilPrints("bob", "namespace join @more", "ready, digest");
  await untilPrints("ann", "namespace show @more", "ann, bob\n  quota");
  await stop("bob");
  await run("ann", "kv put -n @more key value");
  const json = { namespace: "@more", timeoutMs: 20_000 };
  let outcome: string | undefined;
  let isAdded = false;
  for await (const progress of daemons.get("ann")!.client.stream("POST /v1/sync", { json })) {
    ({ outcome } = progress);
    if (isAdded || progress.data[0]?.phase !== "waiting") continue;
    await run("ann", "keeper add @more vps");
    isAdded = true;
  }
  expect({ isAdded, outcome }).toEqual({ isAdded: true, outcome: "synced" });
});

test("a keeper gets no access and no rank, and adding one changes no creation", async () => {
  const { admit, notesOf, output, run, untilPrints } = await keptNotes();
  await admit("nas");
  await run("ann", "keeper add notes nas");
  for (const line of [
    "namespace allow notes nas --read",
    "namespace allow notes nas --write",
    "members promote nas",
  ])
    expect(await output("ann", line)).toMatch(/nas is a keeper of notes.*keeper rm notes nas/);
  await untilPrints("nas", "keeper ls", "notes\tnas");
  for (const line of [
    `folder join notes ${notesOf("nas")}`,
    "namespace join notes",
    "kv ls -n @notes",
    "keeper recover notes",
  ])
    expect(await output("nas", line)).toContain("this node is a keeper of notes");
  expect(await run("ann", "namespace show notes")).toMatch(/keepers +(nas, vps|vps, nas)\n/);

  await run("ann", "folder add --name notes", notesOf("ann"));
  await run("ann", "namespace create @pay --write all");
  expect(await output("ann", "namespace create @pay")).toContain("already");
  await run("ann", "keeper rm notes nas --yes");
  await run("ann", "folder add --name notes", notesOf("ann"));
  await run("ann", "members promote nas");
});

describe("the setting of a manager that is removed", () => {
  /** Bob adds vps as the keeper of ann's namespace `@more`. */
  async function addedByBob(isAnnAway: boolean): Promise<KeptNotes> {
    const group = await keptNotes(["bob"]);
    const { run, stop, untilPrints } = group;
    await run("ann", "namespace create @more --write all");
    await run("ann", "kv put -n @more key value");
    await untilPrints("bob", "namespace join @more", "ready, digest");
    if (isAnnAway) await stop("ann");
    await run("bob", "keeper add @more vps");
    await group.seal("bob", "-n @more");
    return group;
  }

  test.for(["", " --void"])("stays in force after members remove%s", async (flag) => {
    const { run, seal, untilPrints } = await addedByBob(false);
    await untilPrints("ann", "keeper ls", "@more");
    await run("ann", `members remove bob${flag}`);
    await run("ann", "kv put -n @more key later");
    await seal("ann", "-n @more");
    expect(await run("ann", "keeper verify @more")).toContain("intact");
  });

  test("deletes nothing if it lapses, and keeper add resumes it", async () => {
    const { output, run, sealedFiles, start, stop, untilPrints } = await addedByBob(true);
    await stop("bob");
    await stop("vps");
    const before = sealedFiles();
    await start("ann");
    await run("ann", "members remove bob");
    await start("vps");
    await untilPrints(
      "ann",
      "keeper verify @more",
      /vps may still have a sealed copy.*keeper add @more vps/,
    );
    await expect.poll(() => output("vps", "keeper ls"), soon).not.toContain("@more");
    await run("ann", "keeper add @more vps");
    expect(sealedFiles().filter((path) => before.includes(path))).not.toEqual([]);
    // Only the copy from before the lapse has a commit by bob.
    expect(await output("ann", "keeper recover @more")).toContain("Took changes by bob");
  });

  test("discards no copy after --void", async () => {
    const { output, run, sealedFiles, start, stop, untilPrints } = await keptNotes(["bob"]);
    await untilPrints("bob", "keeper ls", "@pay");
    await stop("vps");
    // The change of access makes ann rewrite the copies, so only a file of our own shows that their directories stay.
    const markers = [...new Set(sealedFiles().map((path) => join(dirname(path), "marker")))];
    for (const path of markers) writeFileSync(path, "");
    await run("bob", "keeper rm @pay vps --yes");
    await expect.poll(() => output("ann", "keeper ls"), soon).not.toContain("@pay");
    await run("ann", "members remove bob --void");
    expect(await run("ann", "keeper ls")).toContain("@pay");
    await start("vps");
    await untilPrints("ann", "keeper verify @pay", "intact");
    expect(sealedFiles().filter((path) => markers.includes(path))).toHaveLength(2);
  });
});

describe("giving up a readable copy", () => {
  test("leave warns of a sealed copy that no other member can open, and of a keeper's copies", async () => {
    const { folder, output, run, seal, sealedFiles, stop } = await keptNotes(["bob"]);
    await run("ann", "namespace deny @pay bob");
    await seal("ann");
    await stop("ann");
    const ann = await output("ann", "leave --yes");
    expect(ann).toMatch(
      /@pay: afterwards only the sealed copy on vps remains, and only the root key/,
    );
    expect(ann).not.toContain("folder notes: afterwards");
    await stop("vps");
    const { length } = sealedFiles();
    expect(await output("vps", "leave --yes")).toContain("folder notes: the sealed copy on vps");
    expect(sealedFiles()).toEqual([]);
    const left = filesUnder(join(folder, "vps", "left"));
    expect(left.filter((path) => path.includes(`${sep}sealed${sep}`))).toHaveLength(length);
  });
});
