/** Sharded namespaces and folders that are shared with the real 4a53f3e, which also chooses absent members as holders. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { byRendezvous } from "../../src/scopes/placement.ts";
import { coterie } from "../support/coterie-command.ts";
import { root } from "../support/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { buildRelease } from "./build.ts";
import { untilFileHas } from "./private-data.ts";

vi.setConfig({ testTimeout: 600_000 });

test("both rules of placement keep the data, and move no copy back and forth", async () => {
  const names = ["old", "ann", "cat"];
  const { daemons, start, stop, run, untilPrints, details } = await namedDaemons(names, {
    old: buildRelease("4a53f3e"),
  });
  const peers = names.map((name) => daemons.get(name)!.info.peerId);
  await run("cat", "namespace create @offers --write all --copies 3");
  for (const name of names) await untilPrints(name, "namespace show @offers", "3 of 3");
  await stop("cat");

  // ids are random, and the rules differ where ann ranks last
  const lastOf = new Map<string, string>();
  while (new Set(lastOf.values()).size < names.length && lastOf.size < 50) {
    const ns = `@m${lastOf.size}`;
    await run("old", `namespace create ${ns} --write all --copies 2`);
    await run("old", `kv put -n ${ns} old first`);
    const last = byRendezvous((await details("old", ns)).id, peers).at(-1)!;
    lastOf.set(ns, names[peers.indexOf(last)]!);
  }
  for (const ns of lastOf.keys()) {
    await untilPrints("ann", `namespace show ${ns}`, "2 of 2");
    await run("ann", `kv put -n ${ns} ann second`);
  }

  await start("cat");
  for (const [ns, last] of lastOf) {
    await expect.poll(() => details(last, ns), soon).toMatchObject({ copy: null });
    for (const name of names) {
      await untilPrints(name, `kv get -n ${ns} old`, /^first/);
      await untilPrints(name, `kv get -n ${ns} ann`, /^second/);
    }
  }
  for (const [name, { client }] of daemons) {
    const surplus = [...lastOf.values()].filter((last) => last === name && name !== "cat");
    const handoffs = async () => (await client.status()).counters["scopes.handed_off"] ?? 0;
    await expect.poll(handoffs, soon).toBe(surplus.length);
  }
});

test("folders of either build carry files, edits and deletions both ways", async () => {
  const { folder, run, untilPrints } = await namedDaemons(["old", "ann"], {
    old: buildRelease("4a53f3e"),
  });
  for (const [from, to] of [
    ["old", "ann"],
    ["ann", "old"],
  ] as const) {
    const [here, there] = [join(folder, `${from}-own`), join(folder, `${to}-joined`)];
    mkdirSync(join(here, "drafts"), { recursive: true });
    const paths = ["drafts/é.md", "gone"] as const;
    for (const path of paths) writeFileSync(join(here, path), "first");
    await run(from, `folder add --write ${to} --name of-${from}`, here);
    await untilPrints(to, "namespace ls", `@of-${from}`);
    await run(to, `folder join of-${from}`, there);
    for (const path of paths) await untilFileHas(join(there, path), "first");
    writeFileSync(join(there, paths[0]), "second");
    rmSync(join(there, "gone"));
    await untilFileHas(join(here, paths[0]), "second");
    await expect.poll(() => existsSync(join(here, "gone")), soon).toBe(false);
  }
});

test("an admin restores the sharding that 4a53f3e dropped with a voided creator", async () => {
  const { run, untilPrints, details } = await namedDaemons(["old", "ann", "bob"], {
    old: buildRelease("4a53f3e"),
  });
  await run("bob", "namespace create @r --write all --copies 3");
  await untilPrints("ann", "namespace show @r", "3 of 3");
  await run("old", "members remove bob --void");
  await run("old", "namespace allow @r all --write");
  await untilPrints("ann", "status", "@r is no longer sharded");
  await run("ann", "namespace copies @r 2");
  expect((await details("ann", "@r")).placement).toMatchObject({ copies: 2, needsJoin: false });
  await untilPrints("old", "namespace show @r", "2 of 2");
});

test("a node goes back to 4a53f3e with all that it wrote since, and is upgraded again", async () => {
  const old = buildRelease("4a53f3e");
  const builds = { ann: old };
  const { daemons, folder, start, stop, run, output, untilPrints } = await namedDaemons(
    ["ann", "bob"],
    builds,
  );
  const [here, there] = [join(folder, "here"), join(folder, "there")];
  mkdirSync(here);
  writeFileSync(join(here, "gone"), "gone");
  await run("ann", "folder add --write bob --name notes", here);
  await run("ann", "namespace create @pay");
  await run("ann", "namespace create @metrics --write all --copies 2");
  await run("ann", "council create main --voters ann");
  await untilPrints("bob", "namespace show @metrics", "2 of 2");
  await run("bob", "folder join notes", there);
  await untilFileHas(join(there, "gone"), "gone");

  const namespaces = ["default", "@pay", "@metrics"];
  const written: { value: string }[] = [];
  const write = async (value: string): Promise<void> => {
    written.unshift({ value });
    for (const ns of namespaces) {
      await run("ann", `kv put -n ${ns} k ${value}`);
      expect(JSON.parse(await run("ann", `--json kv history -n ${ns} k`))).toMatchObject({
        versions: written,
      });
    }
    writeFileSync(join(here, "plan"), value);
    await untilFileHas(join(there, "plan"), value);
  };
  const startAs = (build: string): Promise<void> => {
    builds.ann = build;
    return start("ann");
  };
  for (const value of ["first", "second"]) await write(value);
  await stop("ann");
  await startAs(root);
  await write("upgraded");
  await run("ann", "cas put leader ann");
  expect(await output("ann", "downgrade 0.2.0")).toContain("already");
  await stop("ann");
  const refused = await coterie(["up", "--no-mdns"], { build: old, dataDir: join(folder, "ann") });
  expect(refused.err).toContain("the store has schema version 6");

  expect(await run("ann", "downgrade 0.2.0")).toContain("converted 4 stores");
  rmSync(join(there, "gone"));
  // Only a reconciliation brings this key, whereas the later writes travel by gossip.
  await run("bob", "kv put missed meanwhile");
  await startAs(old);
  await untilPrints("ann", "kv get missed", /^meanwhile/);
  await write("back");
  expect(await run("ann", "cas get leader")).toMatch(/^ann/);
  await expect.poll(() => existsSync(join(here, "gone")), soon).toBe(false);

  await stop("ann");
  await startAs(root);
  await write("again");
  for (const ns of namespaces)
    expect(await run("ann", `kv undo -n ${ns} k`)).toBe("restored k: back\n");
  for (const each of [here, there])
    expect(readdirSync(each).toSorted()).toEqual([".coterie", "plan"]);
  expect((await daemons.get("bob")!.client.status()).counters).not.toHaveProperty([
    "peers.penalized",
  ]);
});
