/** Untrusted members in a large group, and over a long time. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { setClockOfTest } from "../../../support/clock-of-test.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup } from "../../files/keepers/group.ts";
import { decodeTicket, ticketPeers } from "../../../../src/core/ticket.ts";

const patient = { timeout: 600_000 };
const dayMs = 86_400_000;

test(
  "two laptops that meet only through a keeper for a year lose nothing, and are not warned",
  patient,
  async () => {
    const { notesOf, run, start, stop, untilPrints } = await keeperGroup(["ann"]);
    const ticket = await vi.waitUntil(async () => {
      const text = (await run("ann", "invite")).trim();
      return new Set(ticketPeers(decodeTicket(text).addresses)).size === 2 && text;
    }, soon);
    write(notesOf("ann"), { first: "first" });
    await run("ann", "folder add --name notes", notesOf("ann"));
    await run("ann", "namespace create @pay --write all");
    for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
    await run("ann", "sync");
    await stop("ann");
    // Even the join passes through the keeper.
    await start("bob", ["--name", "bob", "--join", ticket]);
    await untilPrints("vps", "kv ls -n sys", "/requests/");
    await stop("bob");
    await start("ann");
    await untilPrints("ann", "members", /vps.*alive/);
    await run("ann", "sync");
    await stop("ann");
    await start("bob");
    await run("bob", "folder join notes", notesOf("bob"));
    await run("bob", "namespace join @pay");
    await run("bob", "sync");
    await stop("bob");

    const files: Record<string, string> = { first: "first" };
    const startMs = Date.now();
    for (let turn = 1; turn <= 14; turn++) {
      const laptop = turn % 2 === 1 ? "ann" : "bob";
      await stop("vps");
      setClockOfTest(startMs + turn * 27 * dayMs);
      for (const name of ["vps", laptop]) await start(name);
      await untilPrints(laptop, "members", /vps.*alive/);
      await run(laptop, "sync");
      expect(treeOf(notesOf(laptop)), `turn ${turn}`).toEqual(files);
      const keys = Object.keys(files).filter((name) => name !== "first");
      expect((await run(laptop, "kv ls -n @pay")).split("\n").filter(Boolean)).toEqual(
        keys.toSorted(),
      );
      const [added, gone] = [`turn-${turn}`, turn % 3 === 0 ? `turn-${turn - 1}` : undefined];
      write(notesOf(laptop), { [added]: (files[added] = laptop) });
      await run(laptop, `kv put -n @pay ${added} ${laptop}`);
      if (gone !== undefined) {
        rmSync(join(notesOf(laptop), gone));
        delete files[gone];
        await run(laptop, `kv del -n @pay ${gone}`);
      }
      await run(laptop, "sync");
      for (const name of ["vps", laptop]) {
        const { problems } = JSON.parse(await run(name, "status --check --json"));
        expect(problems, `${name} in turn ${turn}`).toEqual([]);
      }
      await stop(laptop);
    }
  },
);

test("a group of 14 with two untrusted members splits and heals", patient, async () => {
  const { daemons, run, start, stop, untilPrints } = await namedDaemons(["n0"]);
  await stop("n0");
  await start("n0", ["--enable-faults"]);
  const trusted = Array.from({ length: 12 }, (_, at) => `n${at}`);
  for (const name of [...trusted.slice(1), "u0", "u1"]) {
    const { ticket } = JSON.parse(
      await run("n0", `--json invite${name[0] === "u" ? " --untrusted" : ""}`),
    );
    await start(name, ["--name", name, "--join", ticket, "--enable-faults"]);
  }
  const peerOf = (name: string): string => daemons.get(name)!.info.peerId;
  const block = async (side: readonly string[], others: readonly string[]): Promise<void> => {
    const json = { blockedPeers: others.map(peerOf) };
    for (const name of side) await daemons.get(name)!.client.request("PUT /v1/faults", { json });
  };
  const untilAllHave = async (side: readonly string[], key: string): Promise<void> => {
    for (const name of side.filter((each) => trusted.includes(each)))
      await untilPrints(name, "kv ls", key);
  };
  for (const name of daemons.keys())
    await untilPrints(name, "status", /14 (trusted )?members|12 trusted/);
  const sides = [0, 1].map((at) => [...trusted.slice(6 * at, 6 * at + 6), `u${at}`]);
  for (const at of [0, 1]) await block(sides[at]!, sides[1 - at]!);
  for (const [at, side] of sides.entries()) {
    await untilPrints(side[0]!, "status", "have failed");
    await run(side[0]!, `kv put side-${at} 1`);
    await untilAllHave(side, `side-${at}`);
  }
  expect(await run("n0", "kv ls")).toBe("side-0\n");
  await block(sides.flat(), []);
  for (const key of ["side-0", "side-1"]) await untilAllHave(trusted, key);
  for (const name of ["n3", "u0"])
    await expect
      .poll(() => run(name, "members"), { ...soon, timeout: 120_000 })
      .not.toMatch(/failed|suspect/);
  for (const name of trusted.slice(0, 4)) await run(name, "sync --all --timeout 60s");
  for (const name of ["u0", "u1"])
    await untilPrints(name, "kv ls", "cannot read namespace default");
});
