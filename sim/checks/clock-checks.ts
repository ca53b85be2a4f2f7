/** What must hold although the clocks of some nodes are wrong for a while. */
import { authorBytes } from "../../src/core/ids.ts";
import { limits } from "../../src/core/limits.ts";
import type { State } from "../../src/state/state.ts";
import type { Model } from "./model.ts";
import type { Fault, Plan } from "../plan.ts";
import { subjectName } from "../machine/recorded-state.ts";
import type { SimNode } from "../machine/sim-node.ts";

/** Faults that delay messages, which makes clocks look behind. */
const delaying: ReadonlySet<Fault["kind"]> = new Set(["link", "pause", "attack"]);
/** How much earlier the winner may be: clocks are not corrected for less, and messages take time. */
const earlierMsMax = 10_000;

export class ClockChecks {
  readonly #nodes: readonly SimNode[];
  readonly #model: Model;
  /** Nodes whose clocks are wrong at some time. */
  readonly #wrong: ReadonlySet<number>;
  readonly #isDelayed: boolean;
  readonly #isAttacked: boolean;
  /** Nobody can tell by how much the clock was wrong that a stopped node had used. */
  readonly #isCorrectedWhileDown: boolean;
  /** Of two clocks the earlier one counts, so a node that meets only one that is behind uses earlier timestamps, too. */
  readonly #isOutvoted: boolean;
  /** A removed node meets nobody who could tell it that its clock was ahead before it was corrected. */
  readonly #hasRemovals: boolean;

  constructor({ faults, decisions }: Plan, nodes: readonly SimNode[], model: Model) {
    this.#nodes = nodes;
    this.#model = model;
    this.#wrong = new Set(faults.flatMap((fault) => (fault.kind === "clock" ? [fault.node] : [])));
    this.#isDelayed = faults.some(({ kind }) => delaying.has(kind));
    this.#hasRemovals = decisions !== undefined;
    const isApart = faults.some(({ kind }) => ["cut", "crash", "leave"].includes(kind));
    this.#isOutvoted = isApart && faults.some((fault) => fault.kind === "clock" && fault.byMs < 0);
    this.#isCorrectedWhileDown = faults.some((fault) => {
      return fault.kind === "clock" && isDownAt(faults, fault.node, fault.atMs + fault.forMs);
    });
    this.#isAttacked = faults.some(({ kind }) => kind === "attack");
  }

  /** A node whose clock is right does not take it for wrong because of a single one that is. */
  checkOffset({ index, name, process }: SimNode): void {
    if (process === undefined || this.#wrong.size > 1 || this.#wrong.has(index)) return;
    const { clocks } = process.node;
    const isMistrusted = Math.abs(clocks.offsetMs() ?? 0) > limits.clockOffMs;
    if (this.#isDelayed || clocks.neighbours < 2 || !isMistrusted) return;
    this.#model.violation(`${name} takes its clock for wrong, although it is right`);
  }

  /** No register keeps a value that is older than a write of a node whose clock was right all the time. */
  checkLaterWins(state: State): void {
    if (this.#wrong.size > 1 || this.#isAttacked || this.#hasRemovals) return;
    if (this.#isCorrectedWhileDown || this.#isOutvoted) return;
    const punctual = this.#nodes.filter(({ index }) => !this.#wrong.has(index));
    const authors = new Set(punctual.map(({ identity }) => identity.publicKey.toHex()));
    for (const { subject, writer, atMs = 0 } of this.#model.acknowledged.values()) {
      const author = writer.subarray(0, authorBytes).toHex();
      if (subject.type !== "register" || !authors.has(author)) continue;
      const [row] = state.live(subject);
      const winner = row && this.#model.written.get(row.hash.toHex());
      if (winner?.atMs === undefined || winner.atMs + earlierMsMax >= atMs) continue;
      this.#model.violation(`${subjectName(subject)} was overwritten by an earlier write`);
    }
  }

  /**
   * Lets time pass until nothing is in the future. That may be necessary if two nodes had wrong clocks: what they wrote and
   * exchanged while they met nobody else keeps its timestamps.
   */
  passTime(): void {
    if (this.#wrong.size < 2) return;
    const leads = this.#nodes.map(({ process }) => {
      return process?.state.clock.leadMs(process.clock.wallMs()) ?? 0;
    });
    for (const node of this.#nodes) node.skewMs += Math.max(...leads);
  }
}

function isDownAt(faults: readonly Fault[], node: number, ms: number): boolean {
  return faults.some((fault) => {
    const isStop = fault.kind === "crash" || fault.kind === "leave";
    return isStop && fault.node === node && fault.atMs <= ms && ms <= fault.atMs + fault.forMs;
  });
}
