/** Private namespaces and folders of real daemons that go back in time. `COTERIE_TEST_BUILDS=db03673` fails each story. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, testedBuild, lastRelease } from "../../harness/releases/build.ts";
import {
  foundGroup,
  inSync,
  type Laptop,
  snapshot,
  switchOff,
  switchOn,
} from "../support/laptops.ts";
import {
  createNamespace,
  expectPrivateKeys,
  untilCollected,
  untilCopiesEqual,
} from "../support/private-copies.ts";
import { bySuite, slowTest } from "../../harness/suite.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { oldLaptops } from "../releases/old-laptops.ts";

const ports = { firstPort: 17_571 };

async function runAll(laptop: Laptop, ...lines: string[]): Promise<void> {
  for (const line of lines) await laptop.run(`${line} -n @p`);
}

test("a machine that goes back five weeks gets its later work back, counts and elements too", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  await createNamespace("@p", "--write all", ann, bob);
  await runAll(ann, "kv put gone v", "counter add visits 1");
  const rollBack = await snapshot(ann);
  await runAll(
    ann,
    "kv put precious v",
    "counter add visits 10",
    "set add fruit fig",
    "kv del gone",
  );
  await untilCopiesEqual("@p", ann, bob);
  await switchOff(ann, bob);
  await switchOn(35, ann, bob);
  await untilCollected("@p", ann, bob);
  await switchOff(ann, bob);
  rollBack();
  await ann.start(36);
  await runAll(ann, "kv put later v", "counter add visits 100");
  await bob.start(36);
  await expectPrivateKeys("@p", ["later", "precious"], ann, bob);
  expect((await bob.attempt("set ls fruit -n @p")).out).toContain("fig");
  expect((await bob.attempt("counter get visits -n @p")).out.trim()).toBe("111");
});

test.for(bySuite(["this build"], ["this build", lastRelease]))(
  "a rollback of seconds, which keeps the writer, makes no member on %s erase a value",
  async (others, context) => {
    const build = others === "this build" ? testedBuild() : buildRelease(others);
    const [ann, bob, cy] = await foundGroup(context, ["ann", "bob", "cy"], { ...ports, build });
    ann.build = testedBuild();
    await createNamespace("@p", "--write all", ann, bob, cy);
    await runAll(ann, "kv put gone v");
    await cy.stop();
    const rollBack = await snapshot(ann);
    await runAll(ann, "kv put precious v --copies 1");
    await switchOff(ann, bob);
    rollBack();
    await switchOn(0, ann, cy);
    await runAll(ann, "kv put later v", "kv del gone");
    await ann.run("namespace deny @p bob --yes");
    await switchOff(ann, cy);
    await switchOn(35, ann, cy);
    await untilCopiesEqual("@p", ann, cy);
    await untilCollected("@p", ann, cy);
    await ann.run("namespace allow @p bob --write");
    await inSync(ann, cy);
    await ann.stop();
    await bob.start(35);
    await expectPrivateKeys("@p", ["later", "precious"], bob, cy);
  },
);

slowTest(
  "a file that a machine added after its snapshot stays in a compacted folder",
  async (context) => {
    const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
    const base = temporaryFolder();
    const [here, there] = [join(base, "ann"), join(base, "bob")];
    const untilBothHave = (...names: string[]) =>
      expect
        .poll(() =>
          [here, there].map((path) => readdirSync(path).filter((name) => name[0] !== ".")),
        )
        .toEqual([names, names]);
    mkdirSync(here);
    writeFileSync(join(here, "gone"), "gone");
    await ann.run("folder add --name notes", here);
    await inSync(ann, bob);
    await bob.run("folder join notes", there);
    await untilBothHave("gone");
    const rollBack = await snapshot(ann);
    execFileSync("cp", ["-a", here, join(base, "copy")]);
    writeFileSync(join(here, "precious"), "precious");
    rmSync(join(here, "gone"));
    await untilBothHave("precious");
    await ann.run("folder compact notes");
    await untilCopiesEqual("@notes", ann, bob);
    await switchOff(ann, bob);
    await switchOn(35, ann, bob);
    await untilCollected("@notes", ann, bob);
    await switchOff(ann, bob);
    rollBack();
    rmSync(here, { recursive: true });
    execFileSync("cp", ["-a", join(base, "copy"), here]);
    writeFileSync(join(here, "later"), "later");
    await ann.start(36);
    await ann.run("folder status notes --wait");
    await bob.start(36);
    await untilBothHave("later", "precious");
  },
);

test("a reader hands a collected deletion back to the only writer, after that was restored", async (context) => {
  const [ann, nas] = await foundGroup(context, ["ann", "nas"], ports);
  await createNamespace("@p", "--read nas", ann, nas);
  await runAll(ann, "kv put gone v", "kv put kept v");
  await ann.backUp();
  await runAll(ann, "kv del gone");
  await untilCopiesEqual("@p", ann, nas);
  await switchOff(ann, nas);
  await switchOn(35, ann, nas);
  await untilCollected("@p", ann, nas);
  await ann.stop();
  await ann.restore();
  await ann.start(35);
  await inSync(ann, nas);
  await ann.run("namespace recover @p ann");
  await expectPrivateKeys("@p", ["kept"], ann, nas);
});

/** Ann upgrades and denies the absent Bob. On day 40 she has collected her deletions, and allows him again. */
async function upgradeWithoutBob(ann: Laptop): Promise<void> {
  await ann.start(1);
  await ann.run("namespace deny @p bob --yes");
  await ann.stop();
  await ann.start(40);
  await untilCollected("@p", ann);
  await ann.run("namespace allow @p bob --write");
}

test("a holder that was denied during an upgrade gives back what a repair by 0.4.0 had lost", async (context) => {
  const laptops = await oldLaptops(context, {
    ...ports,
    name: "repaired",
    release: "2b4864b",
    members: ["ann", "bob"],
    async write([ann, bob]) {
      await createNamespace("@p", "--write all", ann, bob);
      await runAll(ann, "kv put precious a-value-that-occurs-nowhere-else --copies 1");
      await bob.stop();
      await runAll(ann, "kv put other v", "kv del other");
      await ann.stop();
      await ann.lose("a-value-that-occurs-nowhere-else");
      await ann.start(0);
      await ann.run("namespace recover @p ann");
      await expectPrivateKeys("@p", [], ann);
    },
  });
  await upgradeWithoutBob(laptops[0]);
  await laptops[1].start(40);
  await expectPrivateKeys("@p", ["precious"], ...laptops);
  expect(existsSync(join(laptops[0].dataDir, "dropped"))).toBe(false);
});

slowTest("an old deletion that a holder made under 0.4.0 is applied", async (context) => {
  const laptops = await oldLaptops(context, {
    ...ports,
    name: "old-deletion",
    release: "2b4864b",
    members: ["ann", "bob"],
    async write([ann, bob]) {
      await createNamespace("@p", "--write all", ann, bob);
      await runAll(ann, "kv put x v --copies 1");
      await ann.stop();
      await runAll(bob, "kv del x");
      await bob.stop();
      await ann.start(0);
      await runAll(ann, "kv put other v", "kv del other");
    },
  });
  await upgradeWithoutBob(laptops[0]);
  await laptops[1].start(40);
  await expectPrivateKeys("@p", [], ...laptops);
  await expect.poll(() => laptops[0].attempt("status --check")).toMatchObject({ code: 0 });
});
