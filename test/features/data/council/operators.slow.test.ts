/** What happens to the machines of a council, with real daemons. `COTERIE_TEST_BUILDS=2b4864b` fails each story but the last two. */
import { chmodSync, cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../../../src/core/codec.ts";
import { mapRegisters } from "../../../../src/features/data/council/proposing/majority.ts";
import { openStore } from "../../../../src/host/store/store.ts";
import { metaKeys } from "../../../../src/state/storage/metadata.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { root, until } from "../../../../harness/daemon-process.ts";
import { inSync, type Laptop, switchOff, switchOn } from "../../../support/laptops.ts";
import { pauseProcess } from "../../../support/paused-process.ts";
import { councilFounder, deployed, status } from "./laptop-council.ts";

const foundCouncil = councilFounder(17_641);
const leaseRoute = "PUT /v1/councils/{council}/leases/{name}";

/** Only root can mount, so the store is told that its disk had another number. */
async function renumberDisk({ dataDir }: Laptop): Promise<void> {
  const store = openStore(join(dataDir, "store"));
  const origin = JSON.parse(decodeUtf8(store.get(metaKeys.origin)!));
  const former = encodeUtf8(JSON.stringify({ ...origin, dev: `${origin.dev}1` }));
  store.transaction((tx) => tx.put(metaKeys.origin, former));
  await store.close();
}

function move({ dataDir }: Laptop): void {
  renameSync(dataDir, `${dataDir}.old`);
  cpSync(`${dataDir}.old`, dataDir, { recursive: true });
  chmodSync(dataDir, 0o700);
  rmSync(`${dataDir}.old`, { recursive: true });
}

test("a voter keeps its vote when its disk gets another device number", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"]);
  for (const value of ["v1", "v2"]) {
    await ann.stop();
    await renumberDisk(ann);
    await ann.start(0);
    expect(await deployed(ann)).toBe(`${value}\n`);
    await ann.run("cas put deployed v2");
  }
});

test("a change of voters that names an absent member by mistake changes nothing", async (context) => {
  const [ann, , cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  await cy.stop();
  const refused = await ann.attempt("council voters main ann,cy");
  expect(await deployed(ann)).toBe("v1\n");
  expect(refused).toMatchObject({ code: 7, err: expect.stringContaining("nothing was changed") });
  await ann.run("council voters main ann,bob");
});

test("status and doctor know of moved voters, and a recovery keeps their registers", async (context) => {
  const [ann, bob, cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  const held = await ann.run<{ token: string; fence: number }>("lease acquire job --ttl 1h");
  for (const laptop of [bob, cy]) {
    await laptop.stop();
    move(laptop);
    await laptop.start(0);
    await inSync(ann, bob, cy);
    const expected = laptop === bob ? "bob was restored" : "has no majority";
    await until(`status says: ${expected}`, async () => (await status(ann)).includes(expected));
  }
  expect(await ann.attempt("cas get deployed")).toMatchObject({ code: 7 });
  expect(await ann.attempt("status --check")).toMatchObject({ code: 1 });
  expect((await ann.attempt("doctor")).out).toContain("council recover main");
  expect(await bob.attempt("cas ls --stale")).toMatchObject({ out: "deployed\t1\tv1\n" });

  await ann.stop();
  await ann.start(0);
  await inSync(ann, bob, cy);
  const recover = "council recover main --voters ann,bob,cy --yes";
  expect(await bob.attempt(recover)).toMatchObject({ code: 6 });
  expect(await ann.run(`${recover} --dry-run`)).toMatchObject({ registers: 2, council: null });
  expect(await ann.attempt("cas get deployed")).toMatchObject({ code: 7 });
  const { code, err } = await ann.attempt(recover);
  expect([code, err]).toEqual([0, expect.stringContaining("any register may be stale")]);
  await inSync(ann, bob, cy);
  expect(await deployed(cy)).toBe("v1\n");
  expect(await cy.attempt("lease acquire job")).toMatchObject({ code: 1 });
  expect(await ann.attempt(`lease release job --token ${held.token}`)).toMatchObject({ code: 0 });
  expect((await cy.run<typeof held>("lease acquire job")).fence).toBeGreaterThan(1e9);
  expect(await ann.attempt(recover)).toMatchObject({ code: 1 });
  expect(await status(ann)).not.toContain("council main");
});

test("voters that return after a recovery learn that they were replaced", async (context) => {
  const [ann, bob, cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  await switchOff(bob, cy);
  expect(await ann.run("council recover main --voters ann --yes")).toMatchObject({
    missing: ["bob", "cy"],
  });
  await ann.run("cas put deployed v2");
  await switchOn(0, bob, cy);
  await inSync(ann, bob, cy);
  for (const laptop of [bob, cy]) {
    expect(await deployed(laptop)).toBe("v2\n");
    expect(JSON.stringify(laptop.daemon.log())).toContain("the council was replaced");
  }
});

test("a swap during which the daemon is killed is unknown, in the library and on the command line", async (context) => {
  const [ann, bob] = await foundCouncil(context, ["ann", "bob"]);
  await ann.run("cas put other v1");
  const route = "PUT /v1/councils/{council}/registers/{key}";
  const { client } = ann.daemon;
  await client.request("GET /v1/status"); // The swap reuses this connection.
  await pauseProcess(bob.daemon.pid);
  const json = { ifValue: "v1", value: "v2" };
  const swaps = Promise.allSettled([
    client.request(route, { council: "main", key: "other", json }),
    ann.attempt("cas swap deployed v1 v2"),
  ]);
  await until("the first voter has accepted both", async () => {
    const reads = ["other", "deployed"].map((key) =>
      client.request("GET /v1/councils/{council}/registers/{key}", {
        council: "main",
        key,
        query: { stale: true },
      }),
    );
    return (await Promise.all(reads)).every(({ value }) => value === "v2");
  });
  await ann.daemon.kill();
  expect(await swaps).toMatchObject([{ reason: { code: "UNKNOWN" } }, { value: { code: 4 } }]);
});

test("released leases hide no held one, also while they cannot be collected", async (context) => {
  const [ann, , cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  await cy.stop();
  const { client } = ann.daemon;
  const names = Array.from({ length: 1_050 }, (_, index) => `a${index}`);
  await mapRegisters(names, async (name) => {
    const { token } = await client.request(leaseRoute, { council: "main", name, json: {} });
    const route = "DELETE /v1/councils/{council}/leases/{name}";
    await client.request(route, { council: "main", name, query: { token } });
  });
  await ann.run("lease acquire z --ttl 1h");
  expect(await ann.run("lease ls")).toMatchObject({ leases: [{ name: "z" }] });
  expect(await ann.attempt("lease release z --token wrong")).toMatchObject({ code: 1 });
});

test("a lease that has expired is not held again after a restart", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"]);
  const leftMs = async () =>
    (await ann.run<{ leases: { leftMs: number }[] }>("lease ls")).leases[0]?.leftMs ?? 0;
  await ann.run("lease acquire nightly --ttl 8s");
  await until("it has expired", async () => (await leftMs()) === 0);
  await ann.stop();
  await ann.start(0);
  expect(await leftMs()).toBe(0);
});

test("an upgrade keeps the vote although the disk is renumbered, and so does a downgrade", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"], buildRelease(lastRelease));
  await ann.stop();
  await renumberDisk(ann);
  for (const build of [root, buildRelease(lastRelease), root]) {
    ann.build = build;
    await ann.start(0);
    expect(await deployed(ann)).toBe("v1\n");
    await ann.run("cas put deployed v1");
    await ann.stop();
  }
});
