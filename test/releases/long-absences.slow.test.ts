/** What 0.4.0 has left behind after long absences. */
import { expect, test, vi } from "vitest";
import { until } from "../../harness/daemon-process.ts";
import {
  deleteDuringAbsence,
  expectKeys,
  inSync,
  loseAllButOneCopy,
  meetOn,
  switchOff,
  switchOn,
} from "../support/laptops.ts";
import { oldLaptops } from "./old-laptops.ts";

vi.setConfig({ testTimeout: 600_000 });
const released = { firstPort: 17_521, release: "2b4864b" };

test("two nodes that 0.4.0 left unequal converge after an upgrade", async (context) => {
  const laptops = await oldLaptops(context, {
    ...released,
    name: "unequal",
    members: ["ann", "bob"],
    async write([ann, bob]) {
      for (const line of ["kv put gone v", "kv put kept v", "kv del gone"]) await ann.run(line);
      await inSync(ann, bob);
      await switchOff(ann, bob);
      await meetOn([10, 20], ann, bob);
      await meetOn([33], ann);
      await Promise.all([ann.start(36), bob.start(36)]);
      const statuses = () =>
        Promise.all([ann, bob].map(({ daemon }) => daemon.client.request("GET /v1/status")));
      await until("both have tried", async () => {
        return (await statuses()).every(({ sync }) => sync.sessions > 2);
      });
      expect((await statuses()).map(({ sync }) => sync.lastEqualAt)).toEqual([null, null]);
    },
  });
  await switchOn(400, ...laptops);
  await expectKeys(["kept"], ...laptops);
});

test("after a holiday and an upgrade, a laptop keeps its unsent changes and brings nothing back", async (context) => {
  const laptops = await oldLaptops(context, {
    ...released,
    name: "holiday",
    members: ["ann", "bob", "old"],
    async write([ann, bob, old]) {
      await ann.run("kv put unwanted v");
      await deleteDuringAbsence(ann, bob, old);
      await old.start(1);
      for (const line of ["kv put unsent v", "kv del unwanted"]) await old.run(line);
    },
  });
  await switchOn(56, laptops[0], laptops[1]);
  await laptops[2].start(56);
  await expectKeys(["kept", "unsent"], ...laptops);
});

test("the false claim of a repair by 0.4.0 does not erase the last copy", async (context) => {
  const [ann, bob, carl] = await oldLaptops(context, {
    ...released,
    name: "false-claim",
    members: ["ann", "bob", "carl"],
    write: (laptops) => loseAllButOneCopy(...laptops),
  });
  await switchOn(20, ann, carl);
  for (const line of ["kv put other v", "kv del other"]) await ann.run(line);
  await switchOff(ann, carl);
  await meetOn([30], ann, carl);
  await switchOn(100, ann, carl);
  await bob.start(100);
  await expectKeys(["last"], ann, bob, carl);
});
