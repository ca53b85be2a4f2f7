/** Draws the path of each write to the nodes on which it is the latest. */
import { humanDuration } from "../../../../src/cli/format.ts";
import type { WritePath } from "../messages.ts";
import type { Arrow, Note, Overlay } from "./overlay.ts";
import { valueText } from "./value-text.ts";

export function overlayOfWrites(paths: readonly WritePath[]): Overlay {
  const arrows: Arrow[] = [];
  const notes = new Map<number, Note>();
  for (const { batch, value, holders, stops } of paths) {
    for (const holder of holders) {
      const { index, colour } = holder;
      const id = `${batch} ${index}`;
      const stop = stops.find((each) => each.index === index);
      const step = stop?.hop ?? 1;
      const isOrigin = stop?.via === "local";
      const time = stop === undefined ? "has it" : `+${humanDuration(stop.afterMs)}`;
      const text = isOrigin ? "wrote" : time;
      notes.set(index, { id, text, detail: valueText(holder), step, colour, isOrigin });
      if (stop === undefined || stop.from === null) continue;
      const kind = stop.via === "gossip" ? "gossip" : "anti-entropy";
      arrows.push({ id, from: stop.from, to: index, kind, step, colour: value.colour });
    }
  }
  return { arrows, notes };
}
