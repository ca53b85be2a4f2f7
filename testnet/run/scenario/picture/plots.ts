/** Plots the successes and the latency of each node's clients, with the faults shaded behind. */
import { groupByNode, isAnswered, latenciesOf } from "../activity.ts";
import type { OperationSpan } from "../operations.ts";
import type { Bar } from "./bars.ts";
import {
  caption,
  element,
  faintInk,
  leftPx,
  type PicturePart,
  rightPx,
  type Scale,
  smallPx,
  text,
  title,
} from "./svg.ts";

const successColour = "#7cc08f";
const latencyColour = "#3b2f7a";
const headPx = 20;
const gapPx = 6;
const bucketsMax = 120;
const bucketMsMin = 100;

type Bucket = {
  readonly fromMs: number;
  readonly toMs: number;
  readonly perSecond: number;
  readonly slowestMs: number;
};

/** All rows share their scales, so that nodes can be compared. */
type Frame = {
  readonly scale: Scale;
  readonly height: number;
  readonly perSecondMax: number;
  readonly latencyMsMax: number;
};

export function plots(
  all: readonly OperationSpan[],
  nodes: number,
  faults: readonly Bar[],
  scale: Scale,
): PicturePart {
  if (!all.some(isAnswered)) return { heightPx: 0, svg: "" };
  const rows = groupByNode(all, nodes).map(({ name, operations }) => {
    return { name, buckets: bucketsOf(operations, scale) };
  });
  const everyBucket = rows.flatMap(({ buckets }) => buckets);
  const slowest = Math.max(100, ...everyBucket.map(({ slowestMs }) => slowestMs));
  const frame: Frame = {
    scale,
    height: rows.length <= 10 ? 40 : 20,
    perSecondMax: Math.max(...everyBucket.map(({ perSecond }) => perSecond)),
    latencyMsMax: 10 ** Math.ceil(Math.log10(slowest)),
  };
  const { height } = frame;
  const drawn = rows.map(({ name, buckets }, at) =>
    element(
      "g",
      { transform: `translate(0 ${headPx + at * (height + gapPx)})` },
      caption(name, height / 2),
      ...faults.map((fault) => drawShade(fault, frame)),
      ...buckets.map((bucket) => drawBucket(bucket, frame)),
      element("line", { x1: leftPx, x2: rightPx, y1: height, y2: height, stroke: faintInk }),
    ),
  );
  return {
    heightPx: headPx + rows.length * (height + gapPx),
    svg: drawKey(frame) + drawn.join(""),
  };
}

function bucketsOf(operations: readonly OperationSpan[], scale: Scale): Bucket[] {
  const bucketMs = Math.max(bucketMsMin, (scale.toMs - scale.fromMs) / bucketsMax);
  const groups = Map.groupBy(operations.filter(isAnswered), ({ toMs }) =>
    Math.floor(toMs / bucketMs),
  );
  return [...groups].map(([at, answered]) => ({
    fromMs: at * bucketMs,
    toMs: (at + 1) * bucketMs,
    perSecond: (answered.length * 1_000) / bucketMs,
    slowestMs: latenciesOf(answered).at(-1) ?? 0,
  }));
}

function drawShade({ fromMs, toMs, colour }: Bar, { scale, height }: Frame): string {
  const x = scale.x(fromMs);
  return element("rect", { x, width: scale.x(toMs) - x, height, fill: colour, opacity: 0.3 });
}

function drawBucket({ fromMs, toMs, perSecond, slowestMs }: Bucket, frame: Frame): string {
  const x = frame.scale.x(fromMs);
  const width = Math.max(1, frame.scale.x(toMs) - x - 1);
  const height = Math.max(1, (frame.height * perSecond) / frame.perSecondMax);
  const share = Math.log(Math.max(1, slowestMs)) / Math.log(frame.latencyMsMax);
  return element(
    "g",
    {},
    title(`${rateText(perSecond)} successes per second, the slowest in ${slowestMs} ms`),
    element("rect", { x, y: frame.height - height, width, height, fill: successColour }),
    element("circle", {
      cx: x + width / 2,
      cy: frame.height * (1 - share),
      r: 2,
      fill: latencyColour,
    }),
  );
}

function drawKey({ perSecondMax, latencyMsMax }: Frame): string {
  const font = { "font-size": smallPx, fill: faintInk };
  const secondPx = leftPx + 240;
  return [
    element("rect", { x: leftPx, y: 3, width: 10, height: 10, fill: successColour }),
    text(`successes per second, 0 to ${rateText(perSecondMax)}`, {
      x: leftPx + 15,
      y: 12,
      ...font,
    }),
    element("circle", { cx: secondPx, cy: 8, r: 2.5, fill: latencyColour }),
    text(`highest latency, 1 to ${latencyMsMax} ms (log scale)`, {
      x: secondPx + 8,
      y: 12,
      ...font,
    }),
  ].join("");
}

function rateText(perSecond: number): string {
  return String(Number(perSecond.toPrecision(2)));
}
