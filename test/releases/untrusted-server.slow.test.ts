/** An untrusted server that got all public data from 0.8.0 is upgraded. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { keeperGroup } from "../features/files/keepers/group.ts";
import { coterie } from "../support/coterie-command.ts";
import { root } from "../support/daemon-process.ts";
import { soon } from "../support/named-daemons.ts";
import { foundIn, namesAndContents, secret } from "../support/planted-secrets.ts";
import { buildRelease, lastRelease } from "./build.ts";

const patient = { timeout: 240_000 };

async function onLastRelease(laptops: string[]) {
  const old = buildRelease(lastRelease);
  const builds = Object.fromEntries([...laptops, "vps"].map((name) => [name, old]));
  const group = await keeperGroup(laptops, builds);
  const { folder, run, start, stop, untilPrints } = group;
  const planted = { value: secret(), replaced: secret(), file: secret(), service: secret() };
  writeFileSync(join(folder, "file"), planted.file);
  for (const line of [
    `kv put key ${planted.replaced}`,
    "kv put gone 1",
    `share add --name site ${join(folder, "file")}`,
    `service expose s${planted.service} --tcp 9 --allow all`,
  ])
    await run("ann", line);
  await untilPrints("vps", "share cat site", planted.file);
  await run("ann", `kv put key ${planted.value}`);
  await untilPrints("vps", "kv get key", planted.value);
  const upgrade = async (name: string): Promise<void> => {
    await stop(name);
    builds[name] = root;
    await start(name);
  };
  const onServer = () => foundIn(namesAndContents(join(folder, "vps")), planted);
  const untilErased = async (): Promise<void> => {
    await untilPrints("vps", "kv get key", "so it cannot read namespace default");
    expect(onServer()).toEqual([]);
  };
  expect(onServer()).toEqual(Object.keys(planted));
  return { ...group, planted, untilErased, upgrade };
}

test("with both laptops lost, a new machine with the root key gets the keys", patient, async () => {
  const group = await onLastRelease(["ann", "bob"]);
  const { folder, planted, rootKey, run, stop, untilErased, untilPrints, upgrade } = group;
  for (const name of ["ann", "bob"]) await stop(name);
  await upgrade("vps");
  expect(await run("vps", "status --json")).toMatch(
    /still has \d+ entries of user data[^]*invite --recovery/,
  );
  expect(await group.output("vps", "network erase-leftovers")).toContain("the only copy");
  const { ticket } = JSON.parse(await run("vps", "--json invite --recovery"));
  const heir = { dataDir: join(folder, "heir"), input: rootKey };
  onTestFinished(async () => void (await coterie(["down"], heir)));
  const up = `up --detach --no-mdns --listen /ip4/127.0.0.1/tcp/0 --join ${ticket} --root-key`;
  expect(await coterie(up.split(" "), heir)).toMatchObject({ code: 0 });
  await untilPrints("heir", "kv get key", planted.value);
  await untilErased();
  expect(await run("vps", "status")).not.toContain("user data from");
});

test(
  "an upgraded laptop gives it nothing new, and takes no deleted key back",
  patient,
  async () => {
    const { output, run, untilErased, untilPrints, upgrade } = await onLastRelease(["ann", "bob"]);
    await upgrade("ann");
    await untilPrints("ann", "status", /bob runs a release before 0.9.0/);
    await upgrade("bob");
    await run("ann", "kv del gone");
    await run("ann", "kv put later 1 --copies 1");
    await untilPrints("ann", "status", /vps is untrusted, but runs a release before 0.9.0/);
    await run("ann", "sync");
    expect(await run("vps", "kv ls")).toBe("gone\nkey\n");
    await upgrade("vps");
    await untilErased();
    for (const name of ["ann", "bob"]) {
      expect(await run(name, "kv ls")).toBe("key\nlater\n");
      await expect.poll(() => output(name, "status --json"), soon).not.toContain("UNTRUSTED_");
    }
  },
);

test("an upgraded server declines a laptop's keys, and keeps for it", patient, async () => {
  const { run, untilErased, upgrade } = await onLastRelease(["ann"]);
  await upgrade("vps");
  for (const line of [
    "kv put later 1",
    "namespace create @pay",
    "kv put -n @pay a 1",
    "keeper add @pay vps",
  ])
    await run("ann", line);
  expect(await run("ann", "sync -n @pay")).toContain("sealed on vps");
  expect(await run("vps", "kv ls")).toBe("gone\nkey\n");
  expect(await run("vps", "network erase-leftovers --yes")).toContain("restarts now");
  await untilErased();
  await run("ann", "kv put -n @pay b 2");
  await run("ann", "sync -n @pay");
});

test("a private copy on the server is named, and can be saved and purged", patient, async () => {
  const { folder, output, run, untilErased, untilPrints, upgrade } = await onLastRelease(["ann"]);
  await run("ann", "namespace create @pay --write vps");
  await untilPrints("vps", "namespace ls", "@pay");
  await run("vps", "namespace join @pay");
  await run("vps", "kv put -n @pay early 1");
  await untilPrints("ann", "kv get -n @pay early", "1");
  for (const name of ["vps", "ann"]) await upgrade(name);
  await untilErased();
  await run("ann", "kv put -n @pay later 1");
  expect(await run("ann", "status")).toMatch(/rule of @pay names vps[^]*readable copy of @pay/);
  const [copy] = /@pay\.[\w-]+/.exec(await run("vps", "status"))!;
  await run("ann", "namespace deny @pay vps --yes");
  await run("vps", `export -n ${copy}`, join(folder, "saved"));
  expect(readFileSync(join(folder, "saved"), "utf8")).toMatch(/^(?![^]*later)[^]*early/);
  await run("vps", `namespace purge ${copy} --force`);
  await expect.poll(() => output("ann", "status --json"), soon).not.toContain("UNTRUSTED_");
  expect(await run("ann", "kv ls -n @pay")).toBe("early\nlater\n");
});
