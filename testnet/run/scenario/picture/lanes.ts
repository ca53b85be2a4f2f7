/** A lane for each node, in the colour of the group that it belongs to at the time. */
import type { Lane, StateSpan } from "../recorder.ts";
import {
  caption,
  element,
  faintInk,
  inkOn,
  type PicturePart,
  type Scale,
  seconds,
  smallPx,
  text,
  textWidth,
  title,
} from "./svg.ts";

/** Told apart by most eyes, also next to each other. The first is for all nodes together. */
const palette = ["#4e79a7", "#f28e2b", "#59a14f", "#b07aa1", "#edc948", "#76b7b2", "#ff9da7"];
/** Of a node whose state no other had, as under writes, and of groups that were rare. */
const aloneColour = "#dbe3ee";
const silentColour = "#d0d3d8";
export const legendColours = { together: palette.slice(0, 3), alone: aloneColour, silentColour };
const laneGapPx = 10;

/** Lower for many nodes: fifty of them fit on a page. */
function lanePx(count: number): number {
  if (count <= 10) return 24;
  return count <= 25 ? 18 : 13;
}

/** By group: the one of all nodes, and then those that were there for longest. */
function coloursOf(all: readonly Lane[]): ReadonlyMap<string, string> {
  const together = all.length === 1 ? "0" : `0-${all.length - 1}`;
  const lasted = new Map<string, number>([[together, Infinity]]);
  for (const { group, fromMs, toMs } of all.flatMap(({ stretches }) => stretches)) {
    if (group === null) continue;
    lasted.set(group, (lasted.get(group) ?? 0) + toMs - fromMs);
  }
  const longest = [...lasted.keys()]
    .filter((group) => group === together || !/^\d+$/.test(group))
    .toSorted((a, b) => lasted.get(b)! - lasted.get(a)!);
  return new Map(longest.slice(0, palette.length).map((group, at) => [group, palette[at]!]));
}

/** What is drawn as one: a node that stays in its group, through any number of states. */
type Stay = Pick<StateSpan, "state" | "group" | "fromMs" | "toMs">;

function mergeStays(stretches: readonly StateSpan[]): Stay[] {
  const stays: Stay[] = [];
  for (const { state, group, fromMs, toMs } of stretches) {
    const last = stays.at(-1);
    if (last?.state === state && last.group === group) {
      stays[stays.length - 1] = { ...last, toMs };
    } else {
      stays.push({ state, group, fromMs, toMs });
    }
  }
  return stays;
}

export function lanes(all: readonly Lane[], scale: Scale): PicturePart {
  const height = lanePx(all.length);
  const colours = coloursOf(all);
  const svg = all.map(({ node, stretches }, at) => {
    const y = at * height;
    const stays = mergeStays(stretches).filter((stay) => scale.shows(stay));
    return [
      caption(`node ${node}`, y + height / 2 - 1, Math.min(smallPx, height - 3)),
      ...stays.map((stay) => drawStay(stay, scale, colours, { node, y, height })),
    ].join("");
  });
  return { heightPx: all.length * height + laneGapPx, svg: svg.join("") };
}

type LanePosition = { readonly node: number; readonly y: number; readonly height: number };

function drawStay(
  { fromMs, toMs, group, state }: Stay,
  scale: Scale,
  colours: ReadonlyMap<string, string>,
  { node, y, height }: LanePosition,
): string {
  const x = scale.x(fromMs);
  const width = scale.x(toMs) - x;
  if (width <= 0) return "";
  const fill = group === null ? silentColour : (colours.get(group) ?? aloneColour);
  const label = group === null ? state : group === String(node) ? "alone" : group;
  const relation = state === "runs" ? "connected with" : "same state as";
  const what = group === null || label === "alone" ? label : `${relation} ${group}`;
  const shown = title(`node ${node}, ${seconds(fromMs)} to ${seconds(toMs)}: ${what}`);
  const box = element("rect", { x, y, width, height: height - 2, fill }, shown);
  if (height < 16 || textWidth(label, smallPx) + 12 > width) return box;
  const colour = group === null ? faintInk : inkOn(fill);
  const at = { x: x + 6, y: y + height / 2 + 3, "font-size": smallPx, fill: colour };
  return box + text(label, { ...at, "pointer-events": "none" });
}
