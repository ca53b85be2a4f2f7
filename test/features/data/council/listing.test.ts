/** `cas ls` in virtual time. Machine 3 is no voter. */
import { expect, test } from "vitest";
import { councilLimits } from "../../../../src/features/data/council/limits.ts";
import {
  listRegisters,
  type RegisterView,
  writeRegister,
} from "../../../../src/features/data/council/user-registers.ts";
import { type Machine, Machines } from "./machines.ts";

/** The first `keysOnly` voters ignore the request for registers. */
async function startCouncil(keysOnly = 0) {
  const machines = new Machines(4, 1, undefined);
  await machines.createCouncil(3);
  const guest = machines.find("3");
  const asked: string[] = [];
  const ask = machines.ask.bind(machines);
  machines.ask = (from, peer, council, kind, question) => {
    if (from === guest) asked.push(kind);
    const sent = Number(peer) < keysOnly ? { ...question, registers: undefined } : question;
    return ask(from, peer, council, kind, sent);
  };
  const put = (key: string, value: string | null) =>
    machines.finish(writeRegister(guest.council, key, { value }));
  const pages = async (limit = 1_000, isStale = false): Promise<RegisterView[][]> => {
    const all: RegisterView[][] = [];
    for (let after: string | null = ""; after !== null;) {
      const listing = listRegisters(guest.council, { prefix: "", after, limit }, isStale);
      const page: Awaited<typeof listing> = await machines.finish(listing);
      all.push(page.items);
      after = page.next;
    }
    return all;
  };
  return { machines, guest, asked, put, pages };
}

const textOf = (pages: RegisterView[][]): string[] =>
  pages.flat().map(({ key, value }) => `${key}=${value}`);

test.each([false, true])("a page takes one question to each voter; stale: %s", async (isStale) => {
  const { machines, asked, put, pages } = await startCouncil();
  for (let at = 0; at < 20; at++) await put(`k${at}`, "v");
  await machines.pass(1_000);
  asked.length = 0;
  expect((await pages(10, isStale)).map(({ length }) => length)).toEqual([10, 10]);
  expect(asked).toEqual(Array(6).fill("list"));
});

test("any majority lists the latest values, although each voter has missed some", async () => {
  for (const absent of ["0", "1", "2"]) {
    const { machines, put, pages } = await startCouncil();
    const without = async (machine: Machine, work: () => Promise<unknown>): Promise<void> => {
      machine.shutDown();
      await work();
      machines.start(machine);
    };
    const voters = machines.all.slice(0, 3);
    for (const voter of voters) {
      const { peer } = voter;
      for (const key of ["changed", "deleted"]) await put(`${key}${peer}`, "old");
      await without(voter, async () => {
        await put(`changed${peer}`, "new");
        await put(`deleted${peer}`, null);
        await put(`added${peer}`, "new");
      });
    }
    const expected = ["added", "changed"].flatMap((key) =>
      voters.map(({ peer }) => `${key}${peer}=new`),
    );
    await without(machines.find(absent), async () => {
      expect(textOf(await pages(2))).toEqual(expected);
    });
  }
});

test("a voter that sends only keys does not count", async () => {
  const { put, pages } = await startCouncil(2);
  await put("k", "v");
  await expect(pages()).rejects.toMatchObject({ code: "NO_QUORUM" });
});

test("bytes bound a page, and no register is left out", async () => {
  const { put, pages } = await startCouncil();
  const { listedBytesMax, valueBytesMax } = councilLimits;
  const keys = Array.from({ length: 40 }, (_, at) => `k${100 + at}`);
  for (const key of keys) await put(key, "v".repeat(valueBytesMax));
  for (const isStale of [false, true]) {
    const all = await pages(1_000, isStale);
    expect(all.flat().map(({ key }) => key)).toEqual(keys);
    const most = listedBytesMax / valueBytesMax;
    expect(Math.max(...all.map(({ length }) => length))).toBeLessThanOrEqual(most);
  }
});

test("a voter that hangs delays a page only briefly, and two make it fail", async () => {
  const { machines, put, pages } = await startCouncil();
  await put("k", "v");
  machines.find("0").pause();
  const beganMs = machines.time.nowMs;
  expect(textOf(await pages())).toEqual(["k=v"]);
  expect(machines.time.nowMs - beganMs).toBeLessThan(councilLimits.roundMs);
  machines.find("1").pause();
  await expect(pages()).rejects.toMatchObject({ code: "NO_QUORUM" });
});

test.each([
  ["a", ["b1", "b2"]],
  ["b1", ["b2"]],
  ["c", []],
])("the prefix b has the right registers after %s", async (after, expected) => {
  const { machines, guest, put } = await startCouncil();
  for (const key of ["a1", "b1", "b2", "c1"]) await put(key, "v");
  const listing = listRegisters(guest.council, { prefix: "b", after, limit: 9 });
  expect((await machines.finish(listing)).items.map(({ key }) => key)).toEqual(expected);
});
