import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { racePaths } from "../../../src/net/paths/race.ts";
import { virtualClock } from "../fixture.ts";

/** Each address is named after what happens there. Returns the handshakes with their times. */
async function run(direct: string[], relayed: (nowMs: number) => string[], web: string[] = []) {
  const clock = virtualClock();
  const dials: string[] = [];
  let isUp = false;
  const race = racePaths({
    clock,
    direct,
    web,
    relayed: () => relayed(clock.monotonicMs()),
    async probe(address) {
      if (address.startsWith("dropped")) await clock.sleep(3_000);
      if (/^(dropped|closed)/.test(address)) throw new CoterieError("UNREACHABLE", address);
    },
    async dial(address) {
      dials.push(`${address} ${clock.monotonicMs()}`);
      await clock.sleep(/^(hangs|slow)/.test(address) ? 4_000 : 100);
      if (!/^(works|slow)/.test(address))
        throw new CoterieError(address === "rejects" ? "REFUSED" : "UNREACHABLE", address);
      isUp = true;
    },
    isAnswered: () => dials.some((dial) => dial.startsWith("slow")),
    isOver: () => isUp,
  });
  for (let step = 0; step < 50; step++) {
    await new Promise(setImmediate);
    await new Promise(setImmediate);
    await clock.pass(100);
  }
  return { dials, failed: [...(await race).keys()] };
}

test.each([
  ["stale addresses do not delay one that works", ["dropped", "dropped-too", "works"], ["works 0"]],
  ["a slow handshake that gets answers keeps its turn", ["slow", "works"], ["slow 0"]],
  ["one handshake is enough", ["works", "works-too"], ["works 0"]],
  ["a relay waits briefly for direct addresses", ["dropped"], ["works-relayed 300"]],
  ["a relay does not wait for a closed port", ["closed"], ["works-relayed 0"]],
  ["a handshake that hangs loses its turn", ["hangs"], ["hangs 0", "works-relayed 2100"]],
  ["a rejection ends the race", ["rejects", "works"], ["rejects 0"]],
])("%s", async (_name, direct, dials) => {
  expect(await run(direct, () => ["works-relayed"])).toMatchObject({ dials });
});

test.each([
  ["is not dialled if TCP works", ["works"], ["works-web"], ["works 0"]],
  ["follows TCP, ahead of relays", ["dropped"], ["works-web"], ["works-web 500"]],
  ["does not wait for a closed port", ["closed"], ["works-web"], ["works-web 0"]],
  ["does not wait for a turn", ["hangs", "hangs-too"], ["works-web"], ["hangs 0", "works-web 500"]],
  ["gets no probe", [], ["closed-web"], ["closed-web 0", "works-relayed 100"]],
  ["that hangs yields to the next", [], ["hangs", "works-web"], ["hangs 0", "works-web 500"]],
  ["that hangs yields to a relay", ["dropped"], ["hangs"], ["hangs 500", "works-relayed 800"]],
])("a web address %s", async (_name, direct, web, dials) => {
  expect(await run(direct, () => ["works-relayed"], web)).toMatchObject({ dials });
});

test("a neighbour that connects during the race is asked to relay", async () => {
  const { dials } = await run(["dropped"], (nowMs) => (nowMs > 1_000 ? ["works"] : []));
  expect(dials).toEqual(["works 1200"]);
});

test("a lost race names every path", async () => {
  const { failed } = await run(["dropped", "closed", "stranger"], () => ["relay"]);
  expect(failed).toEqual(["closed", "stranger", "relay", "dropped"]);
});
