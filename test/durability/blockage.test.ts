import { expect, test } from "vitest";
import { type Lack, nothing } from "../../src/durability/amount.ts";
import { isBlocked } from "../../src/durability/blockage.ts";
import type { MemberProgress } from "../../src/durability/data-sync.ts";
import { decodeLack, encodeLack } from "../../src/durability/messages.ts";
import { because } from "../../src/durability/reasons.ts";
import { Group } from "./group.ts";

const lack = (code: Parameters<typeof because>[0]): Lack => ({ ...nothing, ...because(code) });
const unmounted = lack("unknownDirectory");

test.each([
  ["it is still scanning", "scanning"],
  ["the folder is paused", "paused"],
  ["the folder has stopped", "stopped"],
  ["the folder has stopped: its namespace is gone from this node", "orphaned"],
  ["the folder has stopped: its directory was replaced", "unknownDirectory"],
  ["the block store could not be opened (STORE_CORRUPT)", "noBlockStore"],
  ["a plugin's words", undefined],
])("the released text %j has the code %s", (reason, code) => {
  expect(decodeLack(encodeLack({ ...nothing, reason }))).toMatchObject({ reason, code });
});

test.each<[string, boolean, Partial<MemberProgress>]>([
  ["has paused", true, { lacks: lack("paused") }],
  ["had paused, and is offline", false, { lacks: lack("paused"), contact: "offline" }],
  ["had paused before this run", false, { lacks: lack("paused"), isChecked: false }],
  ["has no disk", true, { lacks: unmounted, offers: unmounted }],
  ["has its disk back", false, { lacks: unmounted }],
  ["is scanning", false, { offers: lack("scanning") }],
  ["has no copy yet", false, { lacks: lack("noCopy") }],
  ["is a full keeper", true, { lacks: lack("keeperFull") }],
  ["was full, and takes data again", false, { lacks: lack("keeperFull"), activity: "uploading" }],
  ["is a keeper that a writer may yet reseal", false, { lacks: lack("notSealed") }],
  ["gives an unknown reason", false, { lacks: { ...nothing, reason: "later" } }],
])("a member that %s blocks a sync: %s", (_, expected, given) => {
  const flags = { isRequired: false, isDone: false, isChecked: true };
  const member: MemberProgress = {
    peer: "bob",
    contact: "online",
    lacks: nothing,
    offers: nothing,
    ...flags,
    ...given,
  };
  const data = {
    id: "f",
    kind: "folder",
    name: "f",
    copies: 0,
    copiesWanted: 1,
    withheld: nothing,
  };
  const progress = { ...data, phase: "waiting", members: [member] } as const;
  const now = { hasSnapshot: true, withheldNow: nothing };
  expect(isBlocked(progress, { ...now, hasFixedHolders: true })).toBe(expected);
  expect(isBlocked(progress, { ...now, hasFixedHolders: false })).toBe(false);
});

test("too few holders end a sync, but only once the members' news has arrived", async () => {
  const { members } = new Group(2);
  const ann = members[0]!;
  const bob = members[1]!;
  ann.more = [{ ...ann.data, id: "pay", hasFixedHolders: true, holders: () => new Map() }];
  ann.put("a");
  ann.sendTo(bob);
  bob.put("perhaps a join");
  const sync = () => ann.sync({ select: ({ id }) => id === "pay" });
  expect(await sync()).toMatchObject({ outcome: "timeout", isBlocked: false });
  bob.sendTo(ann);
  expect(await sync()).toMatchObject({ outcome: "timeout", isBlocked: true });
});
