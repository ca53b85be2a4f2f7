/** Files that leave a machine before a rule ignores them: which do, who names them, and what a withdrawal takes. */
import { describe, expect, test } from "vitest";
import { bySuite, scaled } from "../../../../harness/suite.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { World } from "../../../../sim/folders/world.ts";
import { compactDeletions } from "../../../../src/features/files/folders/compact.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { sentRowsOf } from "../../../../src/features/files/folders/store/sent-rows.ts";
import { liveFiles, liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { countWithdrawals } from "../../../../src/features/files/folders/withdrawal-check.ts";
import { group, groupIn, problemsOf, settleMs } from "./sim-of-test.ts";

const git = { followsGit: true };
const rowsOf = (machine: Machine) => sentRowsOf(machine.running!.index.store);
const named = (machine: Machine, role: "sent" | "received") => rowsOf(machine).group(role).tops;

/** Where the text is: in any file of the disk, history included, or in the index. */
function tracesOf(machine: Machine, text: string): string[] {
  const files = [...machine.files.walk()].filter(([, { data }]) => data.includes(text));
  const rows = [
    ...machine.running!.index.store.range({ from: Uint8Array.of(0), to: Uint8Array.of(255) }),
  ].filter(({ value }) => Buffer.from(value).includes(text));
  return [...files.map(([path]) => path), ...rows.map(() => "the index")];
}

async function during<T>(world: World, work: Promise<T>): Promise<T> {
  return (await Promise.all([work, world.run(settleMs)]))[0];
}

async function withdraw(world: World, machine: Machine, path = ""): Promise<number> {
  const { engine } = machine.running!;
  const { files, paths } = await during(world, engine.planWithdrawal(path));
  await during(world, engine.withdraw(paths));
  return files;
}

async function restart(world: World, machine: Machine): Promise<void> {
  await during(world, machine.stop());
  world.start(machine);
  await world.run(settleMs);
}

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
  async function leaked(before?: (all: Awaited<ReturnType<typeof group>>) => unknown) {
    const all = await group({ "d/key.md": "secret 1", "d/a": "a" }, git, git, git);
    save(all.ann, "d/key.md", "secret 2");
    await all.settle();
    await before?.(all);
    await all.settle();
    save(all.ann, ".gitignore", "key.md\n");
    await all.settle();
    return all;
  }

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

  test("leaves an absent member, after a compaction too, and reaches no later one", async () => {
    const { world, ann, bob, carl, settle } = await leaked();
    expect(tracesOf(carl, "secret 1")).toHaveLength(2);
    await during(world, carl.stop());
    expect(await withdraw(world, ann, "d/key.md")).toBe(1);
    await during(
      world,
      compactDeletions(ann.running!, async () => undefined),
    );
    const dora = world.add("dora");
    for (const machine of [carl, dora]) world.start(machine);
    await settle();
    expect([bob, carl, dora].flatMap((each) => tracesOf(each, "secret"))).toEqual([]);
    expect([named(ann, "sent"), named(carl, "received")]).toEqual([[], []]);
  });

  test.each(["stays", "joins again"])("is never deleted on a sender that %s", async (how) => {
    const { world, ann, bob, settle } = await leaked();
    await withdraw(world, ann);
    if (how === "joins again") await during(world, world.leave(ann));
    save(ann, ".gitignore", "");
    world.start(ann);
    await settle();
    await during(world, ann.running!.engine.confirm({ unignored: true }));
    expect([ann, bob].map((each) => treeOf(each)["d/key.md"])).toEqual(["secret 2", "secret 2"]);
  });

  test.each([
    ["that it has sent", true],
    ["since the rule", false],
  ])("stays on a member with an edit %s", async (_when, isSent) => {
    const edit = ({ bob }: { bob: Machine }): void => save(bob, "d/key.md", "of bob");
    const all = await leaked(isSent ? edit : undefined);
    const { world, ann, bob, carl, settle } = all;
    if (!isSent) edit(all);
    await withdraw(world, ann);
    expect([bob, carl].flatMap((each) => tracesOf(each, "secret"))).toEqual([]);
    const counts = await during(world, countWithdrawals(bob.running!, "", ann.peer));
    expect(counts).toMatchObject({ heard: 1, due: 0, kept: 1 });
    expect([named(ann, "sent"), named(bob, "sent")]).toEqual([[], isSent ? ["d/key.md"] : []]);
    save(ann, ".gitignore", "");
    await settle();
    expect(treeOf(bob)["d/key.md"]).toBe("of bob");
  });

  test("stays on a member that wrote an earlier version", async () => {
    const { world, ann, bob, carl } = await leaked(async (all) => {
      save(all.bob, "d/key.md", "of bob");
      await all.settle();
      save(all.ann, "d/key.md", "of bob, and of ann");
    });
    await withdraw(world, ann);
    const files = [bob, carl].map((each) => treeOf(each)["d/key.md"]);
    expect(files).toEqual(["of bob, and of ann", undefined]);
  });

  test.each([
    ["ignores it", git],
    ["does not ignore it", {}],
  ])("stays on a member that had it before, and %s", async (_what, options) => {
    const { world, ann, bob, settle } = await group({ "d/.env": "secret" }, git, options);
    const carl = world.add("carl", options);
    save(carl, "d/.env", "secret");
    world.start(carl);
    await settle();
    move(ann, "d", "e");
    await settle();
    save(ann, ".gitignore", ".env");
    await settle();
    await withdraw(world, ann);
    expect([treeOf(carl)["e/.env"], tracesOf(bob, "secret")]).toEqual(["secret", []]);
  });

  test("leaves nothing under the name that it had before", async () => {
    const { world, ann, bob, settle } = await group({ "a.md": "secret" }, git, git);
    move(ann, "a.md", "key.md");
    await settle();
    save(ann, ".gitignore", "key.md");
    await settle();
    await withdraw(world, ann);
    expect(tracesOf(bob, "secret")).toEqual([]);
  });

  test("keeps what a program has written to a version in history", async () => {
    const { world, ann, bob } = await leaked();
    const [path] = tracesOf(bob, "secret 1");
    save(bob, path!, "late");
    await withdraw(world, ann);
    expect(Object.values(treeOf(bob))).toContain("late");
    expect([tracesOf(bob, "secret"), problemsOf(bob)]).toEqual([[], {}]);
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
