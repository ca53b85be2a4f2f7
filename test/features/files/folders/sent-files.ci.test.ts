/** Files that leave a machine before a rule ignores them: which do, who names them, and what a withdrawal takes. */
import { describe, expect, test } from "vitest";
import { bySuite, scaled } from "../../../../harness/suite.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { World } from "../../../../sim/folders/world.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { liveFiles, liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group, groupIn, problemsOf } from "./sim-of-test.ts";
import { during, git, leaked, named, restart, rowsOf, tracesOf, withdraw } from "./withdrawing.ts";

describe("a new directory", () => {
  test.each([250, 2_500])("sends no .env if its parts arrive %i ms apart", async (pauseMs) => {
    const { world, ann, bob, settle } = await group({ a: "a" }, git, git);
    save(ann, "shop/.env", "secret");
    for (let ms = pauseMs; ms < 5_000; ms += pauseMs) {
      await world.run(pauseMs);
      save(ann, `shop/node_modules/m${ms}/index.js`, `secret ${ms}`);
    }
    await world.run(pauseMs);
    save(ann, "shop/.gitignore", ".env\nnode_modules/\n");
    await settle();
    expect(Object.keys(treeOf(bob))).toEqual(["a", "shop", "shop/.gitignore"]);
    expect([tracesOf(bob, "secret"), named(ann, "sent")]).toEqual([[], []]);
  });

  test("waits while one file in it grows, but not for ever", async () => {
    const { world, ann, bob } = await group({ a: "a" });
    save(ann, "d/first", "first");
    let ms = 0;
    for (; treeOf(bob)["d/first"] === undefined && ms < 120_000; ms += 100) {
      save(ann, "d/log", `${ms}`);
      await world.run(100);
    }
    expect(ms - folderLimits.quietMsMax).toSatisfy((late: number) => late > 0 && late < 2_000);
  });

  test("that never gets quiet does not fail a sync", async () => {
    const { world, ann, bob } = await group({ a: "a" }, { audits: true }, { audits: true });
    save(ann, "d/first", "first");
    await world.run(1_000);
    expect([...ann.running!.engine.unread()]).toEqual([["d/first", 5]]);
    let result: Awaited<ReturnType<Machine["sync"]>> | undefined;
    void ann.sync().then((last) => (result = last));
    for (let ms = 0; ms < 10_000; ms += 250) {
      save(ann, `d/${ms}`, `${ms}`);
      await world.run(250);
    }
    expect([result?.outcome, treeOf(bob)["d/first"]]).toEqual(["synced", "first"]);
  });

  test.each([
    ["a save", "d/new", (ann: Machine) => save(ann, "d/new", "a")],
    ["a renamed directory", "e/a", (ann: Machine) => move(ann, "d", "e")],
    ["a file that is moved into one", "e/f/a", (ann: Machine) => move(ann, "d/a", "e/f/a")],
  ])("does not delay %s", async (_what, path, change) => {
    const { world, ann, bob } = await group({ "d/a": "a" });
    change(ann);
    await world.run(1_500);
    expect(treeOf(bob)[path]).toBe("a");
  });

  test("does not delay a first scan", async () => {
    const world = new World(1);
    const ann = world.add("ann");
    save(ann, "d/a", "a");
    world.start(ann);
    await world.run(1_000);
    expect(liveVersions(ann.running!.state, "d/a")).toHaveLength(1);
  });

  test("with copies of files that are then deleted is no mass deletion", async () => {
    const numbers = Array.from({ length: 30 }, (_, at) => `${at}`);
    const files = (top: string): Tree => Object.fromEntries(numbers.map((n) => [`${top}/${n}`, n]));
    const { world, ann, bob, settle } = await group(files("old"));
    for (const [path, data] of Object.entries(files("new"))) save(ann, path, data);
    await world.run(400);
    remove(ann, "old");
    await settle();
    expect(treeOf(bob)).toEqual({ new: "/", ...files("new") });
  });
});

describe("a file that is ignored after it was sent", () => {
  test("is named on each member until it is dismissed or included again", async () => {
    const { world, ann, bob, settle } = await leaked();
    await restart(world, ann);
    expect([named(ann, "sent"), named(ann, "received")]).toEqual([["d/key.md"], []]);
    expect([named(bob, "sent"), named(bob, "received")]).toEqual([[], ["d/key.md"]]);
    rowsOf(ann).dismiss("sent");
    save(ann, ".gitignore", "key.md\nother\n");
    await restart(world, ann);
    expect([named(ann, "sent"), await withdraw(world, ann)]).toEqual([[], 0]);
    save(ann, ".gitignore", "");
    await settle();
    expect(named(bob, "received")).toEqual([]);
    save(ann, ".gitignore", "key.md\n");
    await settle();
    expect(named(ann, "sent")).toEqual(["d/key.md"]);
  });

  test("is named after an upgrade from a release that kept no record of it", async () => {
    const { world, ann } = await leaked();
    await during(world, ann.running!.engine.stop());
    rowsOf(ann).set("d/key.md", undefined);
    rowsOf(ann).revision = undefined;
    await during(world, ann.running!.index.store.flushed());
    await restart(world, ann);
    expect(named(ann, "sent")).toEqual(["d/key.md"]);
  });

  test("is named if new rules apply at a start", async () => {
    const { world, ann } = await group({ ".gitignore": ".env", ".env": "x" });
    ann.followsGit = true;
    await restart(world, ann);
    expect(named(ann, "sent")).toEqual([".env"]);
  });

  test("is not named if it is litter, or outside --only", async () => {
    const files = { ".coterieignore": "!.DS_Store", "d/.DS_Store": "x", "e/x": "x" };
    const { ann, bob, settle } = await group(files, {}, { only: ["d"] });
    expect(treeOf(bob)["d/.DS_Store"]).toBe("x");
    save(ann, ".coterieignore", "# nothing");
    await settle();
    expect([named(ann, "sent"), named(bob, "received")]).toEqual([[], []]);
  });

  test("is withdrawn wherever the power fails", async () => {
    for (let fatal = 1, isCut = true; isCut; fatal += bySuite(7, 1)) {
      const { world, ann, bob, settle } = await leaked();
      let calls = 0;
      bob.beforeCall = () => void (++calls === fatal && bob.crash("power"));
      await withdraw(world, ann);
      isCut = bob.running === undefined;
      world.start(bob);
      await settle();
      expect([tracesOf(bob, "secret"), problemsOf(bob)], `call ${fatal}`).toEqual([[], {}]);
    }
  });
});

test("a file that meets an ignored directory of its name is reported until that has gone", async () => {
  const { ann, bob, settle } = await group({ ".gitignore": "build/" }, git, git);
  save(bob, "build/out", "out");
  save(ann, "build", "script");
  await settle();
  expect(problemsOf(bob)).toEqual({ build: expect.stringContaining("an ignored directory") });
  remove(bob, "build");
  await settle();
  expect([treeOf(bob)["build"], problemsOf(bob)]).toEqual(["script", {}]);
});

/** Each rule with its ignore file, the files that it names, and the highest ignored path. */
const rules = [
  [".gitignore", ".env", { ".env": ".env", "shop/.env": "shop/.env" }],
  [".coterieignore", "*.key.md", { "shop/src/a.key.md": "shop/src/a.key.md" }],
  ["shop/.gitignore", "lib/", { "shop/lib/a/x.md": "shop/lib", "shop/lib/b/y": "shop/lib" }],
  ["shop/.gitignore", "/notes.md", { "shop/notes.md": "shop/notes.md" }],
  ["shop/src/.gitignore", "*.o", { "shop/src/a.o": "shop/src/a.o" }],
] as const;
const topOf: Record<string, string> = Object.assign({}, ...rules.map(([, , tops]) => tops));
const plain = ["readme.md", "shop/main", "shop/src/notes.md"];

test.each(Array.from({ length: scaled(100) }, (_, at) => at + 1))(
  "whatever leaves before its rule is named, and can be withdrawn (seed %i)",
  async (seed) => {
    const prng = new Prng(seed).fork("user");
    const ofCarl = { followsGit: prng.chance(0.7), mayWrite: prng.chance(0.5) };
    const { world, ann, bob, carl, settle } = await groupIn(new World(seed), {}, git, git, ofCarl);
    const secrets = Object.keys(topOf);
    const steps: (() => void | Promise<void>)[] = [
      ...plain.map((path) => () => save(ann, path, "plain")),
      ...[1, 2].flatMap((n) => secrets.map((path) => () => save(ann, path, `secret ${n} ${path}`))),
      ...rules.map(([file, line]) => () => {
        save(ann, file, `${treeOf(ann)[file] ?? ""}${line}\n`);
      }),
      () => (prng.chance(0.3) ? restart(world, prng.some([ann, bob, carl], 1)[0]!) : undefined),
    ];
    const [paceMs] = prng.some([10, 300, 2_000, 8_000], 1);
    for (const step of prng.some(steps, steps.length)) {
      await step();
      await world.run(prng.between(0, paceMs!));
    }
    await settle();

    const left = secrets.filter((path) => liveFiles(liveVersions(bob.running!.state, path))[0]);
    const traced = secrets.filter((path) =>
      [bob, carl].some((each) => [1, 2].some((n) => tracesOf(each, `secret ${n} ${path}`)[0])),
    );
    const topsOf = (paths: string[]) => new Set(paths.map((path) => topOf[path]));
    expect(left).toEqual(expect.arrayContaining(traced));
    expect(new Set(named(ann, "sent"))).toEqual(topsOf(left));
    expect(rowsOf(ann).group("sent").files).toBe(left.length);
    expect(new Set(named(bob, "received"))).toEqual(topsOf(secrets.filter((x) => treeOf(bob)[x])));
    expect([named(ann, "received"), named(bob, "sent")]).toEqual([[], []]);

    const before = treeOf(ann);
    if (prng.chance(0.5)) await during(world, bob.stop());
    expect(await withdraw(world, ann)).toBe(left.length);
    world.start(bob);
    await settle();
    expect(treeOf(ann)).toEqual(before);
    for (const each of [ann, bob, carl])
      expect([named(each, "sent"), named(each, "received"), problemsOf(each)]).toEqual([
        [],
        [],
        {},
      ]);
    for (const each of [bob, carl]) {
      expect(tracesOf(each, "secret")).toEqual([]);
      expect(plain.map((path) => treeOf(each)[path])).toEqual(["plain", "plain", "plain"]);
      if (left.some((path) => path.startsWith("shop/lib/")))
        expect(treeOf(each)).not.toHaveProperty(["shop/lib"]);
    }
  },
);
