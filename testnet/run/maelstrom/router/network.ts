/** Carries messages between nodes, services and clients. A message is lost only to a fault, however late it is. */
import { shapeOfLink } from "../../../lab/netns/firewall.ts";
import type { LinkShape, TestnetRecord } from "../../../lab/record/schema.ts";
import { isClient, type JournalEntry, journalText, monotonicMs } from "../message-journal.ts";
import type { MaelstromFlags } from "../settings.ts";
import { Healing } from "./healing.ts";
import { excerpt, type Message } from "./message.ts";

export type Endpoint = {
  /** See `JournalEntry`. */
  readonly name: string;
  receive(message: Message, from: string): void;
};

type NetworkOptions = Pick<MaelstromFlags, "latency" | "latencyDist"> & {
  readonly random: () => number;
  readonly record: (entry: JournalEntry) => void;
};

/** A reset is modelled as an outage of this length. */
const resetSeconds = 0.2;
/** A waiting message takes about this much memory beside its text. */
const overheadBytes = 500;

export const nodeId = (index: number): string => `n${index}`;

export class Network {
  /** By the id that messages have in `dest`. A node that is down has none. */
  readonly endpoints = new Map<string, Endpoint>();
  /** Messages that involve no client, including lost ones. */
  serverMessages = 0;
  bytesInFlight = 0;
  readonly #options: NetworkOptions;
  /** The links that have faults, by `FROM>TO`. Clients and services have none. */
  readonly #faults = new Map<string, LinkShape>();
  readonly #busyUntilMs = new Map<string, number>();
  readonly #healing: Healing;

  constructor(options: NetworkOptions) {
    this.#options = options;
    this.#healing = new Healing(options.latency ?? 0);
  }

  /** New faults apply at once. Resolves when the cuts that have ended lose no more messages. */
  applyFaults(record: TestnetRecord): Promise<void> {
    this.#faults.clear();
    for (const from of record.nodes.keys()) {
      for (const to of record.nodes.keys()) {
        const shape = shapeOfLink(record, from, to);
        if (shape !== undefined) this.#faults.set(`${nodeId(from)}>${nodeId(to)}`, shape);
      }
    }
    return this.#healing.heal((from, to) => this.#isCut(from, to));
  }

  /** `from` is the real sender, since a forwarded request keeps its client in `src`. */
  send(from: string, message: Message): void {
    const sentMs = monotonicMs();
    const to = this.endpoints.get(message.dest)?.name ?? message.dest;
    const deliver = (): void => this.#deliver(message, { sentMs, from, to });
    // Latency for clients would hide anomalies.
    if (isClient(from) || isClient(to)) return deliver();
    this.serverMessages++;
    const delayMs = this.#latencyMs() + this.#faultDelayMs(`${from}>${to}`, message, sentMs);
    if (delayMs <= 0) return deliver();
    const bytes = message.line.length + overheadBytes;
    this.bytesInFlight += bytes;
    setTimeout(() => {
      this.bytesInFlight -= bytes;
      deliver();
    }, Math.round(delayMs));
  }

  #deliver(
    message: Message,
    { sentMs, from, to }: Pick<JournalEntry, "sentMs" | "from" | "to">,
  ): void {
    if (this.#isCut(from, to) && this.#isCut(to, from)) this.#healing.noteLoss(from, to);
    const isLost = this.#loses(`${from}>${to}`) || this.#healing.loses(from, to, message);
    const receiver = isLost ? undefined : this.endpoints.get(message.dest);
    const { type } = message.body;
    this.#options.record({
      sentMs,
      endMs: monotonicMs(),
      from,
      to,
      isLost: receiver === undefined,
      type: typeof type === "string" ? excerpt(type) : "",
      text: journalText(message.line),
    });
    receiver?.receive(message, from);
  }

  #isCut(from: string, to: string): boolean {
    return this.#faults.get(`${from}>${to}`)?.stall === true;
  }

  #loses(link: string): boolean {
    const { stall = false, loss = 0, resetPerSecond = 0 } = this.#faults.get(link) ?? {};
    return stall || this.#options.random() < loss + resetPerSecond * resetSeconds;
  }

  #latencyMs(): number {
    const { latency = 0, latencyDist, random } = this.#options;
    if (latencyDist === "uniform") return 2 * latency * random();
    return latencyDist === "exponential" ? -latency * Math.log(1 - random()) : latency;
  }

  #faultDelayMs(link: string, { line }: Message, nowMs: number): number {
    const { latencyMs = 0, jitterMs = 0, bitsPerSecond } = this.#faults.get(link) ?? {};
    const travelMs = latencyMs + jitterMs * (2 * this.#options.random() - 1);
    if (bitsPerSecond === undefined) return travelMs;
    const beginsMs = Math.max(nowMs, this.#busyUntilMs.get(link) ?? 0);
    const endsMs = beginsMs + (8_000 * line.length) / bitsPerSecond;
    this.#busyUntilMs.set(link, endsMs);
    return endsMs - nowMs + travelMs;
  }
}
