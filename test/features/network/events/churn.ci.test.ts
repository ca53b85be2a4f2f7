/** Generated runs in which members of two releases come and go, links reorder and duplicate, and a subscriber is slow. */
import { expect, onTestFinished, test } from "vitest";
import { bySuite } from "../../../../harness/suite.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { eventLimits } from "../../../../src/features/network/events/limits.ts";
import { until } from "../../../support/test-node.ts";
import { type Heard, violations } from "./ledger.ts";
import { link, type Member, startMember } from "./members.ts";

/** Longer than any message is under way. */
const settleMs = 100;
const slowPauseMs = 20_000;
const firstSeed = Number(process.env["PROPERTY_SEED"]) >>> 0;
const seeds = Array.from({ length: bySuite(2, 40) }, (_, at) => (firstSeed + at) >>> 0);

type Publisher = { readonly member: Member; run: string; next: number };

class Group {
  readonly owed = new Map<Member, string[]>();
  /** The latest first, each with the number of events that the member had heard. */
  readonly restarts: { member: Member; at: number }[] = [];
  readonly publishers: Publisher[];
  readonly #all: readonly Member[];
  readonly #prng: Prng;
  /** When each link opened, by the clock of the first member. */
  readonly #links = new Map<string, number>();
  /** The events that a subscriber is owed unless its link to their publisher is cut soon. */
  #recent: { name: string; from: Member; to: Member; atMs: number }[] = [];

  constructor(all: readonly Member[], prng: Prng) {
    this.#all = all;
    this.#prng = prng;
    this.publishers = all.slice(0, 2).map((member, at) => ({ member, run: `p${at}`, next: 0 }));
    for (const member of all) this.owed.set(member, []);
  }

  get #nowMs(): number {
    return this.#all[0]!.clock.monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return this.#all[0]!.clock.sleep(ms);
  }

  /** The members learn of each other while events flow. */
  connect(one: Member, other: Member): void {
    if (one === other || this.#links.has(linkName(one, other))) return;
    this.#links.set(linkName(one, other), this.#nowMs);
    one.net.connect(other.net);
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      const direction = from.net.internet.wires.direction(from.identity.peer, to.identity.peer);
      const [delayMs, jitterMs] = [this.#prng.between(1, 15), this.#prng.between(0, 10)];
      Object.assign(direction, { delayMs, jitterMs, duplicates: 0.05 });
    }
  }

  cut(one: Member, other: Member): void {
    const name = linkName(one, other);
    if (!this.#links.delete(name)) return;
    one.net.disconnect(other.net);
    this.#recent = this.#recent.filter(
      ({ from, to, atMs }) => linkName(from, to) !== name || this.#nowMs - atMs > settleMs,
    );
  }

  async publish(publisher: Publisher, count: number): Promise<void> {
    const { member: from } = publisher;
    const calls = Array.from({ length: count }, async () => {
      const name = `${publisher.run} ${publisher.next++}`;
      const bytes = this.#prng.chance(0.02) ? this.#prng.below(32_000) : 0;
      await from.publish(`${name} ${"x".repeat(bytes)}`);
      for (const to of this.#all) {
        const openedMs = to === from ? -Infinity : this.#links.get(linkName(from, to));
        if (this.#nowMs - (openedMs ?? Infinity) > settleMs)
          this.#recent.push({ name, from, to, atMs: this.#nowMs });
      }
    });
    await Promise.all(calls);
  }

  /** A subscriber takes the first message that it gets of a run as the start, so that one travels alone. */
  async greet(publisher: Publisher): Promise<void> {
    await this.sleep(settleMs);
    await this.publish(publisher, 1);
    await this.sleep(settleMs);
  }

  /** It stops with events in its outbox. Nothing is on the way to it then, since it would not be owed that. */
  async restart(publisher: Publisher): Promise<void> {
    await this.sleep(eventLimits.holdMs + settleMs);
    await this.publish(publisher, 5);
    await publisher.member.restart();
    await this.sleep(1);
    this.restarts.unshift({ member: publisher.member, at: publisher.member.heard.length });
    Object.assign(publisher, { run: `${publisher.run}+`, next: 0 });
    for (const each of this.publishers) await this.greet(each);
  }

  async step(): Promise<void> {
    const prng = this.#prng;
    const [one, other] = prng.some(this.#all, 2) as [Member, Member];
    const publisher = prng.pick(this.publishers);
    const draw = prng.float();
    if (draw < 0.6) await this.publish(publisher, 1 + prng.below(prng.pick([1, 5, 40])));
    else if (draw < 0.8) this.connect(one, other);
    else if (draw < 0.92) this.cut(one, other);
    else if (draw < 0.98) for (const each of this.#all) this.cut(one, each);
    else await this.restart(publisher);
    // Now and then there is time to find out that a member has failed.
    await this.sleep(prng.chance(0.03) ? 30_000 : prng.pick([0, 1, 3, 60]));
  }

  async finish(): Promise<void> {
    for (const member of this.#all) member.pauseMs = 0;
    await this.sleep(slowPauseMs + eventLimits.holdMs);
    for (const { to, name } of this.#recent) this.owed.get(to)!.push(name);
  }
}

function linkName(one: Member, other: Member): string {
  return [one.identity.peer, other.identity.peer].toSorted().join(" ");
}

test.each(seeds)(
  "events come in order, once, and with each gap reported: seed %i",
  async (seed) => {
    const { queueBytesMax } = eventLimits;
    Object.assign(eventLimits, { queueBytesMax: 512 * 1024 });
    onTestFinished(() => void Object.assign(eventLimits, { queueBytesMax }));
    const current = await Promise.all(
      ["ann", "bob", "cat", "slow"].map((name) => startMember(name)),
    );
    const old = await startMember("old", { version: "0.9.0" });
    const all = [...current, old];
    const group = new Group(all, new Prng(seed));
    current[3]!.pauseMs = slowPauseMs;
    for (const member of all.slice(1)) {
      group.connect(all[0]!, member);
      await link(all[0]!, member);
    }
    await until(() => all.every(({ members }) => members.all().length === all.length), 120_000);
    for (const publisher of group.publishers) await group.greet(publisher);
    for (let step = 0; step < 150; step++) await group.step();
    await group.finish();
    for (const member of all) {
      const owed = group.owed.get(member)!;
      const heard: (Heard | "restart")[] = [...member.heard];
      for (const restart of group.restarts)
        if (restart.member === member) heard.splice(restart.at, 0, "restart");
      expect(violations(heard, { owed, isNumbered: () => member !== old })).toEqual([]);
    }
  },
);

test.each([
  [["a 0", "a 0"], "a 0 came twice"],
  [["a 1", "a 0"], "a 0 came after 1"],
  [["a 0", "a 2"], "no gap before a 2"],
  [["a 1"], "1 never came, as a 0"],
])("the oracle refuses %j", (texts, violation) => {
  const heard = texts.map((data) => ({ data }));
  expect(violations(heard, { owed: ["a 0"], isNumbered: () => true })).toEqual([violation]);
});
