/** Says what the colours of a picture mean. */
import {
  element,
  faintInk,
  leftPx,
  type PicturePart,
  rightPx,
  smallPx,
  text,
  textWidth,
  truncateToWidth,
} from "./svg.ts";

export type LegendItem = { readonly label: string; readonly colour: string; readonly round?: true };

const sidePx = 12;
const rowPx = 18;
const gapPx = 18;
const labelPxMax = 300;

/** Has only the items whose colour occurs in `svg`, in as many rows as they need. */
export function legend(items: readonly LegendItem[], svg: string): PicturePart {
  let x = leftPx;
  let y = 0;
  const used = items.filter(({ colour }) => svg.includes(`fill="${colour}"`));
  const drawn = used.map(({ label, colour: fill, round }) => {
    const shown = truncateToWidth(label, smallPx, labelPxMax);
    const width = sidePx + 5 + textWidth(shown, smallPx);
    if (x + width > rightPx) [x, y] = [leftPx, y + rowPx];
    const rx = round ? sidePx / 2 : 0;
    const box = element("rect", { x, y, width: sidePx, height: sidePx, rx, fill });
    const at = { x: x + sidePx + 5, y: y + 10, "font-size": smallPx, fill: faintInk };
    x += width + gapPx;
    return box + text(shown, at);
  });
  return { heightPx: y + sidePx, svg: element("g", { class: "legend" }, ...drawn) };
}
