/**
 * The format of bundles, in which events share a signature. A bundle is an event with a topic that nobody can subscribe to, so 0.9.0
 * verifies and relays it, but delivers nothing. Layout: docs/reference/formats/wire.md, "Event".
 */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../../core/codec.ts";
import type { UserEvent } from "./event.ts";
import { eventLimits } from "./limits.ts";

export const bundleTopic = "\0";

/** An event's offset in time takes two bytes, and its two lengths at most five. */
const framingBytesMax = 7;
const offsetMsMax = 0xffff;

/** The most that the event adds to a bundle. */
export function bundledBytes({ topic, data }: Pick<UserEvent, "topic" | "data">): number {
  return framingBytesMax + Buffer.byteLength(topic) + data.length;
}

/** Packs one or more events of one author. A single event stays as it is. */
export function pack(events: readonly UserEvent[]): UserEvent {
  const first = events[0]!;
  if (events.length === 1) return first;
  const writer = new BinaryWriter();
  for (const { topic, sentAtMs, data } of events) {
    // The clock may have been set in between.
    const offsetMs = Math.min(Math.max(sentAtMs - first.sentAtMs, 0), offsetMsMax);
    writer.u16(offsetMs).prefixedText(topic).prefixed(data);
  }
  return { ...first, topic: bundleTopic, data: writer.finish() };
}

/** The events of a bundle, as views into it, or else the event itself. Throws `BAD_FORMAT`. */
export function unpack(packed: UserEvent): UserEvent[] {
  if (packed.topic !== bundleTopic) return [packed];
  const events: UserEvent[] = [];
  for (const reader = new BinaryReader(packed.data); reader.remaining > 0;) {
    if (events.length === eventLimits.bundleEventsMax) badFormat("too many events in a bundle");
    const sentAtMs = packed.sentAtMs + reader.u16();
    const topic = decodeUtf8(reader.prefixed(eventLimits.topicBytesMax));
    const data = reader.prefixed(eventLimits.dataBytesMax);
    events.push({ topic, author: packed.author, sentAtMs, data });
  }
  return events;
}
