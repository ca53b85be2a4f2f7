/** Life stories of real daemons: a returning laptop erases nothing, brings nothing back, and converges. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { until } from "../../harness/daemon-process.ts";
import {
  deleteDuringAbsence,
  expectKeys,
  foundGroup,
  inSync,
  loseAllButOneCopy,
  meetOn,
  switchOff,
  switchOn,
} from "../support/laptops.ts";

vi.setConfig({ testTimeout: 600_000 });
const ports = { firstPort: 17_511 };
const three = ["ann", "bob", "old"] as const;

test("after a repair, a returning member gives the last copy back", async (context) => {
  const [ann, bob, carl] = await foundGroup(context, ["ann", "bob", "carl"], ports);
  await loseAllButOneCopy(ann, bob, carl);
  await switchOn(16, ann, carl);
  expect(await ann.keys()).toEqual([]);
  await bob.start(16);
  await expectKeys(["last"], ann, bob, carl);
});

test("after a repair, a removed machine stays removed", async (context) => {
  const [ann, bob, carl, eve] = await foundGroup(context, ["ann", "bob", "carl", "eve"], ports);
  await switchOff(carl, eve);
  const before = await ann.keys("roster");
  await ann.run("members remove eve --yes");
  const [removal] = (await ann.keys("roster")).filter((key) => !before.includes(key));
  await inSync(ann, bob);
  await switchOff(bob);
  await switchOff(ann);
  await ann.lose(removal!);
  await meetOn([1, 10], ann, carl);
  await switchOn(16, ann, carl);
  expect(await ann.keys("roster")).not.toContain(removal);
  await bob.start(16);
  await inSync(ann, bob, carl);
  for (const laptop of [ann, bob, carl]) expect(await laptop.keys("roster")).toContain(removal);
  expect((await carl.attempt("members")).out).not.toContain("eve");
});

test("nothing comes back if the first neighbour has just started alone", async (context) => {
  const [ann, bob, old] = await foundGroup(context, three, ports);
  await deleteDuringAbsence(ann, bob, old);
  await ann.start(41);
  await old.start(41);
  await expectKeys(["kept"], ann, old);
});

test("nothing comes back after the group was on holiday", async (context) => {
  const [ann, bob, old] = await foundGroup(context, three, ports);
  await deleteDuringAbsence(ann, bob, old);
  await switchOn(56, ann, bob);
  await old.start(56);
  await expectKeys(["kept"], ann, bob, old);
});

test("nothing comes back from a laptop that was backed up and restored first", async (context) => {
  const [ann, bob, old] = await foundGroup(context, three, ports);
  await deleteDuringAbsence(ann, bob, old);
  await old.start(41);
  await old.backUp();
  await old.stop();
  await old.restore();
  await switchOn(41, ann, bob);
  await old.start(41);
  await expectKeys(["kept"], ann, bob, old);
});

test("nothing comes back from a laptop whose clock stood still", async (context) => {
  const [ann, bob, old] = await foundGroup(context, three, ports);
  await deleteDuringAbsence(ann, bob, old);
  await switchOn(41, ann, bob);
  await old.start(0);
  await until("it has had some sessions", async () => {
    return (await old.daemon.client.request("GET /v1/status")).sync.sessions > 3;
  });
  old.setClock(41);
  await expectKeys(["kept"], ann, bob, old);
});

test("two laptops that were apart for 16 days become equal, and collect deletions", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  for (const line of ["kv put gone v", "kv put kept v", "kv del gone"]) await ann.run(line);
  await inSync(ann, bob);
  const entries = async () => (await bob.daemon.client.request("GET /v1/status")).state.entries;
  const withDeletion = await entries();
  await switchOff(ann, bob);
  await meetOn([10, 20], ann, bob);
  await meetOn([33], ann);
  await switchOn(36, ann, bob);
  await expectKeys(["kept"], ann, bob);
  expect(await entries()).toBe(withDeletion - 1);
});

test("two groups that stay apart keep each other's deletions", async (context) => {
  const all = await foundGroup(context, ["ann", "bob", "cat", "dan"], ports);
  const [ann, bob, cat, dan] = all;
  for (const key of ["here", "kept", "there"]) await ann.run(`kv put ${key} v`);
  await inSync(...all);
  await switchOff(...all);
  for (const [key, ...side] of [
    ["here", ann, bob],
    ["there", cat, dan],
  ] as const) {
    await switchOn(1, ...side);
    await side[0].run(`kv del ${key}`);
    await switchOff(...side);
    await meetOn([14, 28, 40], ...side);
  }
  await switchOn(41, ...all);
  await expectKeys(["kept"], ...all);
});

test("a restored node says that it is outdated, and saves what it drops for import", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  for (const line of ["kv put gone v", "kv put kept v", "set add fruits fig"]) await ann.run(line);
  await inSync(ann, bob);
  await bob.backUp();
  for (const line of ["kv del gone", "set rm fruits fig"]) await ann.run(line);
  await inSync(ann, bob);
  await switchOff(ann, bob);
  await meetOn([54], ann, bob);
  await bob.restore();
  await bob.start(55);
  expect((await bob.attempt("status")).out).toMatch(/outdated: it has not been in sync/);
  await bob.run("kv put unsent v");
  await ann.start(55);
  await expectKeys(["kept", "unsent"], ann, bob);

  const folder = join(bob.dataDir, "dropped");
  const file = join(folder, readdirSync(folder)[0]!);
  const status = await bob.attempt("status --check");
  expect(status).toMatchObject({ code: 0, out: expect.stringContaining(file) });
  expect(status.out).not.toContain("outdated");
  await bob.run("import", file);
  await expectKeys(["gone", "kept", "unsent"], ann, bob);
  expect((await ann.attempt("set ls fruits")).out).toContain("fig");
  rmSync(file);
  expect((await bob.attempt("status")).out).not.toContain("dropped");
});

test("members that stay connected but unequal fail status --check", async (context) => {
  const [ann, bob, carl] = await foundGroup(context, ["ann", "bob", "carl"], ports);
  // Carl refuses most of Ann's values, while she is in sync with Bob.
  for (const line of ["config set state.quota 1MiB", "config reload"]) await carl.run(line);
  for (let key = 0; key < 12; key++) await ann.run(`kv put ${key}`, "x".repeat(100_000));
  await expect
    .poll(() => ann.attempt("status --check"), { timeout: 150_000, interval: 3_000 })
    .toMatchObject({ code: 1, out: expect.stringMatching(/carl is connected, but cannot get/i) });
  for (const line of ["config unset state.quota", "restart --wait-healthy"]) await carl.run(line);
  await inSync(ann, bob, carl);
  await expect.poll(() => ann.attempt("status --check")).toMatchObject({ code: 0 });
});
