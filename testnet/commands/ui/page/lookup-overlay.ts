/** Draws a lookup in the DHT. The node asks every peer itself; an answer only names the peers to ask next. */
import type { Lookup } from "../dht-routes.ts";
import type { Arrow, Note, Overlay } from "./overlay.ts";

export function overlayOfLookup(
  { peerId: sought, steps, connected }: Pick<Lookup, "peerId" | "steps" | "connected">,
  id: string,
  origin: number,
  indexOf: ReadonlyMap<string | null, number>,
): Overlay {
  const colour = "blue";
  const arrows: Arrow[] = [];
  const notes = new Map<number, Note>();
  for (const [at, { peerId, addresses, hop = 1, namedBy }] of steps.entries()) {
    const to = indexOf.get(peerId);
    if (to === undefined) continue;
    const kind = addresses === null ? "unanswered" : "asked";
    const step = 2 * hop - 1;
    arrows.push({ id: `${id} asked ${at}`, from: origin, to, kind, step, colour });
    notes.set(to, { id, text: `hop ${hop}`, step, colour });
    const from = namedBy ? indexOf.get(namedBy.peerId) : undefined;
    if (from === undefined) continue;
    const named = `${id} named ${at}`;
    arrows.push({ id: named, from, to, kind: "named", step: step - 1, colour: "orange" });
  }
  notes.set(origin, { id, text: "asks", step: 0, colour, isOrigin: true });
  const to = indexOf.get(sought);
  if (to === undefined) return { arrows, notes };
  const step = 1 + Math.max(0, ...arrows.map((arrow) => arrow.step));
  notes.set(to, { id, text: connected ? "found" : "not reached", step, colour: "purple" });
  if (connected)
    arrows.push({ id: `${id} found`, from: origin, to, kind: "found", step, colour: "purple" });
  return { arrows, notes };
}
