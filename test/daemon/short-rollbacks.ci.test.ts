/** Real daemons that go back to a snapshot of the same day, and write before they sync. `COTERIE_TEST_BUILDS=65b09879` fails each story. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { documentLimits } from "../../src/features/data/documents/limits.ts";
import { hashOf } from "../../src/features/files/folders/model/content.ts";
import { conflictCopyOf } from "../../src/features/files/folders/model/paths.ts";
import { buildRelease, testedBuild, lastRelease } from "../../harness/releases/build.ts";
import { soon, treeOf } from "../../harness/folder-of-test.ts";
import { foundGroup, inSync, type Laptop, snapshot, switchOff } from "../support/laptops.ts";
import { createNamespace, untilCopiesEqual } from "../support/private-copies.ts";
import { bySuite, slowTest } from "../../harness/suite.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const ports = { firstPort: 17_591 };

async function textOf({ daemon }: Laptop, ns: string, key: string): Promise<string> {
  return (await daemon.client.request("GET /v1/doc/{ns}/{key}", { ns, key })).text;
}

async function type({ daemon }: Laptop, at: number, text: string): Promise<void> {
  const target = { ns: "default", key: "typed" };
  for (const letter of text) {
    await daemon.client.request("POST /v1/doc/{ns}/{key}/edit", {
      ...target,
      json: { edits: [[at, 0, letter]] },
    });
  }
}

test.for([lastRelease])(
  "edits from before and after a rollback merge, also for a member on %s",
  async (release, context) => {
    const build = buildRelease(release);
    const [ann, bob] = await foundGroup(context, ["ann", "bob"], { ...ports, build });
    await createNamespace("@p", "--write all", ann, bob);
    const folder = temporaryFolder();
    const edit = async (ns: string, text: string): Promise<void> => {
      writeFileSync(join(folder, ns), text);
      await ann.run(`doc edit week -n ${ns}`, join(folder, ns));
    };
    const additions = Object.entries({ default: "do not forget to call the dentist", "@p": "gym" });
    // The long variant types enough for a checkpoint.
    const typed = "x".repeat(bySuite(2, documentLimits.docItemsKept + 2));
    await type(ann, 0, "-");
    await ann.stop();
    ann.build = testedBuild();
    await ann.start(0);
    for (const [ns] of additions) await edit(ns, "Monday:\nTuesday:\n");
    const rollBack = await snapshot(ann);
    for (const [ns] of additions) await edit(ns, "Monday: pay the rent\nTuesday:\n");
    await type(ann, 0, "a");
    await ann.run("sync");
    await switchOff(ann, bob);

    rollBack();
    await ann.start(0);
    for (const [ns, added] of additions) await edit(ns, `Monday:\nTuesday: ${added}\n`);
    await type(ann, 1, typed);
    await bob.start(0);
    await inSync(ann, bob);
    for (const [ns, added] of additions) {
      const merged = `Monday: pay the rent\nTuesday: ${added}\n`;
      for (const each of [ann, bob]) await expect.poll(() => textOf(each, ns, "week")).toBe(merged);
      await ann.run(`doc edit week -n ${ns}`, join(folder, ns));
      expect(readFileSync(join(folder, ns), "utf8")).toBe(merged);
    }
    for (const each of [ann, bob])
      expect(await textOf(each, "default", "typed")).toBe(`a-${typed}`);
  },
);

test("counts and fields from before and after a rollback merge, also for a member on the last release", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], {
    ...ports,
    build: buildRelease(lastRelease),
  });
  await createNamespace("@p", "--write all", ann, bob);
  await ann.stop();
  ann.build = testedBuild();
  await ann.start(0);
  const change = async (by: number): Promise<void> => {
    for (const ns of ["default", "@p"]) {
      await ann.run(`counter add visits ${by} -n ${ns}`);
      await ann.run(`record set task f${by}=x -n ${ns}`);
    }
  };
  await ann.run("sync");
  await change(10);
  const rollBack = await snapshot(ann);
  await ann.run("sync");
  await change(500);
  await ann.run("sync");
  await switchOff(ann, bob);

  rollBack();
  await ann.start(0);
  await change(1);
  await bob.start(0);
  await inSync(ann, bob);
  await untilCopiesEqual("@p", ann, bob);
  for (const each of [ann, bob]) {
    for (const ns of ["default", "@p"]) {
      expect(await each.run(`counter get visits -n ${ns}`)).toMatchObject({ value: "511" });
      const { fields } = await each.run<{ fields: object }>(`record get task -n ${ns}`);
      expect(Object.keys(fields)).toEqual(["f1", "f10", "f500"]);
    }
  }
});

slowTest(
  "a daemon whose clock jumps, as in a resumed snapshot, gives up its client ids",
  async (context) => {
    const [ann] = await foundGroup(context, ["ann"], ports);
    const state = (query: { client?: number }) =>
      ann.daemon.client.request("GET /v1/doc/{ns}/{key}/state", { ns: "default", key: "k", query });
    const { client } = await state({});
    expect(await state({ client })).toMatchObject({ client });
    ann.setClock(1 / 16);
    await expect.poll(() => state({ client })).not.toMatchObject({ client });
  },
);

async function forkWarnings({ daemon }: Laptop): Promise<string[]> {
  const { problems } = await daemon.client.request("GET /v1/health", {});
  return problems.filter(({ code }) => code === "WRITER_FORKED").map(({ message }) => message);
}

slowTest(
  "a forgotten file becomes a conflict copy on a member on the last release",
  async (context) => {
    const [ann, bob] = await foundGroup(context, ["ann", "bob"], {
      ...ports,
      build: buildRelease(lastRelease),
    });
    await ann.stop();
    ann.build = testedBuild();
    await ann.start(0);
    const base = temporaryFolder();
    const [here, there] = [join(base, "ann"), join(base, "bob")];
    mkdirSync(here);
    await ann.run("folder add --name notes", here);
    await inSync(ann, bob);
    await bob.run("folder join notes", there);
    const save = async (path: string, text: string): Promise<void> => {
      writeFileSync(join(here, path), text);
      await ann.run("folder status notes --wait");
    };
    for (const path of ["once", "twice"]) await save(path, "first");
    const rollBack = await snapshot(ann);
    execFileSync("cp", ["-a", here, join(base, "copy")]);
    for (const path of ["once", "twice"]) await save(path, "forgotten");
    await ann.run("sync");
    await switchOff(ann, bob);

    rollBack();
    rmSync(join(here, ".coterie"), { recursive: true });
    execFileSync("cp", ["-a", `${join(base, "copy")}/.`, here]);
    await ann.start(0);
    await save("twice", "draft");
    for (const path of ["once", "twice"]) await save(path, "later");
    await bob.start(0);
    // The last release knows no blind spots, so it keeps a version that two saves have covered only in its history.
    const copy = conflictCopyOf("once", hashOf("forgotten"), 0);
    const tree = { once: "later", twice: "later", [copy]: "forgotten" };
    await expect.poll(() => [treeOf(here), treeOf(there)], soon).toEqual([tree, tree]);
    expect(await ann.run("folder conflicts")).toMatchObject({
      conflicts: [{ path: copy, losers: ["ann"], winners: ["ann"] }],
    });
  },
);

slowTest(
  "the warning names the machine, and the keys and files that it changed",
  async (context) => {
    const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
    const base = temporaryFolder();
    const here = join(base, "ann");
    mkdirSync(here);
    await ann.run("folder add --name notes", here);
    await inSync(ann, bob);
    await bob.run("folder join notes", join(base, "bob"));
    await createNamespace("@p", "--write all", ann, bob);
    const save = async (text: string): Promise<void> => {
      writeFileSync(join(here, "plan.txt"), text);
      await ann.run("folder status notes --wait");
    };
    const change = async (text: string): Promise<void> => {
      await save(text);
      await ann.run("counter add visits 1");
      await ann.run(`kv put --multi owner ${text}`);
      await ann.run(`kv put --multi secret ${text} -n @p`);
      await ann.run(`kv put plain ${text}`);
      await type(ann, 0, "x");
    };
    await ann.run("kv put --multi untouched 1");
    await change("first");
    const rollBack = await snapshot(ann);
    execFileSync("cp", ["-a", here, join(base, "copy")]);
    await change("forgotten");
    await ann.run("sync");
    await switchOff(ann, bob);

    rollBack();
    rmSync(join(here, ".coterie"), { recursive: true });
    execFileSync("cp", ["-a", `${join(base, "copy")}/.`, here]);
    await ann.start(0);
    await change("later");
    await save("a second save covers the forgotten one");
    await ann.run("kv put --multi secret again -n @p");
    await bob.start(0);
    await inSync(ann, bob);
    await untilCopiesEqual("@notes", ann, bob);
    // The window ends when ann retires the writer id, which may have to wait for bob's proof.
    await expect.poll(() => ann.keys("sys")).toContainEqual(expect.stringContaining("/closed/"));
    await ann.run("kv put --multi afterwards 1");
    const keys = 'file "plan.txt" in @notes, multi "secret" in @p';
    const message = `ann was rolled back or cloned, and may have overwritten its own earlier changes to: ${keys}`;
    for (const each of [ann, bob]) await expect.poll(() => forkWarnings(each)).toEqual([message]);
    // The key that is not named has lost nothing.
    const owner = { ns: "default", key: "owner" };
    const { values } = await bob.daemon.client.request("GET /v1/multi/{ns}/{key}", owner);
    expect(values).toHaveLength(2);
    await expect.poll(() => Object.values(treeOf(here)), soon).toContain("forgotten");
    expect((await bob.attempt("dismiss ann")).out).toContain("dismissed: ann was rolled back");
    expect([await forkWarnings(bob), await forkWarnings(ann)]).toEqual([[], [message]]);
    ann.setClock(31);
    await expect.poll(() => forkWarnings(ann)).toEqual([]);
  },
);
