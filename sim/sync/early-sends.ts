/**
 * Runs of puts with `--copies`, whose batches leave before their flush, under power failures, failed flushes and clock steps. Each key has
 * one client, which numbers its values.
 *
 *  1. No writer forks, and no node changes its writer.
 *  2. A put reaches other nodes as one entry, and a key never returns to an earlier value.
 *  3. In the end, each key has the last acknowledged value or a later one.
 *  4. A put that fails after its batch has left reports `UNKNOWN`.
 */
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { multiValueKeyRef, multiValueWrite } from "../../src/crdt/multi-value.ts";
import { recordOf, registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { writeWithCopies } from "../../src/durability/copied-write.ts";
import { decodeEntry } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";
import { disagreement } from "../checks/agreement.ts";
import { subjectName } from "../machine/recorded-state.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";
import { createNodes } from "../scopes/nodes.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { SimCalls } from "../transport/sim-calls.ts";
import { refusals } from "../workload.ts";
import { World } from "../world.ts";
import { holdingsOf, publicState } from "./holdings.ts";

const activeMs = 6_000;
const settleMsMax = 120_000;
const faults = ["power cut", "power cut", "failed flush", "kill", "stop", "clock step"] as const;
const skewsMs = [0, 0, -1_500, -40_000, 3_000, 15_000];

type Key = { readonly ref: KeyRef; readonly author: SimNode; acknowledged: number };

export function simulateEarlySends(
  seed: number,
  options: SimulationOptions = {},
): Promise<Outcome> {
  return new EarlySendSimulation(seed, options).run();
}

class EarlySendSimulation extends World<Outcome> {
  readonly #nodes: SimNode[];
  readonly #keys = new Map<string, Key>();
  readonly #writers = new Map<SimNode, string>();
  /** By value: the hash under which it has reached another node. */
  readonly #arrived = new Map<number, string>();
  /** Values whose puts were refused. */
  readonly #refused = new Set<number>();
  #lastValue = 0;
  #endMs = 0;

  constructor(seed: number, { print, flushesEarly = false }: SimulationOptions) {
    super(seed, print, 1);
    const { prng, wires } = this;
    const nodes = prng.pick([2, 3, 3, 4]);
    const options = { nodes, connectionsWanted: 3, flushesEarly, historyMs: 60_000 };
    this.#nodes = createNodes(wires, this.model, prng, options);
    const calls = new SimCalls((from, to) => wires.latency(wires.direction(from, to)));
    for (const machine of this.#nodes) {
      machine.onStart = (process) => {
        const { clock, node } = process;
        node.durability.start({
          ...calls.of(machine.peer, clock),
          dataSets: () => [node.publicData],
          answerers: () => [node.deliveries],
        });
        this.#watch(machine, process);
        const clients = machine.index < 2 ? 1 + ((seed >> (1 + machine.index)) & 1) : 0;
        for (let client = 0; client < clients; client++) void this.#runClient(machine, client);
      };
    }
  }

  protected async play(): Promise<Outcome> {
    const { prng, time } = this;
    this.#endMs = time.nowMs + activeMs;
    for (const node of this.#nodes) node.start();
    while (time.nowMs < this.#endMs) {
      await this.pass(prng.between(100, 1_200));
      await this.#injure(this.#nodes[prng.pick([0, 0, 0, 1])]!);
    }
    for (const node of this.#nodes) node.skewMs = 0;
    const agreedMs = await this.#agree();
    if (agreedMs !== undefined) this.#checkEnd();
    const { happened } = this;
    return { ...this.finish(), agreedMs, acknowledged: happened["acknowledged"] ?? 0, happened };
  }

  /** It ends with the process. Some clients write only with copies, since other writes make the next put wait for its flush. */
  async #runClient(machine: SimNode, client: number): Promise<void> {
    const { prng, time } = this;
    const process = machine.process!;
    const othersShare = prng.pick([0, 0.3]);
    while (time.nowMs < this.#endMs && machine.process === process && !machine.isStopping) {
      const kind = prng.chance(othersShare) ? prng.pick(["plain", "multi"] as const) : "copies";
      const namespace = prng.chance(0.9) ? "default" : "other";
      const name = `${machine.name} ${client} ${prng.below(3)}`;
      const ref = (kind === "multi" ? multiValueKeyRef : registerKeyRef)(namespace, name);
      await this.#put(process, this.#keyOf(ref, machine), kind === "plain");
      const pauseMs = prng.chance(0.005) ? 2_500 : prng.pick([0, 0, 5, 100]);
      await process.clock.sleep(prng.between(0, pauseMs));
    }
  }

  #keyOf(ref: KeyRef, author: SimNode): Key {
    const key = this.#keys.get(subjectName(ref)) ?? { ref, author, acknowledged: 0 };
    this.#keys.set(subjectName(ref), key);
    return key;
  }

  async #put({ clock, node, state }: Process, key: Key, isPlainPut: boolean): Promise<void> {
    const { namespace, type, key: name } = key.ref;
    const number = ++this.#lastValue;
    const value = { kind: "text", bytes: encodeUtf8(`${number}`) } as const;
    const writes = [
      type === "multi"
        ? multiValueWrite(state, namespace, name, value)
        : registerEntry(name, value),
    ];
    const { signal } = new AbortController();
    const request = { data: node.publicData, namespace, writes, copies: 1, timeoutMs: 300, signal };
    const { written, copied } = isPlainPut
      ? { written: node.write(namespace, writes, signal, { isPlainPut }), copied: undefined }
      : writeWithCopies({ clock, node, durability: node.durability }, request);
    try {
      await written;
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code !== "UNKNOWN" && !refusals.has(code)) throw error;
      if (code !== "UNKNOWN" && !isPlainPut) this.#refused.add(number);
      return this.count(code);
    }
    key.acknowledged = number;
    this.count("acknowledged");
    const result = await copied?.catch(() => undefined); // The node may stop meanwhile.
    if (result !== undefined) this.count(result.outcome);
  }

  #watch(machine: SimNode, { node, state }: Process): void {
    const writer = state.author.writer.toHex();
    if ((this.#writers.get(machine) ?? writer) !== writer)
      this.report(`1: ${machine.name} has changed its writer`);
    this.#writers.set(machine, writer);
    const seen = new Map<Key, number>();
    node.onChange((refs) => {
      for (const key of refs.flatMap((ref) => this.#keys.get(subjectName(ref)) ?? [])) {
        if (key.author === machine) continue;
        for (const { number, hash } of valuesOf(state, key)) {
          if ((this.#arrived.get(number) ?? hash) !== hash || number < (seen.get(key) ?? 0))
            this.report(`2: on ${machine.name}, value ${number} took effect again or too late`);
          this.#arrived.set(number, hash);
          seen.set(key, number);
        }
      }
    });
  }

  async #injure(machine: SimNode): Promise<void> {
    const { prng } = this;
    const { disk } = machine;
    const fault = prng.pick(faults);
    machine.note(`fault: ${fault}`);
    this.count(fault);
    if (fault === "clock step") return void (machine.skewMs = prng.pick(skewsMs));
    if (fault === "stop") {
      await this.runUntilDone(machine.stop(), 30_000, `${machine.name} did not stop`);
    } else {
      if (fault === "failed flush") disk.faults.flushErrors = 1;
      else disk.isStalled = prng.chance(0.7);
      await this.pass(prng.between(0, 60));
      machine.crash(fault === "kill" ? "kill" : "power cut");
      this.count("puts that only others have", this.#countForgotten(machine));
    }
    [disk.isStalled, disk.faults.flushErrors] = [false, 0];
    if (prng.chance(0.5)) machine.skewMs = prng.pick(skewsMs);
    await this.pass(prng.between(0, 300));
    disk.faults.full = prng.chance(0.15);
    machine.start();
    if (disk.faults.full) await this.pass(prng.between(0, 200));
    disk.faults.full = false;
  }

  /** Shows that a run has reached the case that it is about. */
  #countForgotten(machine: SimNode): number {
    const own = new Set(
      holdingsOf(machine, "all")
        .get(publicState)
        ?.map(({ hash }) => hash),
    );
    const others = this.#nodes.flatMap(({ process }) => process?.state ?? []);
    const keys = [...this.#keys.values()].filter(({ author }) => author === machine);
    return keys.filter((key) =>
      others.some((state) =>
        valuesOf(state, key).some(
          ({ number, hash }) => number > key.acknowledged && !own.has(hash),
        ),
      ),
    ).length;
  }

  async #agree(): Promise<number | undefined> {
    let why = "";
    for (const fromMs = this.time.nowMs; this.time.nowMs < fromMs + settleMsMax;) {
      await this.pass(500);
      why = disagreement(this.#nodes, new Set());
      if (why === "") return this.time.nowMs - fromMs;
    }
    this.report(`no agreement: ${why}`);
    return undefined;
  }

  #checkEnd(): void {
    for (const machine of this.#nodes) {
      const { state } = machine.process!;
      if (state.commits.forks > 0 || state.author.writer.toHex() !== this.#writers.get(machine))
        this.report(`1: ${machine.name} has seen a fork`);
    }
    for (const [name, key] of this.#keys) {
      const numbers = valuesOf(this.#nodes[0]!.process!.state, key).map(({ number }) => number);
      if (numbers.length > 1 || (numbers[0] ?? 0) < key.acknowledged)
        this.report(`3: ${name} has ${numbers.join()}, although ${key.acknowledged} was confirmed`);
    }
    for (const number of this.#refused)
      if (this.#arrived.has(number)) this.report(`4: value ${number} was refused, but has spread`);
  }
}

function valuesOf(state: State, { ref }: Key): { number: number; hash: string }[] {
  return Array.from(state.live(ref), (row) => {
    const { value } = recordOf(ref.key, decodeEntry(row.encoded), row)!;
    return { number: Number(decodeUtf8(value.bytes)), hash: row.hash.toHex() };
  });
}
