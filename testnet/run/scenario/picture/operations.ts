/** The operations of the program's clients: a row for each client, and those that contradict each other in red. */
import type { OperationSpan } from "../operations.ts";
import { failedColour, outcomeColours } from "./marks.ts";
import {
  caption,
  element,
  ink,
  inkOn,
  type PicturePart,
  type Scale,
  seconds,
  smallPx,
  text,
  textWidth,
  title,
} from "./svg.ts";

const clientsMax = 40;
const gapPx = 10;
const barWidthMinPx = 1.5;

type Bar = {
  readonly x: number;
  readonly endX: number;
  readonly operation: OperationSpan;
  /** With others that are too close to be drawn alone. */
  readonly count: number;
};

export function operations(all: readonly OperationSpan[], scale: Scale): PicturePart {
  const shown = all.filter((operation) => scale.shows(operation));
  const clients = [...Map.groupBy(shown, ({ process }) => process)]
    .toSorted(([a], [b]) => a.localeCompare(b, "en", { numeric: true }))
    .filter(([, ofClient], at) => at < clientsMax || ofClient.some(({ isWrong }) => isWrong));
  if (clients.length === 0) return { heightPx: 0, svg: "" };
  const height = clients.length <= 12 ? 18 : 10;
  const rows = clients.map(([client, ofClient], at) => {
    const y = at * height;
    const bars = mergeBars(ofClient, scale).map((bar) => drawBar(bar, y, height));
    return (
      caption(`client ${client}`, y + height / 2 - 1, Math.min(smallPx, height - 1)) + bars.join("")
    );
  });
  return { heightPx: clients.length * height + gapPx, svg: rows.join("") };
}

/** Those that contradict others stay alone, and come last, so that nothing covers them. */
function mergeBars(ofClient: readonly OperationSpan[], scale: Scale): Bar[] {
  const bars: Bar[] = [];
  for (const operation of ofClient.filter(({ isWrong }) => !isWrong)) {
    const x = scale.x(operation.fromMs);
    const endX = Math.max(x + barWidthMinPx, scale.x(operation.toMs));
    const last = bars.at(-1);
    const isClose = last !== undefined && endX - last.x < 3 * barWidthMinPx;
    if (isClose && last.operation.outcome === operation.outcome) {
      bars[bars.length - 1] = { ...last, endX: Math.max(last.endX, endX), count: last.count + 1 };
    } else {
      bars.push({ x, endX, operation, count: 1 });
    }
  }
  const wrong = ofClient.filter(({ isWrong }) => isWrong);
  const marked = wrong.map((operation) => {
    const x = scale.x(operation.fromMs);
    return { x, endX: Math.max(x + 4, scale.x(operation.toMs)), operation, count: 1 };
  });
  return [...bars, ...marked];
}

function drawBar({ x, endX, operation, count }: Bar, y: number, height: number): string {
  const { label, text: what, outcome, isWrong, fromMs, toMs } = operation;
  const fill = isWrong ? failedColour : outcomeColours[outcome];
  const shown = count === 1 ? what : `${count} operations`;
  const width = Math.max(barWidthMinPx, endX - x - 0.5);
  const box = element(
    "rect",
    { x, y, width, height: height - 3, fill },
    title(`${shown}, ${seconds(fromMs)} to ${seconds(toMs)}`),
  );
  if (count > 1 || height < 16 || textWidth(label, smallPx) + 6 > width) return box;
  const colour = isWrong ? inkOn(fill) : ink;
  const at = { x: x + 3, y: y + height - 7, "font-size": smallPx, fill: colour };
  return box + text(label, { ...at, "pointer-events": "none" });
}
