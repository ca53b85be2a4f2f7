/** Draws one fault after another. A new kind must use no random number unless it is chosen, so that seeds keep their faults. */
import { formatNodeSet } from "../record/node-set.ts";
import type { SingleFaultKind } from "./fault-kinds.ts";

export type FaultCommand = {
  readonly verb: "kill" | "start" | "pause" | "resume" | "partition" | "heal" | "link" | "clock";
  readonly args: readonly string[];
  readonly options: Readonly<Record<string, string | true>>;
};

/** In a set of nodes, it stands for the one that leads when the fault begins. */
export const leaderWord = "leader";

type WeightedCommand = { readonly weight: number; readonly draw: () => FaultCommand };

/** What is broken so far, as drawn. */
export class FaultGenerator {
  readonly #nodes: number;
  readonly #random: () => number;
  readonly #kinds: ReadonlySet<SingleFaultKind>;
  readonly #killed = new Set<number>();
  readonly #paused = new Set<number>();
  /** Ends of shaped links, as written. */
  readonly #links = new Map<string, readonly string[]>();
  readonly #wrongClocks = new Set<number>();
  readonly #aimsAtLeader: boolean;
  #isCut = false;

  constructor(
    nodes: number,
    random: () => number,
    kinds: ReadonlySet<SingleFaultKind>,
    aimsAtLeader = false,
  ) {
    this.#aimsAtLeader = aimsAtLeader;
    this.#nodes = nodes;
    this.#random = random;
    this.#kinds = kinds;
  }

  /** What ends a fault weighs more than what makes another, so that few hold at a time. */
  next(cutWeight = 3): FaultCommand {
    const out = this.#killed.size + this.#paused.size;
    const canLose = out < Math.max(1, Math.floor(this.#nodes / 3));
    const cuts =
      this.#weight("partition", 5) + this.#weight("one-way", 3) + this.#weight("bridge", 2);
    return this.#draw([
      {
        weight: canLose ? this.#weight("kill", 3) : 0,
        draw: () => this.#lose("kill", this.#killed),
      },
      {
        weight: canLose ? this.#weight("pause", 3) : 0,
        draw: () => this.#lose("pause", this.#paused),
      },
      { weight: 4 * this.#killed.size, draw: () => this.#bringBack("start", this.#killed) },
      { weight: 4 * this.#paused.size, draw: () => this.#bringBack("resume", this.#paused) },
      { weight: cuts === 0 ? 0 : cutWeight, draw: () => this.#partition() },
      { weight: this.#isCut ? 5 : 0, draw: () => this.#heal() },
      { weight: this.#weight("link", 3), draw: () => this.#link() },
      { weight: 2 * this.#links.size, draw: () => this.#clearLink() },
      { weight: this.#weight("clock", 3), draw: () => this.#shiftClock() },
      { weight: 2 * this.#wrongClocks.size, draw: () => this.#clearClock() },
      { weight: this.#weight("ring", 3), draw: () => this.#ring() },
    ]);
  }

  /** Kills several nodes at once. A `total` outage takes all, with their power if that is allowed. */
  outage(extent: "total" | "random"): FaultCommand {
    const isTotal = extent === "total";
    const prefersPower = isTotal || this.#random() < 0.5 || !this.#kinds.has("outage");
    const isPower = prefersPower && this.#kinds.has("power");
    const some = this.#upTo(this.#nodes - 1);
    const fewest = isPower ? 1 : this.#majority();
    const count = isTotal || this.#random() < 0.5 ? this.#nodes : Math.max(fewest, some);
    const victims = this.#shuffled().slice(0, count);
    for (const node of victims) {
      this.#paused.delete(node);
      this.#killed.add(node);
    }
    return { verb: "kill", args: [setOf(victims)], options: isPower ? { power: true } : {} };
  }

  /** The commands that end all faults. */
  endAll(): FaultCommand[] {
    const ends = this.#isCut ? [this.#heal()] : [];
    while (this.#links.size > 0) ends.push(this.#clearLink());
    while (this.#paused.size > 0) ends.push(this.#bringBack("resume", this.#paused));
    while (this.#wrongClocks.size > 0) ends.push(this.#clearClock());
    if (this.#killed.size > 0) {
      ends.push({ verb: "start", args: [setOf([...this.#killed])], options: {} });
    }
    this.#killed.clear();
    return ends;
  }

  #isCalm(): boolean {
    const broken = [this.#killed, this.#paused, this.#links, this.#wrongClocks];
    return !this.#isCut && broken.every(({ size }) => size === 0);
  }

  #majority(): number {
    return Math.floor(this.#nodes / 2) + 1;
  }

  #weight(kind: SingleFaultKind, weight: number): number {
    return this.#kinds.has(kind) ? weight : 0;
  }

  #draw(choices: readonly WeightedCommand[]): FaultCommand {
    const possible = choices.filter(({ weight }) => weight > 0);
    let at = this.#random() * possible.reduce((sum, { weight }) => sum + weight, 0);
    const choice = possible.find(({ weight }) => (at -= weight) < 0) ?? possible.at(-1)!;
    return choice.draw();
  }

  #lose(verb: "kill" | "pause", lost: Set<number>): FaultCommand {
    const there = this.#indexes().filter(
      (node) => !this.#killed.has(node) && !this.#paused.has(node),
    );
    const node = this.#pick(there);
    lost.add(node);
    return { verb, args: [String(node)], options: {} };
  }

  #bringBack(verb: "start" | "resume", lost: Set<number>): FaultCommand {
    const node = this.#pick([...lost]);
    lost.delete(node);
    return { verb, args: [String(node)], options: {} };
  }

  #partition(): FaultCommand {
    // During other faults there may be no leader to wait for.
    const isAimed = this.#aimsAtLeader && this.#isCalm();
    this.#isCut = true;
    const shuffled = this.#shuffled();
    const others = this.#weight("partition", 1) + this.#weight("one-way", 1);
    const size = Math.max(this.#upTo(this.#nodes - 1), others === 0 ? 2 : 1);
    const [left, right] = [shuffled.slice(0, size), shuffled.slice(size)];
    const canBridge = left.length > 1; // a bridge must leave someone behind on its side
    const sides = [setOf(left), setOf(right)];
    const cut = (args: string[]) => (): FaultCommand => ({ verb: "partition", args, options: {} });
    return this.#draw([
      { weight: this.#weight("one-way", 3), draw: cut([sides.join(">")]) },
      {
        weight: canBridge ? this.#weight("bridge", 2) : 0,
        draw: cut([setOf(left), setOf([...right, left[0]!])]),
      },
      {
        weight: this.#weight("partition", canBridge ? 5 : 7),
        draw: cut(isAimed ? [leaderWord] : sides),
      },
    ]);
  }

  /** Every run of `size` neighbours on a circle is a group, so a node reaches `2 * size - 1` nodes. */
  #ring(): FaultCommand {
    this.#isCut = true;
    const circle = this.#shuffled();
    const size = Math.ceil((this.#majority() + 1) / 2);
    const args = circle.map((_, at) => setOf([...circle, ...circle].slice(at, at + size)));
    return { verb: "partition", args, options: {} };
  }

  #heal(): FaultCommand {
    this.#isCut = false;
    return { verb: "heal", args: [], options: {} };
  }

  #link(): FaultCommand {
    const [a, b] = this.#shuffled();
    const args = this.#random() < 0.5 ? [`${a}>${b}`] : [`${a}`, `${b}`];
    this.#links.set(args.join(" "), args);
    return { verb: "link", args, options: this.#shape() };
  }

  #shape(): FaultCommand["options"] {
    const kind = this.#random();
    if (kind < 0.2) return { stall: true };
    if (kind < 0.4) return { reset: `0.${this.#upTo(9)}` };
    const latencyMs = this.#upTo(200);
    const jitterMs = this.#upTo(Math.ceil(latencyMs / 2));
    const slow = { latency: `${latencyMs}ms`, jitter: `${jitterMs}ms` };
    return kind < 0.7 ? slow : { ...slow, rate: `${64 * this.#upTo(64)}kbit` };
  }

  #clearLink(): FaultCommand {
    const args = this.#pick([...this.#links.values()]);
    this.#links.delete(args.join(" "));
    return { verb: "link", args, options: { clear: true } };
  }

  /** By up to ten seconds, or up to ten minutes. */
  #shiftClock(): FaultCommand {
    const node = this.#pick(this.#indexes());
    this.#wrongClocks.add(node);
    const sign = this.#random() < 0.5 ? "+" : "-";
    const seconds = this.#upTo(this.#random() < 0.5 ? 10 : 600);
    return { verb: "clock", args: [String(node), `${sign}${seconds}s`], options: {} };
  }

  #clearClock(): FaultCommand {
    const node = this.#pick([...this.#wrongClocks]);
    this.#wrongClocks.delete(node);
    return { verb: "clock", args: [String(node)], options: { clear: true } };
  }

  #indexes(): number[] {
    return Array.from({ length: this.#nodes }, (_, index) => index);
  }

  #shuffled(): number[] {
    const order = this.#indexes().map((node) => ({ node, at: this.#random() }));
    return order.toSorted((a, b) => a.at - b.at).map(({ node }) => node);
  }

  #pick<T>(from: readonly T[]): T {
    return from[Math.floor(this.#random() * from.length)]!;
  }

  /** A whole number from 1 to `max`. */
  #upTo(max: number): number {
    return 1 + Math.floor(this.#random() * max);
  }
}

function setOf(nodes: readonly number[]): string {
  return formatNodeSet(nodes.toSorted((a, b) => a - b));
}
