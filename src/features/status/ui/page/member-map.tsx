import type { JSX } from "preact";
import { useMemo, useRef } from "preact/hooks";
import { plural } from "../../../../cli/format.ts";
import { MapFrame } from "../../../../pages/shared/map-frame.tsx";
import type { Area, Place } from "../../../../pages/shared/map-geometry.ts";
import type { MemberView } from "../messages.ts";
import { isAway, layOutMap } from "./map-layout.ts";
import { memberName } from "./names.ts";

const nameCharsMax = 12;

/** The table beside it has the same information for keyboards and screen readers. */
export function MemberMap({ members }: { readonly members: readonly MemberView[] }): JSX.Element {
  return <MapFrame draw={(width) => <Drawing members={members} width={width} />} />;
}

type DrawingProps = { readonly members: readonly MemberView[]; readonly width: number };

function Drawing({ members, width }: DrawingProps): JSX.Element {
  const places = useRef<ReadonlyMap<string, Place>>(new Map());
  const layout = useMemo(() => {
    const made = layOutMap(members, width, places.current);
    places.current = made.places;
    return made;
  }, [width, arrangementOf(members)]);
  const self = members.find((member) => member.self);
  const origin = self && layout.places.get(self.peerId);
  const connected = members.filter((member) => member.connected && !isAway(member));
  return (
    <svg
      width={layout.width}
      height={layout.height}
      role="img"
      aria-label={`Map of ${plural(members.length, "member")}, ${connected.length} connected to this node`}
    >
      {layout.away && <AwayArea area={layout.away} />}
      {connected.map(({ peerId, status }) => (
        <Line key={peerId} from={origin} to={layout.places.get(peerId)} status={status} />
      ))}
      {members.map((member) => (
        <Member key={member.peerId} member={member} place={layout.places.get(member.peerId)} />
      ))}
    </svg>
  );
}

/** What the arrangement depends on. Latency counts in powers of ten, so that members do not move all the time. */
function arrangementOf(members: readonly MemberView[]): string {
  const parts = members.map((member) => {
    return [member.peerId, isAway(member), Math.round(Math.log10(member.rttMs ?? 1_000))];
  });
  return parts.join(" ");
}

function AwayArea({ area: { x, y, width } }: { readonly area: Area }): JSX.Element {
  return (
    <g class="away">
      {x > 0 ? <path d={`M${x} 0v2000`} /> : <path d={`M0 ${y}h${width}`} />}
      <text x={x + 12} y={y + 20}>
        Not reachable
      </text>
    </g>
  );
}

type LineProps = {
  readonly from: Place | undefined;
  readonly to: Place | undefined;
  readonly status: string;
};

function Line({ from, to, status }: LineProps): JSX.Element | null {
  if (from === undefined || to === undefined) return null;
  return <line class={status} x1={from.x} y1={from.y} x2={to.x} y2={to.y} />;
}

type MemberProps = { readonly member: MemberView; readonly place: Place | undefined };

function Member({ member, place }: MemberProps): JSX.Element | null {
  if (place === undefined) return null;
  const name = memberName(member);
  return (
    <g
      class={`member ${member.status} ${member.self ? "self" : ""}`}
      transform={`translate(${place.x} ${place.y})`}
    >
      <title>{`${name}: ${member.status}`}</title>
      <circle r={member.self ? 12 : 8} />
      <text y={member.self ? 26 : 22}>{shortName(name)}</text>
      <text y={member.self ? 38 : 34} class="detail">
        {detailOf(member)}
      </text>
    </g>
  );
}

/** Keeps the end, since names often differ there. */
function shortName(name: string): string {
  return name.length <= nameCharsMax ? name : `${name.slice(0, 6)}\u2026${name.slice(-4)}`;
}

function detailOf({ self, status, rttMs }: MemberView): string {
  if (self) return "this node";
  if (status !== "alive") return status;
  return rttMs === null ? "" : `${rttMs} ms`;
}
