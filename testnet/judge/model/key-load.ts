/** Writes of every data type to one namespace, checked against their history. */
import type { CallOptions } from "../../../src/api/client/client.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { checkHistory, parseSubject } from "./check-history.ts";
import { History, type Reachability } from "./history.ts";
import {
  type DataKind,
  type Load,
  type LoadOptions,
  type Pace,
  type View,
  writeEvenly,
} from "./load.ts";
import { type DataType, dataTypes, takeSnapshot } from "./snapshot.ts";
import { Writers } from "./writers.ts";

type KeyLoadOptions = LoadOptions & { readonly kind: DataKind; readonly namespace: string };

export class KeyLoad implements Load {
  readonly kind: DataKind;
  readonly #options: KeyLoadOptions;
  readonly #history: History;
  readonly #writers: Writers;

  constructor(options: KeyLoadOptions) {
    this.kind = options.kind;
    this.#options = options;
    this.#history = new History({ isForwarded: options.kind === "sharded" });
    this.#writers = new Writers({ ...options, history: this.#history });
  }

  get acknowledged(): number {
    return this.#history.acknowledged;
  }

  get unanswered(): number {
    return this.#history.unanswered;
  }

  get subjects(): number {
    return this.#history.subjects.length;
  }

  acknowledgedOf(type: DataType): number {
    const subjects = this.#history.subjects.filter((each) => parseSubject(each).type === type);
    return subjects.flatMap((each) => this.#history.on(each)).filter(({ acked }) => acked).length;
  }

  async prepare(nodes: readonly LiveNode[]): Promise<void> {
    if (this.#options.plain !== true) await this.#writers.prepare(nodes);
  }

  /** One write now. Rejects when it was not acknowledged; it may still have happened. */
  write(live: LiveNode, options: CallOptions, type?: DataType): Promise<void> {
    return this.#writers.write(live, options, type);
  }

  writeMany(testnet: LiveTestnet, node: number, pace: Pace): Promise<void> {
    // without a holder in reach each write takes seconds, so catching up would prolong the fault
    const endsAt = this.kind === "sharded" ? performance.now() + pace.forMs : Infinity;
    return writeEvenly(pace, async () => {
      if (performance.now() > endsAt) return true;
      const live = testnet.find(node);
      // a node that is killed or paused meanwhile does not answer: then the write may have happened or not
      if (live !== undefined)
        await this.write(live, { signal: pace.signal }).catch(() => undefined);
      return live !== undefined;
    });
  }

  agreed(nodes: readonly number[]): void {
    this.#history.agreed(nodes);
  }

  cut(hears: Reachability): void {
    this.#history.cut(hears);
  }

  async view({ client }: LiveNode): Promise<View> {
    const { namespace, prefix } = this.#options;
    const { content, text } = await takeSnapshot(client, namespace, prefix);
    const findings = checkHistory(this.#history, content, this.#writers.groups);
    return { text, findings: findings.map((each) => ({ ...each, place: namespace })) };
  }
}

/** Acknowledged writes of each type. */
export function countByType(loads: readonly Load[]): Record<DataType, number> {
  const ofKeys = loads.filter((load) => load instanceof KeyLoad);
  const count = (type: DataType): number =>
    ofKeys.reduce((sum, load) => sum + load.acknowledgedOf(type), 0);
  return Object.fromEntries(dataTypes.map((type) => [type, count(type)])) as Record<
    DataType,
    number
  >;
}
