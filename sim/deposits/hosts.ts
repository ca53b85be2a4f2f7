/** Lets simulated nodes make and take deposits, and puts to them as the control API does. */
import { BinaryReader } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import type { MemberCalls, Metrics } from "../../src/core/ports.ts";
import { writeKeys } from "../../src/features/kv/write-keys.ts";
import { openNamespace } from "../../src/features/namespace-resolver.ts";
import type { Entry } from "../../src/state/entry.ts";
import { SimCalls } from "../sim-calls.ts";
import type { Process, SimNode } from "../sim-node.ts";
import type { Wires } from "../wires.ts";
import { refusals } from "../workload.ts";

export const depositOutcomes = ["confirmed", "failed", "redeemed"] as const;
const unconfirmed = new Set([...refusals, "TIMEOUT", "UNKNOWN", "STATE_QUOTA"]);

export class DepositHosts {
  /** Called with each deposit that leaves its author. */
  onSent: (bundle: Uint8Array) => void = () => {};
  readonly #wires: Wires;
  readonly #calls: SimCalls;
  /** Those of every process so far. */
  readonly #metrics: Metrics[] = [];

  constructor(wires: Wires) {
    this.#wires = wires;
    this.#calls = new SimCalls((from, to) => {
      const way = wires.direction(from, to);
      return way.blocks > 0 ? undefined : wires.latency(way);
    });
  }

  /** Call it at each start of the machine. */
  start(machine: SimNode): void {
    const { clock, metrics, node } = machine.process!;
    const calls = this.#calls.forPurpose("deposits", machine.peer, clock);
    const call: MemberCalls["call"] = (peer, request, signal) => {
      for (const reader = new BinaryReader(request); reader.remaining > 0;)
        this.onSent(reader.prefixed(reader.remaining));
      return calls.call(peer, request, signal);
    };
    this.#metrics.push(metrics);
    node.durability.start({
      ...this.#calls.of(machine.peer, clock),
      dataSets: () => [node.publicData],
      deposits: { calls: { ...calls, call }, holders: () => [...node.publicData.holders().keys()] },
    });
  }

  /** Sums a counter over all processes. */
  total(metric: string): number {
    return this.#metrics.reduce((sum, metrics) => sum + (metrics.read()[metric] ?? 0), 0);
  }

  deposits(outcome: (typeof depositOutcomes)[number]): number {
    return this.total(`durability.deposits_${outcome}`);
  }

  /** Drops the machine's gossip until the wires heal. */
  loseGossipOf({ peer, peers }: SimNode): void {
    for (const other of peers) this.#wires.direction(peer, other).drops = 1;
  }
}

/** Resolves with the put's timestamp if its copies were confirmed. It never settles if the process ends first. */
export async function putWithCopies(
  process: Process,
  entry: Entry,
  copies: number,
): Promise<bigint | undefined> {
  const { signal } = new AbortController();
  const request = { params: { ns: "default" }, query: { copies, timeoutMs: 1_000 }, signal };
  try {
    const opened = openNamespace(process, request.params, "write");
    const reply = await writeKeys(process, request, opened, [entry], { isPlainPut: true });
    if (reply.kind !== "json") throw new Error(`a put was answered with ${reply.kind}`);
    return BigInt(`0x${(JSON.parse(reply.text) as { stamp: string }).stamp}`);
  } catch (error) {
    if (!unconfirmed.has(toCoterieError(error).code)) throw error;
    return undefined;
  }
}
