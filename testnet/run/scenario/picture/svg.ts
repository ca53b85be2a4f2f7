/** Builds SVG as text, and defines the sizes, colours and time axis of a scenario's picture. */

/** What can be read on a colour: it is dark when its luma (ITU-R BT.601) is. */
export function inkOn(colour: string): string {
  const [red = 0, green = 0, blue = 0] = [1, 3, 5].map((at) =>
    Number.parseInt(colour.slice(at, at + 2), 16),
  );
  return 0.299 * red + 0.587 * green + 0.114 * blue < 140 ? "#ffffff" : "#24292f";
}

type Attributes = Readonly<Record<string, string | number>>;

const xmlEscapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};
/** XML has no way to write these. */
const invalidXmlCharacters = /[^\t\n\u{20}-\u{d7ff}\u{e000}-\u{fffd}\u{10000}-\u{10ffff}]/gu;

export function escapeXml(content: string): string {
  return content
    .replace(invalidXmlCharacters, "\ufffd")
    .replace(/[&<>"']/g, (char) => xmlEscapes[char] ?? char);
}

/** Children are SVG already. */
export function element(name: string, attributes: Attributes, ...children: string[]): string {
  const written = Object.entries(attributes).map(([key, value]) => {
    const shown = typeof value === "number" ? String(Math.round(value * 10) / 10) : value;
    return ` ${key}="${escapeXml(shown)}"`;
  });
  const start = `<${name}${written.join("")}`;
  return children.length === 0 ? `${start}/>` : `${start}>${children.join("")}</${name}>`;
}

export function text(content: string, attributes: Attributes): string {
  return element("text", attributes, escapeXml(content));
}

/** A tooltip, which screen readers read too. */
export function title(content: string): string {
  return element("title", {}, escapeXml(content));
}

/** Of a text in the system's sans-serif, rather too wide than too narrow. */
export function textWidth(content: string, fontPx: number): number {
  return content.length * fontPx * 0.58;
}

/** Cut to a width, with an ellipsis. */
export function truncateToWidth(content: string, fontPx: number, widthPx: number): string {
  const fits = Math.max(1, Math.floor(widthPx / textWidth("x", fontPx)));
  return content.length <= fits ? content : `${content.slice(0, fits - 1)}…`;
}

export const widthPx = 1_200;
export const leftPx = 96;
export const rightPx = 1_176;
export const ink = "#24292f";
export const faintInk = "#6e7781";
export const smallPx = 11;

/** Part of the picture, drawn from `y` 0 downwards. */
export type PicturePart = { readonly heightPx: number; readonly svg: string };

export type Span = { readonly fromMs: number; readonly toMs: number };

/** Where times are. */
export class Scale implements Span {
  readonly fromMs: number;
  readonly toMs: number;

  constructor({ fromMs, toMs }: Span) {
    this.fromMs = fromMs;
    this.toMs = Math.max(fromMs + 1, toMs);
  }

  x(ms: number): number {
    const share = (ms - this.fromMs) / (this.toMs - this.fromMs);
    return leftPx + Math.min(1, Math.max(0, share)) * (rightPx - leftPx);
  }

  shows({ fromMs, toMs }: Span): boolean {
    return toMs >= this.fromMs && fromMs <= this.toMs;
  }

  /** At most ten and a few, at round times. */
  ticks(): number[] {
    const lengthMs = this.toMs - this.fromMs;
    const stepMs = roundSteps.find((step) => lengthMs / step <= 12) ?? lengthMs / 10;
    const first = Math.ceil(this.fromMs / stepMs);
    const last = Math.floor(this.toMs / stepMs);
    return Array.from({ length: last - first + 1 }, (_, at) => (first + at) * stepMs);
  }
}

const roundSteps = [
  10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 2e4, 3e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5,
];

export function seconds(ms: number): string {
  return `${Number((ms / 1_000).toFixed(2))} s`;
}

/** Lines through everything above, and the times below. */
export function axis(scale: Scale, topPx: number, bottomPx: number): string {
  return scale
    .ticks()
    .map((ms) => {
      const x = scale.x(ms);
      return (
        element("line", { x1: x, x2: x, y1: topPx, y2: bottomPx, stroke: "#d8dee4" }) +
        text(seconds(ms), {
          x,
          y: bottomPx + 16,
          "font-size": smallPx,
          fill: faintInk,
          "text-anchor": "middle",
        })
      );
    })
    .join("");
}

/** To the left of the plot. */
export function caption(content: string, middlePx: number, fontPx = smallPx): string {
  return text(truncateToWidth(content, fontPx, leftPx - 10), {
    x: leftPx - 10,
    y: middlePx + fontPx * 0.36,
    "font-size": fontPx,
    fill: ink,
    "text-anchor": "end",
  });
}
