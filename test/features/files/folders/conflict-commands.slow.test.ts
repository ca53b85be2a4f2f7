/** What real daemons say about conflicts that a member has resolved without having touched the files. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { joinFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { hashOf } from "../../../../src/features/files/folders/model/content.ts";
import { conflictCopyOf } from "../../../../src/features/files/folders/model/paths.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

test.for(["this release", lastRelease])(
  "commands name the two authors, and not the member on %s that resolved their conflict",
  async (release) => {
    const builds = release === lastRelease ? { nas: buildRelease(release) } : {};
    const group = await namedDaemons(["pi", "laptop", "nas"], builds);
    const { daemons, folder, output, run, start, stop } = group;
    const at = (name: string, path = "") => join(folder, `${name}-files`, path);
    const untilHas = (name: string, tree: Record<string, string>) =>
      expect.poll(() => treeOf(at(name)), soon).toEqual(tree);
    const first = { "config.json": "first", "plan.md": "1\n2\n3\n" };
    write(at("pi"), first);
    await run("pi", "folder add --name notes", at("pi"));
    for (const name of ["laptop", "nas"]) {
      await joinFolder(daemons.get(name)!, "notes", at(name));
      await untilHas(name, first);
    }
    await stop("pi");
    const laptops = { "config.json": "laptop's", "plan.md": "one\n2\n3\n" };
    write(at("laptop"), laptops);
    await untilHas("nas", laptops);
    await stop("laptop");
    write(at("pi"), { "config.json": "pi's", "plan.md": "1\n2\nthree\n" });
    await start("pi");
    const copy = conflictCopyOf("config.json", hashOf("laptop's"), 0);
    await untilHas("pi", {
      "config.json": "pi's",
      [copy]: "laptop's",
      "plan.md": "one\n2\nthree\n",
    });

    const sides = { authors: ["laptop", "pi"], losers: ["laptop"], winners: ["pi"] };
    expect(JSON.parse(await run("pi", "--json folder conflicts")).conflicts).toMatchObject([
      { path: copy, kind: "copy", ...sides },
      { path: "plan.md", kind: "merge", ...sides },
    ]);
    const lost = /laptop's\s+version\s+lost\s+to\s+pi's/;
    const expected = [
      ["folder conflicts", undefined, /laptop.*pi[^]*laptop.*pi/],
      ["folder status", undefined, lost],
      ["folder explain", copy, lost],
      ["folder explain", "config.json", lost],
      ["folder explain", "plan.md", /edits\s+by\s+laptop\s+and\s+pi/],
      ["folder history", copy, /laptop/],
      ["folder history", "plan.md", /laptop/],
    ] as const;
    for (const [line, path, wanted] of expected) {
      const printed = await output("pi", line, ...(path ? [at("pi", path)] : []));
      expect(printed).toMatch(wanted);
      if (path !== undefined) expect(printed).not.toMatch(/\bnas\b/);
    }
    expect(await output("pi", "status")).toMatch(lost);
  },
);
