/** Remembers what the nodes have reported about one key, so that the path of a write stays as it happened when nodes stop or restart. */
import type { KeyView, NodeValue, Stop, Value, WritePath } from "./messages.ts";
import { ValueColours } from "./value-colours.ts";

export type Arrival = Pick<Stop, "via" | "from"> & {
  /** Unix ms. All daemons of a testnet read the same clock. */
  readonly at: number;
};

/** What one node says about the key. */
export type KeyReport = {
  readonly index: number;
  readonly value: Omit<Value, "colour">;
  /** Identifies the latest write that the node has; null if it has none. */
  readonly batch: string | null;
  /** Null if the node has no record of how that write arrived, as after a restart. */
  readonly arrival: Arrival | null;
};

export class KeyHistory {
  /** The last report of each node, even if the node no longer answers. */
  readonly #reports = new Map<number, KeyReport>();
  /** By batch, then by node. */
  readonly #arrivals = new Map<string, Map<number, Arrival | null>>();
  readonly #colours = new ValueColours();

  /** Takes the reports of the nodes that answer. */
  update(reports: readonly KeyReport[]): Omit<KeyView, "key"> {
    for (const report of reports) {
      const { index, batch, arrival } = report;
      this.#reports.set(index, report);
      if (batch === null) continue;
      const arrivals = this.#arrivals.getOrInsert(batch, new Map());
      arrivals.set(index, arrivals.get(index) ?? arrival);
    }
    const known = [...this.#reports.values()];
    const colours = this.#colours.assign(
      known.flatMap(({ value: { hash, text } }) => (text === null ? [] : { hash, text })),
    );
    const valueOf = ({ index, value }: KeyReport): NodeValue => {
      return { ...value, index, colour: colours.get(value.hash) ?? "grey" };
    };
    const paths: WritePath[] = [];
    for (const [batch, arrivals] of this.#arrivals) {
      const holders = known.filter((report) => report.batch === batch).map(valueOf);
      if (holders.length === 0) this.#arrivals.delete(batch);
      else paths.unshift(pathOf(batch, arrivals, holders));
    }
    return { nodes: reports.map(valueOf), paths };
  }
}

function pathOf(
  batch: string,
  arrivals: ReadonlyMap<number, Arrival | null>,
  holders: readonly NodeValue[],
): WritePath {
  const hopOf = (index: number): number | null => {
    let arrival = arrivals.get(index);
    // Senders can form a cycle if a node lost its data and received the write again.
    for (let hop = 0; arrival && hop < arrivals.size; hop++) {
      if (arrival.via === "local") return hop;
      arrival = arrival.from === null ? null : arrivals.get(arrival.from);
    }
    return null;
  };
  const recorded = [...arrivals]
    .flatMap(([index, arrival]) => (arrival === null ? [] : { ...arrival, index }))
    .toSorted((a, b) => a.at - b.at || Number(b.via === "local") - Number(a.via === "local"));
  const stops = recorded.map(({ index, via, from, at }): Stop => {
    return { index, via, from, hop: hopOf(index), afterMs: at - recorded[0]!.at };
  });
  const unrecorded = [...arrivals.keys()].filter((index) => arrivals.get(index) === null);
  const value = holders.find(({ index }) => index === stops[0]?.index) ?? holders[0]!;
  return { batch, value, holders, stops, unrecorded };
}
