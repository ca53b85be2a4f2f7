/** Events beside a real member of the last release, which reads no bundles. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { Prng } from "../../sim/engine/prng.ts";
import { Audience } from "../../src/features/network/events/audience.ts";
import { eventLimits } from "../../src/features/network/events/limits.ts";
import { openNode } from "../../src/index.ts";
import { type Heard, violations } from "../features/network/events/ledger.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

const topic = "t";

/** Ann runs in this process and publishes. Old runs the last release, and Cat this one. */
async function startGroup() {
  const builds: Record<string, string> = { old: buildRelease(lastRelease) };
  const group = await namedDaemons(["cat", "old"], builds);
  const { ticket } = JSON.parse(await group.run("cat", "--json invite")) as { ticket: string };
  const dataDir = join(group.folder, "ann");
  const settings = {
    "node.name": "ann",
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "network.portMapping": false,
  };
  const ann = await openNode({ dataDir, ticket, enableFaults: true, settings });
  onTestFinished(() => ann.stop());
  const peerOf = (name: string): string => group.daemons.get(name)!.info.peerId;
  const statusOf = async (name: string) =>
    (await ann.members()).find((member) => member.name === name)?.status;
  const counted = async (): Promise<number> =>
    (await ann.client.request("GET /v1/status")).counters["gossip.published"] ?? 0;
  let next = 0;
  const scene = {
    ...group,
    ann,
    builds,
    untilStatus: (name: string, status: string) =>
      expect.poll(() => statusOf(name), soon).toBe(status),
    /** Resolves with the texts, and the number of messages that have carried them so far. */
    async publish(count: number) {
      const before = await counted();
      const texts = Array.from({ length: count }, () => `ann ${next++}`);
      await Promise.all(texts.map((text) => ann.publish(topic, text)));
      return { texts, messages: (await counted()) - before };
    },
    /** Resolves once an event of Ann's has reached the new subscription. It ends with its daemon. */
    async subscribe(name: string): Promise<Heard[]> {
      const heard: Heard[] = [];
      const messages = group.daemons.get(name)!.client.stream("GET /v1/events/{topic}", { topic });
      void (async () => {
        for await (const message of messages) heard.push(message);
      })().catch(() => undefined);
      await expect.poll(() => scene.publish(1).then(() => heard.length), soon).toBeGreaterThan(0);
      return heard;
    },
    async cutAnnOff(name: string): Promise<void> {
      await ann.client.request("PUT /v1/faults", { json: { blockedPeers: [peerOf(name)] } });
      const peers = async () => (await ann.publish("other", "")).peers;
      await expect.poll(peers, soon).toBe(1);
    },
  };
  await scene.untilStatus("old", "alive");
  await expect.poll(async () => (await ann.publish("other", "")).peers, soon).toBe(2);
  return scene;
}

async function untilHeard(heard: readonly Heard[], texts: readonly string[]): Promise<void> {
  await expect.poll(() => heard.slice(-texts.length).map(({ data }) => data), soon).toEqual(texts);
}

test("a member on 0.9.0 gets every event, also through a relay, and slows nobody while it is stopped or long gone", async () => {
  const group = await startGroup();
  const atCat = await group.subscribe("cat");
  await untilHeard(await group.subscribe("old"), (await group.publish(300)).texts);
  await group.run("old", "event publish t hello");
  await expect.poll(() => atCat.at(-1)?.data, soon).toBe("hello");

  const expectBundles = async (): Promise<void> => {
    const { texts, messages } = await group.publish(300);
    await untilHeard(atCat, texts);
    expect(messages).toBeLessThan(texts.length / 2);
  };
  await group.stop("old");
  await group.untilStatus("old", "offline");
  await expectBundles();

  await group.cutAnnOff("old");
  await group.start("old");
  await group.untilStatus("old", "alive");
  await untilHeard(await group.subscribe("old"), (await group.publish(300)).texts);

  const silence = vi.spyOn(eventLimits, "silenceMs", "get").mockReturnValue(0 as never);
  onTestFinished(() => silence.mockRestore());
  await group.daemons.get("old")!.kill();
  await group.untilStatus("old", "failed");
  await expectBundles();
});

test("a member on 0.9.0 relays events, and the bundles of one that has not heard of it yet", async () => {
  const group = await startGroup();
  await group.cutAnnOff("cat");
  const [atCat, atOld] = [await group.subscribe("cat"), await group.subscribe("old")];
  await untilHeard(atCat, (await group.publish(300)).texts);

  const unaware = vi.spyOn(Audience.prototype, "readsBundles", "get").mockReturnValue(true);
  onTestFinished(() => unaware.mockRestore());
  const { texts, messages } = await group.publish(3_000);
  await untilHeard(atCat, texts);
  expect(messages).toBeLessThan(texts.length / 2);
  unaware.mockRestore();
  // It has not turned against the sender.
  await untilHeard(atOld, (await group.publish(10)).texts);
});

const seed = Number(process.env["PROPERTY_SEED"]);

test(`events come in order and once while members stop, crash, upgrade and downgrade: seed ${seed}`, async () => {
  const group = await startGroup();
  const prng = new Prng(seed);
  const subscribe = async (name: string) => {
    const isNumbered = (group.builds[name] ?? root) === root;
    return { name, isNumbered, heard: await group.subscribe(name), owed: [] as string[] };
  };
  const subscribers = [await subscribe("cat"), await subscribe("old")];
  const check = async ({ heard, owed, isNumbered }: (typeof subscribers)[number]) => {
    await expect
      .poll(() => violations(heard, { owed, isNumbered: () => isNumbered }), soon)
      .toEqual([]);
  };
  const publish = async (to: typeof subscribers): Promise<void> => {
    const { texts } = await group.publish(1 + prng.below(60));
    for (const { owed } of to) owed.push(...texts);
  };
  for (let round = 0; round < 6; round++) {
    await publish(subscribers);
    const leaving = subscribers.splice(prng.below(2), 1)[0]!;
    const { name } = leaving;
    await check(leaving);
    let isAway = true;
    const returning = (async () => {
      await (prng.chance(0.5) ? group.stop(name) : group.daemons.get(name)!.kill());
      group.builds[name] = prng.pick([root, buildRelease(lastRelease)]);
      await group.start(name);
    })().finally(() => (isAway = false));
    await expect
      .poll(() => publish(subscribers).then(() => isAway), { ...soon, interval: 50 })
      .toBe(false);
    await returning;
    subscribers.push(await subscribe(name));
  }
  await publish(subscribers);
  for (const subscriber of subscribers) await check(subscriber);
});
