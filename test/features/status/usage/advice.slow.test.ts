/** Each command that `usage` advises, run by a shell with 10 MiB left on the disk. `COTERIE_TEST_BUILDS=db03673` fails each story. */
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { noSmallDisk } from "../../../daemon/small-disk.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { commandsIn, crowdedNode, MiB, plant } from "./crowded-node.ts";
import { fits, triedCommands } from "./tried-commands.ts";

/** Ann has space, and Bob has the small disk. */
async function pair() {
  const { details, folder, run, untilPrints } = await namedDaemons(["ann"]);
  const { ticket } = JSON.parse(await run("ann", "--json invite --admin")) as { ticket: string };
  const bob = await crowdedNode(["--join", ticket]);
  await untilPrints("ann", "members", "bob");
  const untilBobPrints = (line: string, wanted: string) =>
    expect.poll(() => bob.shell(`coterie ${line}`), soon).toContain(wanted);
  return { ...bob, details, folder, untilBobPrints, ann: run.bind(undefined, "ann") };
}

/** Each returns the commands that it has followed. */
const stories: Record<keyof typeof triedCommands, () => Promise<string[]>> = {
  async types() {
    const { client, disk, follow, followed, partAt, shell } = await crowdedNode();
    const writes = [
      "kv put k v",
      "kv put --multi k v",
      "record set k a=b",
      "counter add k 1",
      "set add k v",
      "log append k v",
    ];
    await shell(
      "coterie kv put k old; coterie kv put k new; coterie council create main --voters bob",
    );
    for (const [index, line] of writes.entries()) await shell(`coterie ${line} -n n${index}`);
    await client.request("POST /v1/doc/{ns}/{key}/edit", {
      ns: "docs",
      key: "k",
      json: { edits: [[0, 0, "text"]] },
    });
    expect((await partAt("councils/live data"))!.advice).toMatch(
      /^Coterie maintains its own entries here; if you have added others, /,
    );
    const values = { KEY: "k", NAME: "k", ELEMENT: "v", SIZE: "0B" };
    // There is no room to keep a log or a document for an undo, so their commands ask first.
    for (const [index, line] of writes.entries())
      await follow(`n${index}/live data`, { values, flags: line.startsWith("log") ? "--yes" : "" });
    await follow("docs/live data", { values, flags: "--yes" });
    await follow("default/history", { values });
    for (const [path, name] of [
      ["originals/schema-4/data", "files from before an upgrade"],
      ["dropped/1.jsonl", "dropped values"],
      ["left/1/data", "networks that were left"],
      ["store/damaged-1/data", "files from before a repair"],
    ] as const) {
      plant(join(disk.seenAt!, disk.dataDir, path), MiB);
      await follow(`other/${name}`);
    }
    return followed;
  },

  async namespaces() {
    const { ann, details, follow, followed, info, pollBytes, shell, untilBobPrints } = await pair();
    for (const [ns, access] of [
      ["@read", "--read bob"],
      ["@denied", "--write bob"],
      ["@gone", "--write bob"],
      ["@own", "--write bob"],
    ]) {
      await ann(`namespace create ${ns} ${access}`);
      await ann(`kv put -n ${ns} k v`);
      await untilBobPrints(`namespace join ${ns}`, "ready");
      await pollBytes(`${ns}/live data`).toBeGreaterThan(0);
    }
    // Members offer room once there is a shard. Until both have, a placement can still change.
    await ann("namespace create @first --write all --copies 2");
    await expect
      .poll(() => details("ann", "@first"), soon)
      .toMatchObject({ placement: { candidates: 2 } });
    await ann("namespace copies @first 1");
    let shard = "";
    const placeShard = async (): Promise<string> => {
      shard = `@s${randomUUID().slice(0, 8)}`;
      await ann(`namespace create ${shard} --write all --copies 1`);
      await ann(`kv put -n ${shard} k v`);
      return JSON.stringify((await details("ann", shard)).placement);
    };
    await expect.poll(placeShard, soon).toContain(info.peerId);
    await pollBytes(`${shard}/live data`).toBeGreaterThan(0);
    await shell(`coterie namespace join ${shard} --keep; coterie on change -n ${shard} -- true`);
    await ann("namespace deny @denied bob --yes");
    await follow("@denied.old-1/store");
    await follow("@read/live data", { only: "purge" });
    await follow("@own/live data", { only: "kv del", values: { KEY: "k" } });
    await follow("@gone/live data", { only: "namespace rm", flags: "--yes" });
    await follow(`${(await shell("coterie namespace ls --removed")).split("\t")[0]}/store`);
    await follow(`${shard}/live data`, { only: "on rm|join|drain" });
    expect(await shell(`coterie kv get -n ${shard} k`)).toBe("v\n");
    return followed;
  },

  async keepers() {
    const { run, untilPrints } = await namedDaemons(["ann"]);
    const { ticket } = JSON.parse(await run("ann", "--json invite")) as { ticket: string };
    const { disk, partAt, pollBytes, shell } = await crowdedNode(["--join", ticket]);
    await shell("coterie config set keeper.quota 1GiB; coterie config reload");
    await untilPrints("ann", "members", "bob");
    await run("ann", "namespace create @pay");
    await run("ann", "keeper add @pay bob");
    await pollBytes("sealed/@pay").toBeGreaterThan(0);
    disk.leave(10 * MiB);
    const commands = commandsIn((await partAt("sealed/@pay"))!.advice!);
    for (const command of commands)
      await run("ann", `${command.replace("coterie ", "").replace("MEMBER", "bob")} --yes`);
    await pollBytes("sealed/@pay").toBe(0);
    return commands;
  },

  async folders() {
    const { ann, disk, folder, follow, followed, shell, untilBobPrints } = await pair();
    const [here, there] = [join(folder, "notes"), join(disk.dataDir, "../notes")];
    const copy = join(disk.seenAt!, there, "file");
    mkdirSync(here);
    plant(join(here, "gone"), 1);
    await ann("folder add", here);
    await untilBobPrints("folder ls", "notes");
    await shell(`coterie folder join notes ${there}`);
    for (let time = 0; time < 5; time++) {
      const saved = readFileSync(plant(join(folder, "next"), MiB));
      renameSync(join(folder, "next"), join(here, "file"));
      await expect
        .poll(() => existsSync(copy) && readFileSync(copy).equals(saved), soon)
        .toBe(true);
    }
    rmSync(join(here, "gone"));
    await expect.poll(() => existsSync(join(copy, "../gone")), soon).toBe(false);
    await follow("notes/deleted paths");
    await follow("notes/history", { values: { SIZE: "0B" }, leftBytes: 2.5 * MiB });
    await follow("notes/files");
    return followed;
  },

  async shares() {
    const { ann, folder, follow, followed, pollBytes, shell, untilBobPrints } = await pair();
    const file = (name: string): string => plant(join(folder, name), 2 * MiB);
    await ann("share add --copies 2", file("replicated"));
    await ann("share add --copies 2", file("updated"));
    for (const name of ["pinned", "cached"]) await ann("share add --copies 1..1", file(name));
    await untilBobPrints("share ls", "cached");
    await shell(
      `coterie share add --copies 1..1 ${file("own")}; coterie share pin pinned --follow; coterie share export cached ${folder}/got`,
    );
    await pollBytes("shares/replicas").toBeGreaterThan(3 * MiB);
    await ann("share add --replace --copies 1..2", join(folder, "replicated"));
    await follow("shares/pins");
    await follow("shares/cache");
    await follow("shares/own shares", { values: { NAME: "own" } });
    await ann("share add --replace", file("updated")); // Bob has no room for it.
    await follow("shares/earlier versions", { values: { NAME: "updated" } });
    await follow("shares/replicas", { values: { SIZE: "1MiB" } });
    await shell("coterie share gc");
    expect(await ann("share ls")).toContain("replicated");
    await pollBytes("shares/garbage and overhead").toBeLessThan(MiB);
    return followed;
  },

  async jobs() {
    const { follow, followed, pollBytes, shell } = await crowdedNode();
    const folder = temporaryFolder();
    const random = `head -c ${MiB} /dev/urandom`;
    await shell(
      `cd ${folder}; coterie lend --to bob --unsandboxed bob --when always; coterie --json run -- sh -c '${random} > kept'`,
    );
    const job = await shell(
      `coterie run -d --in ${plant(join(folder, "input"), MiB)} -- sh -c '${random} > work; sleep 600'`,
    );
    await pollBytes("jobs/work directories").toBeGreaterThanOrEqual(MiB);
    await follow("jobs/undelivered results");
    await follow("jobs/work directories");
    await follow("jobs/inputs", { values: { JOB: job.trim() } });
    await follow("jobs/input cache");
    return followed;
  },
};

describe("on a nearly full disk", { timeout: 240_000 }, () => {
  skipAllFor(noSmallDisk());

  test.each(Object.keys(stories) as (keyof typeof stories)[])(
    "the advice for %s works",
    async (name) => {
      const followed = await stories[name]();
      const missed = triedCommands[name].filter(
        (pattern) => !followed.some((one) => fits(one, pattern)),
      );
      expect(missed).toEqual([]);
    },
  );
});
