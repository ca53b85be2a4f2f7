/**
 * One run of keys with a lifetime, under partitions, crashes and one wrong clock. No value may be
 * deleted early by the true time, or by the expiry of an earlier one. In the end an author is gone
 * for good, and the others must agree on a state without overdue values.
 */
import { equals } from "uint8arrays/equals";
import { decodeUtf8, encodeUtf8 } from "../src/core/codec.ts";
import { decodeValue } from "../src/core/value.ts";
import { registerEntry, registerKeyRef } from "../src/crdt/register.ts";
import { Expiry } from "../src/features/data/kv/expiry/expiry.ts";
import { entryLifetime } from "../src/features/data/put-lifetime.ts";
import { decodeEntry } from "../src/state/format/entry.ts";
import { predecessorOf, withLifetime } from "../src/state/format/extensions.ts";
import type { LiveEntry } from "../src/state/storage/live-entries.ts";
import { silentLog } from "../harness/silent-log.ts";
import { cutLinks } from "./actors/link-faults.ts";
import { createNodes } from "./scopes/nodes.ts";
import { pairsAround } from "./scopes/plan.ts";
import type { Process, SimNode } from "./machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "./simulation.ts";
import { World } from "./world.ts";

const namespace = "default";
const busyKeys = ["a", "b", "c"];
const activeMs = 20_000;
const settleMsMax = 120_000;
const hourMs = 3_600_000;
/** The right clocks differ by up to this much, and no node can tell. */
const skewMsMax = 200;

export function simulateLifetimes(seed: number, options: SimulationOptions): Promise<Outcome> {
  return new LifetimeSimulation(seed, options).run();
}

/** Each value is the true time until which it must live. */
function promisedMs({ encoded }: LiveEntry): number | undefined {
  const { body } = decodeEntry(encoded);
  return body && Number(decodeUtf8(decodeValue(body).bytes));
}

function liveOn({ process }: SimNode, key: string): LiveEntry | undefined {
  const [live] = process?.state.live(registerKeyRef(namespace, key)) ?? [];
  return live;
}

class LifetimeSimulation extends World<Outcome> {
  readonly #nodes: SimNode[];
  #acknowledged = 0;

  constructor(seed: number, { print, flushesEarly = false }: SimulationOptions) {
    super(seed, print);
    const { prng } = this;
    const options = { nodes: prng.pick([2, 3, 3, 4]), connectionsWanted: 3, flushesEarly };
    this.#nodes = createNodes(this.wires, this.model, prng, options);
    for (const machine of this.#nodes) {
      machine.skewMs = prng.below(skewMsMax);
      machine.onStart = (process) => {
        const warn = (message: string): void => this.model.violation(message);
        const log = { ...silentLog, warn };
        void new Expiry({ ...process, identity: machine.identity, log }).run();
        this.#checkDeletions(machine, process);
      };
    }
  }

  protected async play(): Promise<Outcome> {
    const time = this.time;
    for (const node of this.#nodes) node.start();
    await time.runUntil(2_000);
    await this.#writeUnderFaults();
    const agreedMs = await this.#settle(this.#nodes, busyKeys);
    await this.#loseAuthor();
    return { ...this.finish(), agreedMs, acknowledged: this.#acknowledged };
  }

  async #writeUnderFaults(): Promise<void> {
    const { prng, time } = this;
    const endMs = time.nowMs + activeMs;
    const sometime = (count: number, act: (node: SimNode) => void): void => {
      for (let left = count; left > 0; left--)
        time.after(prng.between(0, activeMs), () => act(prng.pick(this.#nodes)));
    };
    sometime(1 + prng.below(3), (node) =>
      time.at(prng.between(time.nowMs, endMs), this.#injure(node)),
    );
    sometime(1, (node) => {
      node.skewMs += prng.pick([-3_000, 30_000, hourMs, hourMs]);
      node.note(`its clock is off by ${node.skewMs} ms`);
    });
    const lifetimes = [500, 2_000, 2_000, 8_000, hourMs / 2, undefined];
    sometime(14, (node) => void this.#put(node, prng.pick(busyKeys), prng.pick(lifetimes)));
    await time.runUntil(endMs + 1_000);
  }

  /** Returns what ends the fault. */
  #injure(node: SimNode): () => void {
    const kind = this.prng.pick(["cut", "cut", "cut", "kill", "power cut"] as const);
    node.note(`fault: ${kind}`);
    if (kind !== "cut") {
      node.crash(kind);
      return () => node.start();
    }
    const side = this.#nodes.filter((other) => other === node || this.prng.chance(0.2));
    const indexes = side.map(({ index }) => index);
    const pairs = pairsAround(indexes, this.#nodes.length);
    return cutLinks(this.wires, this.#nodes, { kind, atMs: 0, forMs: 0, pairs, shape: "" });
  }

  /** An author whose clock is behind can promise no more than that clock tells. */
  async #put(machine: SimNode, key: string, ttlMs: number | undefined): Promise<void> {
    const { process, skewMs } = machine;
    if (process === undefined) return;
    const untilMs = Math.floor(this.time.nowMs) + Math.min(0, skewMs) + (ttlMs ?? Infinity);
    machine.note(`puts ${key} until ${untilMs}`);
    const entry = registerEntry(key, { kind: "text", bytes: encodeUtf8(`${untilMs}`) });
    const lifetimeMs = entryLifetime({ ...process, shownAs: namespace }, ttlMs);
    await process.node.write(namespace, [withLifetime(entry, lifetimeMs)]);
    this.#acknowledged++;
  }

  #checkDeletions(machine: SimNode, { node, state }: Process): void {
    const replaced: { key: string; stamp: bigint; untilMs: number }[] = [];
    state.commits.onOverwrite((entry) => {
      const untilMs = entry.keyRef.namespace === namespace ? promisedMs(entry) : undefined;
      if (untilMs !== undefined) replaced.push({ ...entry.keyRef, stamp: entry.stamp, untilMs });
    });
    node.onChange(() => {
      for (const { key, stamp, untilMs } of replaced.splice(0)) {
        const live = liveOn(machine, key);
        if (!live?.isDeletion) continue;
        const earlyMs = untilMs - this.time.nowMs;
        if ((predecessorOf(decodeEntry(live.encoded)) ?? 0n) < stamp)
          this.model.violation(`an expiry beat a refresh of ${key} on ${machine.name}`);
        else if (equals(live.writer, state.author.writer) && earlyMs > skewMsMax)
          this.model.violation(`early: ${machine.name} deleted ${key} ${earlyMs} ms too soon`);
      }
    }, namespace);
  }

  async #loseAuthor(): Promise<void> {
    const author = this.prng.pick(this.#nodes);
    const others = this.#nodes.filter((node) => node !== author);
    void this.#put(author, "orphan", 2_000);
    await this.#until("the last put arrives", () => others.some((node) => liveOn(node, "orphan")));
    author.crash("kill");
    await this.#settle(others, ["orphan"]);
  }

  /** Waits until the nodes have the same entries, none of which is about to expire or overdue. */
  #settle(nodes: readonly SimNode[], keys: readonly string[]): Promise<number | undefined> {
    const isSettled = (key: string): boolean => {
      const entries = nodes.map((node) => liveOn(node, key));
      if (new Set(entries.map((live) => live?.stamp)).size > 1) return false;
      return entries.every((live) => ((live && promisedMs(live)) ?? Infinity) > hourMs / 2);
    };
    return this.#until(`${keys.join()} expire everywhere`, () => keys.every(isSettled));
  }

  async #until(what: string, holds: () => boolean): Promise<number | undefined> {
    for (let waitedMs = 0; waitedMs < settleMsMax; waitedMs += 250) {
      if (holds()) return waitedMs;
      await this.time.runUntil(this.time.nowMs + 250);
    }
    this.model.violation(`not in time: ${what}`);
    return undefined;
  }
}
