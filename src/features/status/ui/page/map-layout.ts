/**
 * Places members on the map. This node is in the middle of those that are alive, and the others are the farther away the higher their
 * latency is. Members that have failed or are offline are in an area of their own, so that a partition shows as two groups.
 */
import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationNodeDatum,
} from "d3-force";
import { type Area, center, type Place } from "../../../../pages/shared/map-geometry.ts";
import type { MemberView } from "../messages.ts";

export type MapLayout = {
  readonly width: number;
  readonly height: number;
  readonly places: ReadonlyMap<string, Place>;
  /** Of members that have failed or are offline; undefined if there are none. */
  readonly away: Area | undefined;
};

const spacing = 39;
/** Names are below their members. */
const margin = { side: 42, top: 26, bottom: 46 };
/** Of the area of members that have failed or are offline. */
const titleHeight = 16;
const heightMin = 380;
const areaPerMember = 8_000;
const narrowWidth = 480;
/** Enough for 50 members to settle, in about 0.1 s. */
const ticks = 100;

type Item = SimulationNodeDatum & { readonly member: MemberView; readonly area: Area };

/** Members of `before` stay close to where they were. */
export function layOutMap(
  members: readonly MemberView[],
  width: number,
  before: ReadonlyMap<string, Place>,
): MapLayout {
  const height = Math.max(heightMin, Math.ceil((members.length * areaPerMember) / width));
  const awayShare = shareOfAway(members);
  const [here, away] = splitArea(width, height, awayShare);
  const items = members.map((member): Item => {
    const area = isAway(member) ? away : here;
    const place = member.self ? { fx: center(area).x, fy: center(area).y } : {};
    return { member, area, ...before.get(member.peerId), ...place };
  });
  for (const area of [here, away]) arrange(items.filter((item) => item.area === area));
  const places = new Map(items.map(({ member, x = 0, y = 0 }) => [member.peerId, { x, y }]));
  return { width, height, places, away: awayShare === 0 ? undefined : away };
}

export function isAway({ status }: MemberView): boolean {
  return status === "failed" || status === "offline";
}

/** Arranges the members of one area. */
function arrange(items: Item[]): void {
  const self = items.find(({ member }) => member.self);
  const others = self === undefined ? [] : items.filter((item) => item !== self);
  const links = others.map((item) => ({ source: self!, target: item }));
  const simulation = forceSimulation(items)
    .alphaDecay(1 - 0.001 ** (1 / ticks))
    .force("x", forceX<Item>((item) => center(item.area).x).strength(0.05))
    .force("y", forceY<Item>((item) => center(item.area).y).strength(0.08))
    .force("spread", forceManyBody().strength(-Math.min(500, 5_000 / items.length)))
    .force("space", forceCollide(spacing).iterations(2))
    .force(
      "latency",
      forceLink<Item, (typeof links)[number]>(links)
        .distance(({ target }) => distanceOf(target.member))
        .strength(0.3),
    )
    .stop();
  for (let tick = 0; tick < ticks; tick++) {
    simulation.tick();
    for (const item of items) keepInside(item);
  }
}

/** 110 for 1 ms, 40 more for each tenfold. */
function distanceOf({ rttMs }: MemberView): number {
  return 110 + 40 * Math.log10(Math.max(1, rttMs ?? 1_000));
}

function keepInside(item: Item): void {
  const { x, y, width, height } = item.area;
  const top = y + margin.top + (isAway(item.member) ? titleHeight : 0);
  item.x = Math.min(Math.max(item.x ?? 0, x + margin.side), x + width - margin.side);
  item.y = Math.min(Math.max(item.y ?? 0, top), y + height - margin.bottom);
}

/** Of the map, for the members that have failed or are offline. */
function shareOfAway(members: readonly MemberView[]): number {
  const count = members.filter(isAway).length;
  return count === 0 ? 0 : Math.min(Math.max(count / members.length, 0.2), 0.6);
}

/** Side by side, or one above the other on a narrow screen. */
function splitArea(width: number, height: number, awayShare: number): [here: Area, away: Area] {
  if (width < narrowWidth) {
    const y = height * (1 - awayShare);
    return [
      { x: 0, y: 0, width, height: y },
      { x: 0, y, width, height: height - y },
    ];
  }
  const x = width * (1 - awayShare);
  return [
    { x: 0, y: 0, width: x, height },
    { x, y: 0, width: width - x, height },
  ];
}
