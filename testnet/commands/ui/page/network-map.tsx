/** Draws the nodes, their links and an overlay. The panels beside the map say the same in text. */
import type { JSX, TargetedKeyboardEvent } from "preact";
import { useState } from "preact/hooks";
import type { Area, Place } from "../../../../src/pages/shared/map-geometry.ts";
import type { NodeView } from "../messages.ts";
import { ArrowLine, LinkLine } from "./lines.tsx";
import { linkName, type Network } from "./links.ts";
import type { Note, Overlay } from "./overlay.ts";
import { layOutRings, nodeRadius, type Seat } from "./ring-layout.ts";
import { hasSides, inRingOrder, sidesOf } from "./sides.ts";

/** Above these numbers, labels get shorter and lines thinner. */
const crowdedNodes = 12;
const denseLinks = 80;
const detailCharsMax = 8;
const lineHeight = 14;
const keySteps: Readonly<Record<string, number>> = {
  ArrowRight: 1,
  ArrowDown: 1,
  ArrowLeft: -1,
  ArrowUp: -1,
};

type Props = {
  readonly network: Network;
  readonly width: number;
  readonly overlay: Overlay;
  /** A new number plays the overlay again. */
  readonly take: number;
  readonly selected: ReadonlySet<number>;
  readonly choose: (index: number) => void;
};

export function NetworkMap({
  network,
  width,
  overlay,
  take,
  selected,
  choose,
}: Props): JSX.Element {
  const { nodes, links, partition } = network;
  const [pointed, point] = useState<number>();
  const isSplit = hasSides(partition);
  const sides = sidesOf({ nodes: inRingOrder(nodes), partition });
  const rings = sides.map(({ members }) => members.map(({ index }) => index));
  const layout = layOutRings(rings, width);
  const seat = (index: number): Seat => layout.seats.get(index)!;
  const isCrowded = nodes.length > crowdedNodes;
  const isFaint = overlay.arrows.length > 0 || pointed !== undefined;
  return (
    <svg
      class={`${links.length > denseLinks ? "dense" : ""} ${isSplit ? "split" : ""}`}
      viewBox={`0 0 ${layout.width} ${layout.height}`}
      role="group"
      aria-label="Map of the network"
    >
      {isSplit &&
        sides.map(({ name }, at) => <Side key={name} name={name} area={layout.areas[at]!} />)}
      <g class={isFaint ? "faint" : ""}>
        {links.map((link) => (
          <LinkLine key={linkName(link)} link={link} seat={seat} lit={pointed} />
        ))}
      </g>
      {overlay.arrows.map((arrow) => (
        <ArrowLine key={`${take} ${arrow.id}`} arrow={arrow} seat={seat} />
      ))}
      <g onKeyDown={moveFocus}>
        {sides.flatMap(({ members }) =>
          members.map((node) => (
            <g
              key={node.index}
              class={`seat ${node.state}`}
              transform={`translate(${seat(node.index).x} ${seat(node.index).y})`}
              role="button"
              tabindex={node.index === 0 ? 0 : -1}
              aria-label={node.name}
              aria-pressed={selected.has(node.index)}
              onClick={() => choose(node.index)}
              onKeyDown={(event) => onPress(event, () => choose(node.index))}
              onPointerEnter={() => point(node.index)}
              onPointerLeave={() => point(undefined)}
              onFocus={({ currentTarget }) =>
                currentTarget.matches(":focus-visible") && point(node.index)
              }
              onBlur={() => point(undefined)}
            >
              <Node
                node={node}
                note={overlay.notes.get(node.index)}
                take={take}
                outward={seat(node.index).outward}
                isCrowded={isCrowded}
              />
            </g>
          )),
        )}
      </g>
    </svg>
  );
}

/** The map is one stop for Tab, and the arrow keys go from node to node. */
function moveFocus(event: TargetedKeyboardEvent<SVGGElement>): void {
  const step = keySteps[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const seats = [...event.currentTarget.querySelectorAll<SVGGElement>(".seat")];
  const at = seats.findIndex((each) => each === event.target);
  seats.at((at + step) % seats.length)?.focus();
}

function onPress(event: KeyboardEvent, act: () => void): void {
  if (event.key !== "Enter" && event.key !== " ") return;
  event.preventDefault();
  act();
}

function Side({ name, area }: { readonly name: string; readonly area: Area }): JSX.Element {
  return (
    <g class="side">
      <rect {...area} rx={8} />
      <text x={area.x + 12} y={area.y + 20}>
        {name}
      </text>
    </g>
  );
}

type NodeProps = {
  readonly node: NodeView;
  readonly note: Note | undefined;
  readonly take: number;
  readonly outward: Place;
  readonly isCrowded: boolean;
};

function Node({ node, note, take, outward, isCrowded }: NodeProps): JSX.Element {
  const { index, name, state } = node;
  const detail = isCrowded || note?.detail === undefined ? undefined : shorten(note.detail);
  return (
    <>
      <title>{`${name}: ${state}`}</title>
      <circle class="halo" r={nodeRadius + 5} />
      <circle class="disc" r={nodeRadius} />
      <text class="number">{index}</text>
      {state !== "running" && <Label lines={[state]} outward={outward} />}
      {state === "running" && note !== undefined && (
        <g
          key={`${take} ${note.id}`}
          class={`note colour-${note.colour} ${note.isOrigin ? "origin" : ""}`}
          style={{ "--step": note.step }}
        >
          {note.colour !== undefined && (
            <>
              <circle class="disc" r={nodeRadius} />
              <text class="number">{index}</text>
            </>
          )}
          <Label lines={detail ? [note.text, detail] : [note.text]} outward={outward} />
        </g>
      )}
    </>
  );
}

type LabelProps = { readonly lines: readonly string[]; readonly outward: Place };

/** Stands outside the ring. */
function Label({ lines, outward }: LabelProps): JSX.Element {
  const side = Math.abs(outward.x) < 0.35 ? "" : outward.x > 0 ? "right" : "left";
  const distance = nodeRadius + 9;
  const height = lines.length * lineHeight;
  const top = outward.y * (distance + height / 2) - (height - lineHeight) / 2;
  return (
    <g class={`label ${side}`}>
      {lines.map((line, at) => (
        <text key={at} x={outward.x * distance} y={top + at * lineHeight}>
          {line}
        </text>
      ))}
    </g>
  );
}

function shorten(text: string): string {
  const letters = Array.from(new Intl.Segmenter().segment(text), ({ segment }) => segment);
  if (letters.length <= detailCharsMax) return text;
  return `${letters.slice(0, detailCharsMax - 1).join("")}…`;
}
