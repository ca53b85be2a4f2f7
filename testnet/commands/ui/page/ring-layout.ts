/** Places each group of nodes on a ring, where labels have the outside to themselves and nodes stay in place when the mesh changes. */
import { type Area, center, type Place } from "../../../../src/pages/shared/map-geometry.ts";

/** `outward` is the unit vector that points away from the middle of the ring. */
export type Seat = Place & { readonly outward: Place; readonly area: Area };
export type RingLayout = {
  /** More than was offered if a row of rings does not fit; the map is then scaled down. */
  readonly width: number;
  readonly height: number;
  /** One for each group. */
  readonly areas: readonly Area[];
  /** By the index of the node. */
  readonly seats: ReadonlyMap<number, Seat>;
};

type Group = readonly number[];

export const nodeRadius = 15;
/** Between neighbours on a ring, so that their labels do not touch. */
const spacing = 52;
const radiusMin = 56;
/** Around a ring, for labels and the group's name. */
const margin = { x: 84, y: 62 };
const gap = 12;
/** The map shrinks this far to keep groups side by side. */
const scaleMin = 0.8;

export function layOutRings(groups: readonly Group[], widthOffered: number): RingLayout {
  const rows = rowsOf(groups, widthOffered / scaleMin);
  const width = Math.max(widthOffered, ...rows.map(widthOf));
  const heightMin = Math.min(340 + 12 * groups.flat().length, 540, width);
  const areas: Area[] = [];
  let y = gap;
  for (const row of rows) {
    const height = Math.max(
      heightMin / rows.length,
      2 * (Math.max(...row.map(radiusOf)) + margin.y),
    );
    const spare = (width - widthOf(row)) / row.length;
    let x = gap;
    for (const group of row) {
      const area = { x, y, width: 2 * (radiusOf(group) + margin.x) + spare, height };
      areas.push(area);
      x += area.width + gap;
    }
    y += height + gap;
  }
  const seats = new Map(groups.flatMap((group, at) => seatsOf(group, areas[at]!)));
  return { width, height: y, areas, seats };
}

/** The control point of the curve between two nodes. Close nodes on a ring get a bow towards its middle, which clears those between them. */
export function controlPoint(a: Seat, b: Seat): Place {
  const out = { x: (a.outward.x + b.outward.x) / 2, y: (a.outward.y + b.outward.y) / 2 };
  const closeness = a.area === b.area ? out.x ** 2 + out.y ** 2 : 0;
  const bow = 0.45 * closeness ** 3 * Math.hypot(a.x - b.x, a.y - b.y);
  return { x: (a.x + b.x) / 2 - bow * out.x, y: (a.y + b.y) / 2 - bow * out.y };
}

/** The least that the group needs. */
function radiusOf({ length }: Group): number {
  return length === 1 ? 0 : Math.max(radiusMin, (length * spacing) / (2 * Math.PI));
}

function widthOf(row: readonly Group[]): number {
  return row.reduce((sum, group) => sum + 2 * (radiusOf(group) + margin.x) + gap, gap);
}

function rowsOf(groups: readonly Group[], width: number): Group[][] {
  const rows: Group[][] = [];
  for (const group of groups) {
    const last = rows.at(-1);
    if (last !== undefined && widthOf([...last, group]) <= width) last.push(group);
    else rows.push([group]);
  }
  return rows;
}

/** Clockwise from the top, on the largest ring that fits the area. */
function seatsOf(group: Group, area: Area): [number, Seat][] {
  const { x, y } = center(area);
  const room = Math.min(area.width / 2 - margin.x, area.height / 2 - margin.y);
  const radius = group.length === 1 ? 0 : room;
  return group.map((index, at) => {
    const angle = (2 * Math.PI * at) / group.length;
    const outward = { x: Math.sin(angle), y: -Math.cos(angle) };
    return [index, { x: x + radius * outward.x, y: y + radius * outward.y, outward, area }];
  });
}
