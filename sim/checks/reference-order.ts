/** Which entries supersede which, written down once more from docs/reference/formats, without a look at the daemon's own. */
import type { Written } from "../machine/recorded-state.ts";

/** Both are of one subject. */
export function beats(x: Written, y: Written): boolean {
  const later = x.stamp > y.stamp || (x.stamp === y.stamp && x.hash > y.hash);
  const { epoch: epochX = 0n, context = [], range: outer } = x.entry;
  const { epoch: epochY = 0n, context: contextY = [], range } = y.entry;
  if (x.entry.class === 1) {
    const [placeX, placeY] = [x.entry.epoch ?? x.stamp, y.entry.epoch ?? y.stamp];
    return placeX === placeY ? later : placeX > placeY;
  }
  if (epochX !== epochY) return epochX > epochY;
  const isSameWriter = x.writer.toHex() === y.writer.toHex();
  if (x.entry.class === 3) return isSameWriter && later;
  if (x.entry.class === 4) {
    if (!isSameWriter || outer === undefined) return false;
    const inner = range ?? { from: y.stamp, to: y.stamp };
    const isEqual = outer.from === inner.from && outer.to === inner.to;
    if (isEqual && range !== undefined) return later;
    return outer.from <= inner.from && inner.to <= outer.to;
  }
  const seen = new Map(context.map(({ writer, stamp }) => [writer.toHex(), stamp]));
  const covers = (writer: Uint8Array, stamp: bigint): boolean =>
    (seen.get(writer.toHex()) ?? -1n) >= stamp;
  return covers(y.writer, y.stamp) && contextY.every(({ writer, stamp }) => covers(writer, stamp));
}
