/** Joins what each node recorded about the arrival of a key into the path of each write. */
import { humanDuration } from "../../../../src/cli/format.ts";
import type { Arrival, NodeValue, NodeView } from "../messages.ts";
import type { Arrow, Note, Overlay } from "./overlay.ts";

type Coloured = NodeValue & { readonly colour: number };

export type Stop = {
  readonly index: number;
  readonly via: Arrival["via"];
  /** Undefined for the writer, and for a sender outside the testnet. */
  readonly from: number | undefined;
  /** 0 for the writer. Undefined if a node on the way has no record of this write any more. */
  readonly hop: number | undefined;
  /** Since the first stop. */
  readonly afterMs: number;
};

export type WritePath = {
  readonly batch: string;
  readonly value: Coloured;
  /** In the order of arrival, so the writer is first unless its record is gone. */
  readonly stops: readonly Stop[];
};

/** One path for each write that is the latest on some node, the oldest first. */
export function writePaths(values: Iterable<Coloured>, nodes: readonly NodeView[]): WritePath[] {
  const indexOf = new Map(nodes.map(({ peerId, index }) => [peerId, index]));
  const arrivals = [...values]
    .flatMap((value) => (value.arrival === null ? [] : [{ ...value.arrival, value }]))
    .map((each) => ({ ...each, from: each.from === null ? undefined : indexOf.get(each.from) }))
    .toSorted((a, b) => a.at - b.at || Number(b.via === "local") - Number(a.via === "local"));
  return Array.from(
    Map.groupBy(arrivals, ({ batch }) => batch),
    ([batch, all]) => {
      const byNode = new Map(all.map((each) => [each.value.index, each]));
      const hopOf = (index: number): number | undefined => {
        let arrival = byNode.get(index);
        // Senders can form a cycle if a node lost its data and received the write again.
        for (let hop = 0; arrival !== undefined && hop < all.length; hop++) {
          if (arrival.via === "local") return hop;
          arrival = arrival.from === undefined ? undefined : byNode.get(arrival.from);
        }
        return undefined;
      };
      const first = all[0]!;
      const stops = all.map(({ value: { index }, via, from, at }) => {
        return { index, via, from, hop: hopOf(index), afterMs: at - first.at };
      });
      return { batch, value: first.value, stops };
    },
  );
}

export function overlayOfWrites(paths: readonly WritePath[]): Overlay {
  const arrows: Arrow[] = [];
  const notes = new Map<number, Note>();
  for (const { batch, value, stops } of paths) {
    const { colour } = value;
    for (const { index, via, from, hop = 1, afterMs } of stops) {
      const id = `${batch} ${index}`;
      const isOrigin = via === "local";
      const text = isOrigin ? "wrote" : `+${humanDuration(afterMs)}`;
      notes.set(index, { id, text, detail: value.text ?? undefined, step: hop, colour, isOrigin });
      const kind = via === "gossip" ? via : "anti-entropy";
      if (from !== undefined) arrows.push({ id, from, to: index, kind, step: hop, colour });
    }
  }
  return { arrows, notes };
}
