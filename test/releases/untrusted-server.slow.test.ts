/** An untrusted server that got all public data from 0.8.0 is upgraded. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { coterie } from "../../harness/coterie-command.ts";
import { root } from "../../harness/daemon-process.ts";
import type { Laptop } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import { foundIn, namesAndContents } from "../support/planted-secrets.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { oldLaptops } from "./old-laptops.ts";

const planted = {
  value: "6f1d0c52a9e84b37a1c5d2e9f0b7834c",
  replaced: "b83e5a1f07c94d62be20f6a3d5c1479e",
  file: "29c7f4e0d1a6483b95e8c03b7a6df152",
  service: "e4a09b6c3f7d4158a2d61c8e5b90f7a3",
};

const output = (laptop: Laptop, line: string): Promise<string> =>
  laptop.attempt(line).then(({ out, err }) => out + err);
const untilPrints = (laptop: Laptop, line: string, wanted: string | RegExp) =>
  expect.poll(() => output(laptop, line), soon).toMatch(wanted);
const onServer = (vps: Laptop) => foundIn(namesAndContents(vps.dataDir), planted);

async function untilErased(vps: Laptop): Promise<void> {
  await untilPrints(vps, "kv get key", "so it cannot read namespace default");
  expect(onServer(vps)).toEqual([]);
}

async function giveAllToServer([ann, bob, vps]: readonly Laptop[]): Promise<void> {
  const { ticket } = await ann!.run<{ ticket: string }>("invite --untrusted");
  await vps!.start(0, ["--join", ticket]);
  await vps!.run("config set keeper.quota 1GiB");
  const file = join(temporaryFolder(), "file");
  writeFileSync(file, planted.file);
  await untilPrints(ann!, "members", "vps");
  for (const line of [
    `kv put key ${planted.replaced}`,
    "kv put gone 1",
    `share add --name site ${file}`,
    `service expose s${planted.service} --tcp 9 --allow all`,
    "namespace create @named --write vps",
  ])
    await ann!.run(line);
  await untilPrints(vps!, "share cat site", planted.file);
  await untilPrints(vps!, "namespace ls", "@named");
  await vps!.run("namespace join @named");
  await vps!.run("kv put -n @named early 1");
  await untilPrints(ann!, "kv get -n @named early", /^1/);
  await ann!.run(`kv put key ${planted.value}`);
  for (const laptop of [bob!, vps!]) await untilPrints(laptop, "kv get key", planted.value);
}

/** All three are switched off. */
async function groupOfOldRelease(context: TestContext) {
  const group = await oldLaptops(context, {
    name: "untrusted-server",
    release: "fb7b96ea",
    members: ["ann", "bob", "vps"],
    latecomers: 1,
    firstPort: 17_421,
    write: giveAllToServer,
  });
  expect(onServer(group[2])).toEqual(Object.keys(planted));
  return group;
}

test("with both laptops lost, a new machine with the root key gets the keys", async (context) => {
  const [ann, , vps] = await groupOfOldRelease(context);
  await ann.start(0);
  const rootKey = (await ann.attempt("network root-key")).out;
  await ann.stop();
  await vps.start(0);
  expect(await output(vps, "status --json")).toMatch(
    /still has \d+ entries of user data[^]*invite --recovery/,
  );
  expect(await output(vps, "network erase-leftovers")).toContain("the only copy");
  const { ticket } = await vps.run<{ ticket: string }>("invite --recovery");
  const heir = { dataDir: join(temporaryFolder(), "heir"), input: rootKey };
  // The ticket expires by the recording's clock.
  const through = vps.throughClock;
  onTestFinished(async () => void (await coterie(["down"], heir)));
  const up = `up --detach --no-mdns --listen /ip4/127.0.0.1/tcp/0 --join ${ticket} --root-key`;
  expect(await coterie(up.split(" "), { ...heir, through })).toMatchObject({ code: 0 });
  await expect
    .poll(async () => (await coterie(["kv", "get", "key"], heir)).out, soon)
    .toContain(planted.value);
  await untilErased(vps);
  expect(await output(vps, "status")).not.toContain("user data from");
});

test.for(["this release", "the last release"])(
  "laptops on %s take its keys, but no deleted key back",
  async (release, context) => {
    const [ann, bob, vps] = await groupOfOldRelease(context);
    for (const laptop of [ann, bob]) {
      laptop.build = release === "this release" ? root : buildRelease(lastRelease);
      await laptop.start(0);
    }
    await ann.run("kv del gone");
    await ann.run("kv put later 1 --copies 1");
    await vps.start(0);
    await untilErased(vps);
    for (const laptop of [ann, bob]) {
      await expect.poll(() => laptop.keys(), soon).toEqual(["key", "later"]);
      await expect.poll(() => output(laptop, "status --json"), soon).not.toContain("of user data");
    }
  },
);

test("a server that gives up its keys still keeps for a laptop", async (context) => {
  const [ann, , vps] = await groupOfOldRelease(context);
  await vps.start(0);
  expect((await vps.attempt("kv ls")).out).toBe("gone\nkey\n");
  expect(await output(vps, "network erase-leftovers --yes")).toContain("restarts now");
  await untilErased(vps);
  await ann.start(0);
  await ann.run("network root-key");
  for (const line of ["namespace create @pay", "kv put -n @pay a 1", "keeper add @pay vps"])
    await ann.run(line);
  expect(await output(ann, "sync -n @pay")).toContain("sealed on vps");
});

test("a private copy on the server is named, and can be saved and purged", async (context) => {
  const [ann, , vps] = await groupOfOldRelease(context);
  for (const laptop of [vps, ann]) await laptop.start(0);
  await untilErased(vps);
  await ann.run("kv put -n @named later 1");
  await untilPrints(ann, "status", /rule of @named names vps[^]*readable copy of @named/);
  const [copy] = /@named\.[\w-]+/.exec(await output(vps, "status"))!;
  await ann.run("namespace deny @named vps --yes");
  const saved = join(temporaryFolder(), "saved");
  await vps.run(`export -n ${copy}`, saved);
  expect(readFileSync(saved, "utf8")).toMatch(/^(?![^]*later)[^]*early/);
  await vps.run(`namespace purge ${copy} --force`);
  await expect.poll(() => output(ann, "status --json"), soon).not.toContain("UNTRUSTED_");
  expect(await ann.keys("@named")).toEqual(["early", "later"]);
});
