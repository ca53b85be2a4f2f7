/** The only laptop is lost, or was never the only release at work. */
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { onlyLaptop } from "./lost-laptop.ts";

const long = { timeout: 600_000 };

function flipBit(path: string): void {
  const bytes = readFileSync(path);
  bytes[20]! ^= 1;
  writeFileSync(path, bytes);
}

const namedIn = (out: string): string[] =>
  Array.from(out.matchAll(/^not on the keeper: (.*)$/gm), (match) => match[1]!);

test(
  "whichever file of a copy is damaged, each file returns or is named, and no pack is deleted",
  long,
  async () => {
    const many = Array.from({ length: 150 }, (_, at) => [`many/${at}`, `text ${at}`] as const);
    const group = await onlyLaptop(Object.fromEntries(many));
    const { folder, notesOf, recoverOn, run, seal, sealedFiles, start, stop } = group;
    write(notesOf("ann"), { last: "one more" });
    await seal();
    const tree = treeOf(notesOf("ann"));
    await Promise.all([stop("ann"), stop("vps")]);
    const [vps, snapshot] = [join(folder, "vps"), join(folder, "snapshot")];
    cpSync(vps, snapshot, { recursive: true });
    const all = sealedFiles();
    const packs = all.filter(
      (path) => /^[0-9a-f]{64}$/.test(basename(path)) && !all.includes(`${path}.spare`),
    );
    expect(
      all.filter((path) => /[0-9a-f]{64}\.spare$/.test(path)),
      "a segment",
    ).not.toEqual([]);
    for (const [at, damaged] of all.entries()) {
      const name = `new${at}`;
      rmSync(vps, { recursive: true });
      cpSync(snapshot, vps, { recursive: true });
      flipBit(damaged);
      await start("vps");
      const { code, out } = await recoverOn(name);
      const named = namedIn(out);
      expect([damaged, code, named.length]).toEqual([
        damaged,
        ...(packs.includes(damaged) ? [5, 1] : [0, 0]),
      ]);
      await run(name, "folder join notes", notesOf(name));
      const returning = Object.entries(tree).filter(([path]) => !named.includes(path));
      await expect.poll(() => treeOf(notesOf(name)), soon).toEqual(Object.fromEntries(returning));
      expect(packs.filter((path) => path !== damaged && !existsSync(path))).toEqual([]);
      await Promise.all([run(name, "down"), stop("vps")]);
    }
  },
);

test(
  "one lost file has a cure that keeps the others, and keeper rm names what only the keeper has",
  long,
  async () => {
    const group = await onlyLaptop({ "work/plan": "plan", "photos/1": randomBytes(9_000) });
    const { attempt, notesOf, output, recoverOn, run, seal, sealedFiles, stop } = group;
    const before = sealedFiles();
    write(notesOf("ann"), { "photos/2": randomBytes(9_000) });
    await seal();
    await stop("ann");
    flipBit(sealedFiles().find((path) => !before.includes(path) && !path.includes("commit-"))!);

    const { code, out, err } = await recoverOn("new");
    expect([code, namedIn(out)]).toEqual([5, ["photos/2"]]);
    expect(out + err).toContain("folder keep");
    expect(out + err).not.toContain("keeper rm");
    await run("new", "folder join notes --only work", notesOf("new"));
    await expect.poll(() => treeOf(notesOf("new")), soon).toHaveProperty(["work/plan"]);
    expect(await output("new", "keeper rm notes vps")).toMatch(/has 1 file that .*photos\/1/);

    expect(await output("new", "folder keep", join(notesOf("new"), "photos"))).toContain(
      "does not synchronize",
    );
    await run("new", "folder keep", join(notesOf("new"), "photos/2"));
    await seal("new");
    expect(await attempt("new", "keeper verify notes")).toMatchObject({ code: 0 });
    expect(await output("new", "keeper rm notes vps")).toMatch(/has 1 file that .*photos\/1/);
  },
);

for (const name of ["ann", "vps"])
  test(`a copy keeps its files and history while ${name} runs the last release`, long, async () => {
    const builds: Record<string, string> = {};
    const { checkpoint, daemons, notesOf, recoverOn, run, seal, start, stop } = await onlyLaptop(
      { a: "first", b: "stays" },
      builds,
    );
    write(notesOf("ann"), { a: "second" });
    await seal();
    await checkpoint("one");

    await stop(name);
    builds[name] = buildRelease(lastRelease);
    await start(name);
    write(notesOf("ann"), { c: "with the last release" });
    await seal();
    const verified = await daemons
      .get("ann")!
      .client.request("POST /v1/keepers/{name}/verify", { name: "notes" });
    expect(verified.keepers).toMatchObject([{ verdict: "intact" }]);
    await checkpoint("two");
    const tree = treeOf(notesOf("ann"));
    await seal();
    await stop("ann");
    await stop("vps");
    delete builds[name];
    await start("vps");

    expect(await recoverOn("new")).toMatchObject({ code: 0 });
    await run("new", "folder join notes", notesOf("new"));
    await expect.poll(() => treeOf(notesOf("new")), soon).toEqual(tree);
    const history = await run("new", "folder history", notesOf("new"));
    expect(history).toContain("keeper");
  });
