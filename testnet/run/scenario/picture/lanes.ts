/** A lane for each node, in the colour of the group that it belongs to at the time. */
import { formatNodeSet } from "../../../lab/record/node-set.ts";
import type { Lane, StateSpan } from "../recorder.ts";
import type { LegendItem } from "./legend.ts";
import {
  caption,
  element,
  inkOn,
  type PicturePart,
  type Scale,
  seconds,
  smallPx,
  text,
  textWidth,
  title,
} from "./svg.ts";

const allColour = "#4e79a7";
/** For the groups that lasted longest. Most eyes tell them apart, also next to each other. */
const palette = ["#f28e2b", "#59a14f", "#b07aa1", "#9c755f"];
const otherGroupColour = "#76b7b2";
const aloneColour = "#dbe3ee";
const silentColour = "#b6bbc2";
const laneGapPx = 10;

/** Lower for many nodes: fifty of them fit on a page. */
function lanePx(count: number): number {
  if (count <= 10) return 24;
  return count <= 25 ? 18 : 13;
}

/** By group: the one of all nodes, and then those that were there for longest. */
function coloursOf(all: readonly Lane[]): ReadonlyMap<string, string> {
  const together = formatNodeSet(all.map(({ node }) => node));
  const lasted = new Map<string, number>();
  for (const { group, fromMs, toMs } of all.flatMap(({ stretches }) => stretches)) {
    if (group === null || group === together || /^\d+$/.test(group)) continue;
    lasted.set(group, (lasted.get(group) ?? 0) + toMs - fromMs);
  }
  const longest = [...lasted.keys()].toSorted((a, b) => lasted.get(b)! - lasted.get(a)!);
  const colours = longest.map((group, at) => [group, palette[at] ?? otherGroupColour] as const);
  return new Map([[together, allColour], ...colours]);
}

/** Says what each colour of these lanes means. */
export function laneLegend(all: readonly Lane[]): LegendItem[] {
  const isProgram = all.some(({ stretches }) => stretches.some(({ state }) => state === "runs"));
  const verb = isProgram ? "are connected" : "agree";
  const groups = [...coloursOf(all)].filter(([, colour]) => colour !== otherGroupColour);
  return [
    ...groups.map(([group, colour]) => ({
      label: `${colour === allColour ? "all nodes" : `nodes ${group}`} ${verb}`,
      colour,
    })),
    { label: `other groups ${verb}`, colour: otherGroupColour },
    {
      label: isProgram ? "cut off" : "differs, is changing, or awaits confirmation",
      colour: aloneColour,
    },
    { label: "not running or answering", colour: silentColour },
  ];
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
  const alone = state === "runs" ? "alone" : "not in sync";
  const label = fill === aloneColour ? alone : (group ?? state);
  const relation = state === "runs" ? "connected with" : "same state as";
  const what = group === null || label === alone ? label : `${relation} ${group}`;
  const shown = title(`node ${node}, ${seconds(fromMs)} to ${seconds(toMs)}: ${what}`);
  const box = element("rect", { x, y, width, height: height - 2, fill }, shown);
  if (height < 16 || textWidth(label, smallPx) + 12 > width) return box;
  const colour = inkOn(fill);
  const at = { x: x + 6, y: y + height / 2 + 3, "font-size": smallPx, fill: colour };
  return box + text(label, { ...at, "pointer-events": "none" });
}
