/** Faults and writes as bars, in as many rows as they need. */
import {
  caption,
  element,
  ink,
  leftPx,
  type PicturePart,
  rightPx,
  type Scale,
  seconds,
  smallPx,
  text,
  textWidth,
  title,
  truncateToWidth,
} from "./svg.ts";

export type Extent = { readonly fromPx: number; readonly toPx: number };

const extentGapPx = 6;

/** The row of each, first fit in the given order. */
export function packRows(extents: readonly Extent[]): number[] {
  const ends: number[] = [];
  return extents.map(({ fromPx, toPx }) => {
    const free = ends.findIndex((end) => end + extentGapPx <= fromPx);
    const row = free < 0 ? ends.length : free;
    ends[row] = toPx;
    return row;
  });
}

export type Bar = {
  readonly label: string;
  readonly colour: string;
  readonly fromMs: number;
  readonly toMs: number;
};

const barRowPx = 20;
const barPx = 16;
const padPx = 5;
const widthMinPx = 4;
/** With more, as chaos makes them, labels would hide each other's bars: then a pointer shows them. */
const labelsMax = 40;
const thinRowPx = 8;
const barsGapPx = 10;

type PlacedBar = {
  readonly bar: Bar;
  readonly x: number;
  readonly width: number;
  readonly textX: number;
  readonly label: string;
};

export function bars(name: string, all: readonly Bar[], scale: Scale): PicturePart {
  if (all.length === 0) return { heightPx: 0, svg: "" };
  const labelled = all.length <= labelsMax;
  const placed = all.map((bar) => placeBar(bar, scale, labelled));
  const rows = packRows(placed.map((each) => barExtent(each)));
  const heightPx = (Math.max(...rows) + 1) * (labelled ? barRowPx : thinRowPx);
  const drawn = placed.map((each, at) => drawBar(each, rows[at] ?? 0, labelled));
  const middle = labelled ? barRowPx / 2 - 2 : heightPx / 2;
  return { heightPx: heightPx + barsGapPx, svg: [caption(name, middle), ...drawn].join("") };
}

/** A label is inside its bar if it fits, or else beside it, where the picture has room. */
function placeBar(bar: Bar, scale: Scale, labelled: boolean): PlacedBar {
  const x = scale.x(bar.fromMs);
  const width = Math.max(widthMinPx, scale.x(bar.toMs) - x);
  const label = labelled
    ? truncateToWidth(bar.label, smallPx, rightPx - scale.x(0) - 2 * padPx)
    : "";
  const needed = textWidth(label, smallPx) + padPx;
  const places = needed <= width ? [x + padPx] : [x + width + padPx, x - needed];
  const textX =
    places.find((at) => at >= leftPx && at + needed <= rightPx + padPx) ??
    Math.min(x + padPx, rightPx - needed);
  return { bar, x, width, textX, label };
}

function barExtent({ x, width, textX, label }: PlacedBar): Extent {
  if (label === "") return { fromPx: x, toPx: x + width };
  const textEnd = textX + textWidth(label, smallPx) + padPx;
  return { fromPx: Math.min(x, textX - padPx), toPx: Math.max(x + width, textEnd) };
}

function drawBar(
  { bar, x, width, textX, label }: PlacedBar,
  row: number,
  labelled: boolean,
): string {
  const { colour, fromMs, toMs } = bar;
  const y = row * (labelled ? barRowPx : thinRowPx);
  const height = labelled ? barPx : thinRowPx - 2;
  const shown = title(`${bar.label}, ${seconds(fromMs)} to ${seconds(toMs)}`);
  const box = element("rect", { x, y, width, height, rx: 2, fill: colour }, shown);
  if (label === "") return box;
  return box + text(label, { x: textX, y: y + 12, "font-size": smallPx, fill: ink });
}
