/** A Lamport diagram: a column for each participant, and a row for each send and delivery, in the order of their times. */
import { clientName, isClient, type JournalEntry } from "../../maelstrom/message-journal.ts";
import type { FaultSpan } from "../recorder.ts";
import {
  element,
  faintInk,
  ink,
  leftPx,
  smallPx,
  text,
  textWidth,
  title,
  truncateToWidth,
  widthPx,
} from "./svg.ts";

const rowPx = 13;
const topPx = 44;
/** The names of the faults stand to the right of the columns. */
const faultsPx = 1_020;
const colours = { client: "#0969da", server: ink, lost: "#cf222e" } as const;

type Point = { readonly x: number; readonly y: number };

function participantsOf(messages: readonly JournalEntry[]): string[] {
  const collator = new Intl.Collator("en", { numeric: true });
  return [...new Set(messages.flatMap(({ from, to }) => [from, to]))].toSorted(
    (a, b) => Number(isClient(b)) - Number(isClient(a)) || collator.compare(a, b),
  );
}

/** The times of messages and faults are on the same clock. */
export function messagesSvg(
  messages: readonly JournalEntry[],
  faults: readonly FaultSpan[],
): string {
  const names = participantsOf(messages);
  const times = [...new Set(messages.flatMap(({ sentMs, endMs }) => [sentMs, endMs]))].toSorted(
    (a, b) => a - b,
  );
  const columnPx = (faultsPx - leftPx) / names.length;
  const x = (name: string): number => leftPx + (names.indexOf(name) + 0.5) * columnPx;
  const y = (ms: number): number => topPx + times.indexOf(ms) * rowPx;
  const heightPx = topPx + times.length * rowPx;
  const bands = faults.flatMap(({ label, fromMs, toMs }, at) => {
    const during = times.filter((ms) => ms >= fromMs && ms <= toMs);
    if (during.length === 0) return [];
    const overlapping = faults.slice(0, at).filter((other) => other.toMs >= during[0]!).length;
    return band(label, y(during[0]!), during.length, overlapping);
  });
  const columns = names.map(
    (name) =>
      text(heading(name, columnPx), {
        x: x(name),
        y: 16,
        "font-size": 12,
        "text-anchor": "middle",
      }) + element("line", { x1: x(name), x2: x(name), y1: 22, y2: heightPx, stroke: "#d8dee4" }),
  );
  const arrows = messages.map((message) =>
    arrow(
      message,
      { x: x(message.from), y: y(message.sentMs) },
      { x: x(message.to), y: y(message.endMs) },
    ),
  );
  const attributes = {
    viewBox: `0 0 ${widthPx} ${heightPx}`,
    "font-size": smallPx,
    class: "messages",
  };
  return element("svg", attributes, ...bands, ...columns, ...arrows);
}

/** In a narrow column, `process 12` becomes `p12`, since truncation would drop its number. */
function heading(name: string, columnPx: number): string {
  const fitting = textWidth(name, 12) > columnPx ? name.replace(clientName(""), "p") : name;
  return truncateToWidth(fitting, 12, columnPx);
}

function band(label: string, firstPx: number, rows: number, labelRow: number): string {
  const area = { x: 0, y: firstPx - rowPx, width: widthPx, height: (rows + 0.5) * rowPx };
  const name = truncateToWidth(label, smallPx, widthPx - faultsPx);
  return (
    element("rect", { ...area, fill: "#d4a72c", opacity: 0.2 }, title(label)) +
    text(name, { x: faultsPx, y: firstPx + labelRow * rowPx, fill: "#7d4e00" })
  );
}

function arrow(message: JournalEntry, start: Point, end: Point): string {
  const { from, to, type, isLost, sentMs } = message;
  const usual = isClient(from) || isClient(to) ? colours.client : colours.server;
  const colour = isLost ? colours.lost : usual;
  const direction = end.x < start.x ? -1 : 1;
  const degrees = (180 / Math.PI) * Math.atan2(end.y - start.y, end.x - start.x);
  return element(
    "g",
    { fill: colour },
    title(message.text),
    text(`${(sentMs / 1_000).toFixed(3)} s`, {
      x: leftPx - 20,
      y: start.y,
      fill: faintInk,
      "text-anchor": "end",
    }),
    element("line", {
      x1: start.x,
      y1: start.y,
      x2: end.x,
      y2: end.y,
      stroke: colour,
      "stroke-dasharray": isLost ? "4 3" : "none",
    }),
    element("path", {
      d: isLost ? "M-4-4 4 4M-4 4 4-4" : "M0 0-7-3-7 3z",
      stroke: colour,
      transform: `translate(${end.x} ${end.y}) rotate(${degrees})`,
    }),
    text(truncateToWidth(type, smallPx, 200) + (isLost ? " (lost)" : ""), {
      x: start.x + 5 * direction,
      y: start.y - 3,
      "text-anchor": direction < 0 ? "end" : "start",
    }),
  );
}
