/** The links and arrows between two nodes of the map. */
import type { JSX } from "preact";
import type { Place } from "../../../../src/pages/shared/map-geometry.ts";
import { type DrawnLink, linkName } from "./links.ts";
import type { Arrow } from "./overlay.ts";
import { controlPoint, nodeRadius, type Seat } from "./ring-layout.ts";

const headLength = 9;

type Seated = { readonly seat: (index: number) => Seat };
/** `lit` is the node whose links stand out. */
type LinkProps = Seated & { readonly link: DrawnLink; readonly lit: number | undefined };

export function LinkLine({ link, seat, lit }: LinkProps): JSX.Element {
  const [from, to] = [seat(link.a), seat(link.b)];
  const classes = `link ${link.kind} ${link.a === lit || link.b === lit ? "lit" : ""}`;
  if (link.kind === "one-way") {
    return (
      <g
        class={classes}
        transform={`translate(${pair(from)})`}
        data-link={`${link.a}>${link.b} one-way`}
      >
        <ArrowBetween from={from} to={to} />
      </g>
    );
  }
  return (
    <path
      class={classes}
      data-link={`${linkName(link)} ${link.kind}`}
      d={`M${pair(from)}Q${pair(controlPoint(from, to))} ${pair(to)}`}
    />
  );
}

export function ArrowLine({ arrow, seat }: Seated & { readonly arrow: Arrow }): JSX.Element {
  const [from, to] = [seat(arrow.from), seat(arrow.to)];
  return (
    <g
      transform={`translate(${pair(from)})`}
      data-arrow={`${arrow.from}>${arrow.to} ${arrow.kind}`}
    >
      <g class={`arrow ${arrow.kind} colour-${arrow.colour}`} style={{ "--step": arrow.step }}>
        <ArrowBetween from={from} to={to} />
      </g>
    </g>
  );
}

/** The arrow has its origin at the sender, so that style.css can let it grow from there. */
function ArrowBetween({ from, to }: { readonly from: Seat; readonly to: Seat }): JSX.Element {
  const relative = ({ x, y }: Place): Place => ({ x: x - from.x, y: y - from.y });
  const control = relative(controlPoint(from, to));
  return <ArrowShape control={control} end={relative(to)} gap={nodeRadius + 2} />;
}

type ShapeProps = { readonly control: Place; readonly end: Place; readonly gap: number };

/** A curve from the origin, whose tip is `gap` short of `end`. */
export function ArrowShape({ control, end, gap }: ShapeProps): JSX.Element {
  const angle = Math.atan2(end.y - control.y, end.x - control.x);
  const back = gap + headLength;
  const base = { x: end.x - back * Math.cos(angle), y: end.y - back * Math.sin(angle) };
  return (
    <>
      <path d={`M0 0Q${pair(control)} ${pair(base)}`} />
      <polygon
        points={`${headLength},0 0,-4 0,4`}
        transform={`translate(${pair(base)}) rotate(${(angle * 180) / Math.PI})`}
      />
    </>
  );
}

function pair({ x, y }: Place): string {
  return `${x} ${y}`;
}
