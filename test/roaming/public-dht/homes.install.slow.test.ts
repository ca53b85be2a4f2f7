/** Two homes that are apart meet again soon, or say why they do not. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { canRunHyperDht } from "../../../src/host/platform/native-code.ts";
import type { Place } from "../../../harness/roaming/world.ts";
import { testedBuild } from "../../../harness/releases/build.ts";
import { namespacesRefusal } from "../../support/namespaces.ts";
import { skipFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import {
  DhtLab,
  installPackage,
  type Laptop,
  replicate,
} from "../../../harness/roaming/public-dht/lab.ts";
import { formGroup, growBackOff, upLine } from "../../../harness/roaming/public-dht/stories.ts";

const options = { timeout: 600_000 };
const polling = { timeout: 90_000, interval: 3_000 };

async function createLab(nats: Place["nat"][], homes?: number[]): Promise<DhtLab> {
  skipFor(canRunHyperDht() ? await namespacesRefusal() : "hyperdht does not run here");
  const launcher = join(testedBuild(), "bin/coterie.js");
  return DhtLab.create(await installPackage(launcher, temporaryFolder()), nats, homes);
}

async function outputOf(laptop: Laptop, command: string): Promise<string> {
  return (await laptop.attempt(command)).stdout.replaceAll(/\s+/g, " ");
}

test("a daemon that runs without the DHT joins through it", options, async () => {
  await using lab = await createLab(["easy", "easy"]);
  const [ann, bob] = lab.pair;
  await ann.run(upLine);
  await bob.run("coterie up --detach");
  await bob.run("coterie join --public-dht", await ann.run("coterie invite"));
  await replicate(ann, bob);
  expect(await outputOf(bob, "coterie members")).toContain(ann.name);
});

test("a member that has missed a join is named, and the fix works", options, async () => {
  await using lab = await createLab(["easy", "easy", "easy"]);
  const [ann, bob, cat] = lab.laptops as [Laptop, Laptop, Laptop];
  const cause = "not seen since this node joined";
  await formGroup(ann, bob);
  await bob.run("coterie down");
  await ann.run("coterie down");
  await formGroup(ann, cat);
  expect(await outputOf(cat, "coterie status")).not.toContain(cause);
  await ann.run("coterie down");
  await bob.run(upLine);
  await expect.poll(() => outputOf(cat, "coterie status"), polling).toContain(cause);
  const doctor = await outputOf(cat, "coterie doctor");
  expect(doctor).toContain(`${bob.name}: not found on the public DHT, and ${cause}`);
  await ann.run(upLine);
  await replicate(ann, bob, cat);
  await ann.run("coterie down");
  await replicate(bob, cat);
  expect(await outputOf(cat, "coterie status")).not.toContain(cause);
});

test("two firewalled laptops on one LAN are told to open a port", options, async () => {
  await using lab = await createLab(["easy", "easy"]);
  await formGroup(...lab.pair);
  for (const laptop of lab.laptops.keys()) await lab.closePorts(laptop);
  await lab.take({ kind: "move", member: 1, place: 0 });
  await expect
    .poll(() => outputOf(lab.pair[1], "coterie doctor"), polling)
    .toContain("share an outside address");
});

test("a write that needs a copy does not wait for a grown back-off", options, async () => {
  await using lab = await createLab(["easy", "easy"]);
  await formGroup(...lab.pair);
  await growBackOff(lab);
  await lab.filter(1, "nothing");
  expect(await lab.pair[1].attempt("coterie kv put key value --copies 1")).toMatchObject({
    code: 0,
  });
});
