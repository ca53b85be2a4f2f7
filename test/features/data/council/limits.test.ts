/** Councils in virtual time at their limits: full, long overtaken, or with a voter that was rolled back where it stands. */
import { expect, onTestFinished, test } from "vitest";
import { councilLimits } from "../../../../src/features/data/council/limits.ts";
import {
  listRegisters,
  readRegister,
  writeRegister,
} from "../../../../src/features/data/council/user-registers.ts";
import { type Machine, Machines } from "./machines.ts";

async function startCouncil() {
  const machines = new Machines(4, 1, undefined);
  await machines.createCouncil(3);
  const put = ({ council }: Machine, key: string, value: string | null) =>
    machines.finish(writeRegister(council, key, { value }));
  return { machines, put, all: machines.all as [Machine, Machine, Machine, Machine] };
}

function lowerLimits(limits: Partial<Record<keyof typeof councilLimits, number>>): void {
  const before = { ...councilLimits };
  Object.assign(councilLimits, limits);
  onTestFinished(() => void Object.assign(councilLimits, before));
}

const codesOf = ({ node }: Machine) => node.health.problems().map(({ code }) => code);

test("a full council says so, changes its voters, and has room soon after a deletion", async () => {
  lowerLimits({ registersMax: 5 });
  const { machines, put, all } = await startCouncil();
  const [ann, , , guest] = all;
  for (const key of "abcde") await put(ann, key, "v");
  const full = { code: "TOO_LARGE", message: expect.stringContaining("the council is full") };
  await expect(put(guest, "f", "v")).rejects.toMatchObject(full);
  await expect(
    machines.finish(guest.node.leases.acquire(guest.council, "x", 1_000)),
  ).rejects.toMatchObject(full);
  for (const machine of [ann, guest]) expect(codesOf(machine)).toEqual(["COUNCIL_FULL"]);
  await machines.finish(ann.node.councils.setVoters("main", ["0", "1"]));
  for (const key of "ab") await put(ann, key, null);
  await machines.pass(35_000);
  for (const machine of [ann, guest]) expect(codesOf(machine)).toEqual([]);
  await put(guest, "f", "v");
});

test("a voter that is full helps to read a register that it has missed", async () => {
  lowerLimits({ registersMax: 2 });
  const { machines, put, all } = await startCouncil();
  const [ann, bob, cy] = all;
  for (const [absent, key] of [
    [ann, "a"],
    [bob, "b"],
    [cy, "c"],
  ] as const) {
    absent.shutDown();
    await put(all[3], key, "v");
    machines.start(absent);
  }
  ann.shutDown();
  expect(await machines.finish(readRegister(cy.council, "c"))).toMatchObject({ value: "v" });
});

test("pages list each register once, whatever its name and however many were deleted", async () => {
  lowerLimits({ keysListed: 2 });
  const { machines, put, all } = await startCouncil();
  const kept = ["a", "a\0", "z", "\uFF5E", "\u{1F600}"];
  for (const key of kept) await put(all[0], key, "v");
  for (const key of "bcde") await put(all[0], key, null);
  const listed: string[] = [];
  for (let after: string | null = ""; after !== null;) {
    const page: Awaited<ReturnType<typeof listRegisters>> = await machines.finish(
      listRegisters(all[3].council, { prefix: "", after, limit: 9 }),
    );
    listed.push(...page.items.map(({ key }) => key));
    after = page.next;
  }
  expect(listed).toEqual(kept);
});

test("a voter whose disk was rolled back in place retires when a member that has seen more asks it", async () => {
  const { machines, put, all } = await startCouncil();
  const [ann, bob] = all;
  await put(ann, "x", "v1");
  bob.saveBackup();
  await put(ann, "x", "v2");
  await machines.finish(ann.council.status());
  for (const machine of [ann, bob]) machine.shutDown();
  bob.rollBack();
  bob.remount();
  machines.start(bob);
  await put(bob, "y", "v"); // Nobody here has seen what it forgot.
  expect(codesOf(bob)).toEqual([]);
  bob.shutDown();
  machines.start(bob);
  machines.start(ann);
  await machines.pass(1_000);
  expect(bob.node.health.problems()[0]?.message).toContain("this node was restored");
  for (const machine of [ann, bob]) expect(codesOf(machine)).toContain("COUNCIL_ROLLED_BACK");
  await machines.finish(ann.node.councils.setVoters("main", ["0", "1", "2"]));
  await machines.pass(1_000);
  expect([ann, bob].flatMap(codesOf)).toEqual([]);
});

test.for(["on", "off", "moved"])(
  "a write succeeds after others have made many, with the third voter %s",
  async (third) => {
    const { machines, put, all } = await startCouncil();
    const [ann, bob, cy] = all;
    if (third !== "on") cy.shutDown();
    if (third === "moved") {
      cy.move();
      machines.start(cy);
      await machines.pass(1_000);
    }
    await put(ann, "x", "first");
    for (let count = 0; count < 20; count++) await put(bob, "x", `${count}`);
    expect(await put(ann, "x", "last")).toMatchObject({ version: 22 });
  },
);
