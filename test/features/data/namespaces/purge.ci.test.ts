/** What `namespace purge` and `namespace rm` refuse, and what a purge warns of. */
import { describe, expect, test, vi } from "vitest";
import { parsePrivateName } from "../../../../src/core/ids.ts";
import type { PeerId } from "../../../../src/core/ports.ts";
import type { DataReport } from "../../../../src/durability/auditor.ts";
import { purgeNamespace } from "../../../../src/features/data/namespaces/manage.ts";
import { purgeLosses } from "../../../../src/features/data/namespaces/purge-losses.ts";
import { removeNamespace } from "../../../../src/features/data/namespaces/remove.ts";
import type { PolicyWrite } from "../../../../src/private-namespaces/policies.ts";
import type { Policy } from "../../../../src/private-namespaces/policy.ts";
import { removalWrites } from "../../../../src/private-namespaces/removal.ts";
import {
  admin,
  copyOn,
  Group,
  type Holder,
  id,
  peerOf,
  policyOf,
  refillingReader,
  rule,
  sharded,
} from "../../../private-namespaces/fixture.ts";
import { takeViolations } from "../../../support/violations.ts";
import { reportOf } from "../../safety/losses/fixture.ts";

const { signal } = new AbortController();
const whole = `namespace/${id}`;

/** The commands of a holder's node. `acts` lists what they did, and tests change `facts`. */
function commandsOf(group: Group, holder: Holder) {
  const { held, peer: self, clock } = holder;
  const acts: string[] = [];
  const written: PolicyWrite[] = [];
  const facts = {
    hasCopy: true,
    hasJoined: true,
    namesakes: [] as Policy[],
    down: [] as PeerId[],
    silent: [] as PeerId[],
    obstacle: undefined as string | undefined,
    reports: [] as (DataReport & { includes?: string })[],
  };
  const handOver = held.handOver.bind(held);
  vi.spyOn(held, "handOver").mockImplementation(() => handOver(holder.wait));
  const scopes = {
    self,
    get: () => (facts.hasCopy ? held : undefined),
    hasJoined: (policy: Policy) => facts.hasJoined && policy === group.policy,
    purge: async () => acts.push("purge"),
    unjoin: async () => acts.push("unjoin"),
    isDeleting: () => false,
    checkReadable: () => undefined,
    remover: { obstacleOf: () => facts.obstacle, reconsider: () => acts.push("reconsider") },
    needs: { of: () => [] },
    policies: {
      all: () => [group.policy, ...facts.namesakes],
      removed: () => [],
      write: async (writes: PolicyWrite[]) => written.push(...writes),
    },
  };
  const members = {
    all: () => [],
    name: () => undefined,
    metadata: () => undefined,
    isDown: (peer: PeerId) => facts.down.includes(peer),
  };
  const check = async ({ select }: { select: (data: object) => boolean }) =>
    facts.reports.filter(select);
  const ping = async (peer: PeerId) => facts.silent.includes(peer) && expect.fail("no answer");
  const node = { scopes, members, durability: { check, dataSets: () => [] } };
  const context = { clock, net: { self, ping }, node } as never;
  return {
    acts,
    facts,
    written,
    purge: (name = "@pay", force = false) =>
      group.finish(purgeNamespace(context, parsePrivateName(name)!, { force, signal })),
    remove: (name = "@pay", dryRun = false) =>
      group.finish(removeNamespace(context, parsePrivateName(name)!, { dryRun, signal })),
    async losses(name: string, force: boolean) {
      const { losses } = await purgeLosses(context, parsePrivateName(name)!, { force, signal });
      return losses.map((loss) => `${loss.name} ${loss.risk}`);
    },
  };
}

/** The creator has a key, and is connected to another writer. */
async function connected() {
  const group = new Group();
  const [ann, bob] = [group.add(3), group.add(4)];
  await ann.put("key");
  ann.connect(bob);
  await group.pass(1_000);
  return { group, ann, bob, ...commandsOf(group, ann) };
}

async function withStoreSetAside() {
  const group = new Group();
  const reader = await refillingReader(group, group.add(3));
  await group.pass(1_000);
  const generations = (): number[] => reader.stores.disks.map(({ generation }) => generation);
  return { group, reader, generations, ...commandsOf(group, reader) };
}

describe("purge", () => {
  test("needs a writer that has the same, or --force", async () => {
    const { ann, bob, acts, purge } = await connected();
    ann.net.disconnect(bob.net);
    await expect(purge()).rejects.toMatchObject({ hint: expect.stringMatching(/^connect to/) });
    expect(acts).toEqual([]);
    await purge("@pay", true);
    expect(acts).toEqual(["purge"]);
  });

  test("of a writer's copy also needs its entries on another disk", async () => {
    const { ann, acts, facts, purge } = await connected();
    facts.reports = [reportOf(whole, 1)];
    await expect(purge()).rejects.toThrow("may be the only copy");
    await ann.put("it takes writes again");
    facts.reports = [reportOf(whole, 0), reportOf("another", 1)];
    await purge();
    expect(acts).toEqual(["purge"]);
  });

  test("of a reader's copy needs no audit, even if it is sharded", async () => {
    const { group, ann, acts, facts, purge } = await connected();
    group.set(sharded(1), rule(ann.peer, "read"));
    facts.reports = [reportOf(whole, 1)];
    await purge();
    expect(acts).toEqual(["purge", "unjoin"]);
  });

  test("of a denied member's copy needs --force", async () => {
    const { group, ann, purge } = await connected();
    group.set(rule(ann.peer, "none"));
    await expect(purge()).rejects.toMatchObject({ hint: "export the data and add --force" });
  });

  test("of a placed copy needs --force, and without a copy only unbinds the name", async () => {
    const { group, ann, acts, facts, purge } = await connected();
    group.set(sharded(1));
    await expect(purge()).rejects.toMatchObject({ hint: expect.stringContaining("drain") });
    group.set({ author: ann.peer, name: "joined", fields: { on: true, keep: true } });
    await expect(purge()).rejects.toMatchObject({ hint: expect.stringMatching(/^stop keeping/) });
    await purge("@pay", true);
    facts.hasCopy = false;
    await purge();
    expect(acts).toEqual(["purge", "unjoin", "unjoin"]);
  });

  test("of a namespace that is not joined, or of a store that does not exist, fails", async () => {
    const { acts, facts, purge } = await connected();
    await expect(purge("@pay.old-1", true)).rejects.toThrow("no such copy");
    facts.hasCopy = facts.hasJoined = false;
    await expect(purge("@pay", true)).rejects.toThrow("has not joined");
    expect(acts).toEqual([]);
  });

  test("of a store that was set aside needs its name and --force, and deletes no other", async () => {
    const { group, acts, generations, purge } = await withStoreSetAside();
    group.set(sharded(1));
    await expect(purge()).rejects.toThrow("has writes that no writer has");
    await expect(purge("@pay.old-1")).rejects.toMatchObject({
      hint: "export the data and add --force",
    });
    expect(generations()).toEqual([1, 2]);
    await purge("@pay.old-1", true);
    expect([generations(), acts]).toEqual([[2], []]);
  });

  test("of a store that was set aside lets a removal go on", async () => {
    const { group, acts, purge } = await withStoreSetAside();
    group.set({ ...removalWrites(group.policy, [admin], undefined, 0)[0]!, author: admin });
    await purge("@pay.old-1", true);
    await purge("@pay", true);
    expect(acts).toEqual(["reconsider", "purge"]);
  });

  test("of a denied member's last store leaves an earlier one, unless it is of the whole namespace", async () => {
    const { group, reader, acts, generations, purge } = await withStoreSetAside();
    group.set(rule(reader.peer, "none"));
    await expect(purge("@pay.old-2", true)).rejects.toThrow("has writes that no writer has");
    await purge("@pay", true);
    await purge("@pay.old-1", true);
    await purge("@pay.old-2", true);
    expect([generations(), acts]).toEqual([[2], ["purge", "purge"]]);
  });

  test("stops if a copy wrongly claims to be handed over", async () => {
    const { group, ann, acts, purge } = await connected();
    group.set(rule(ann.peer, "read"));
    vi.spyOn(ann.held, "handOver").mockResolvedValue(true);
    await expect(purge()).rejects.toThrow("invariant");
    expect(takeViolations()).toEqual(["a copy is purged only by force, or after a handover"]);
    expect(acts).toEqual([]);
  });

  test("warns of the data that goes with the copy, and of no other", async () => {
    const { group, bob, facts, losses } = await connected();
    group.set(rule(bob.peer, "read"));
    facts.reports = [
      { ...reportOf("folder", 1), includes: whole },
      reportOf(whole, 1, "online", "entries"),
      reportOf(`${whole}/1`, 1, "online", "old"),
      reportOf("another", 1),
    ];
    expect(await losses("@pay", false)).toEqual(["folder lastCopy"]);
    expect(await losses("@pay", true)).toEqual([
      ...["folder", "entries", "old"].map((name) => `${name} lastCopy`),
      "@pay lastWriter",
    ]);
    expect(await losses("@pay.old-1", false)).toEqual([]);
    expect(await losses("@pay.old-1", true)).toEqual(["old lastCopy"]);
    facts.hasCopy = false;
    expect(await losses("@pay", true)).toEqual([]);
    facts.hasJoined = false;
    await expect(losses("@pay", true)).rejects.toThrow("has not joined");
  });
});

describe("rm", () => {
  test("names as present only the holders that answer", async () => {
    const { group, ann, bob, facts, written, remove } = await connected();
    const [down, silent] = [peerOf(5), peerOf(6)];
    group.set(copyOn(down), copyOn(silent));
    Object.assign(facts, { down: [down], silent: [silent] });
    const removal = await remove();
    expect(removal).not.toHaveProperty("keptHere");
    const peers = [ann.peer, bob.peer];
    const online = removal.holders.flatMap((each) => (each.online ? each.peerId : []));
    expect(online).toEqual(peers.toSorted());
    expect(written[0]!.fields["present"]).toEqual(peers.map((peer) => peer.slice(-12)));
  });

  test("says why this node's copy stays", async () => {
    const { facts, remove } = await connected();
    facts.obstacle = "it has writes";
    expect(await remove()).toMatchObject({ values: 1, keptHere: "it has writes" });
  });

  test("writes nothing for a dry run, an old store, an ambiguous name or a plain member", async () => {
    const { group, bob, facts, written, remove } = await connected();
    const namesake = (name: string, ...holders: PeerId[]): Policy =>
      Object.assign(policyOf(...holders.map((peer) => copyOn(peer))), {
        id: "f".repeat(64),
        genesis: { ...group.policy.genesis, name },
      });
    facts.namesakes = [namesake("pay"), namesake("other", bob.peer)];
    expect(await remove("@pay", true)).toMatchObject({ id });
    await expect(remove("@pay.old-1")).rejects.toThrow("a copy on this node");
    facts.namesakes = [namesake("pay", bob.peer)];
    await expect(remove()).rejects.toThrow("2 private namespaces are named @pay");
    const bobs = commandsOf(group, bob);
    await expect(bobs.remove()).rejects.toThrow("only its creator and the admins");
    expect([written, bobs.written]).toEqual([[], []]);
  });
});
