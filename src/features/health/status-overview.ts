/** `coterie status` on a terminal: the verdict, the members, the folders, and the problems. Members get the lines that are left. */
import { escapeText, humanCount, humanDuration } from "../../cli/format.ts";
import { memberNames } from "../../cli/member-names.ts";
import { type Column, type Style, tableLines } from "../../cli/table.ts";
import { wrap } from "../../cli/wrap.ts";
import type { Member, Peer } from "../../client/client.ts";
import { statusText } from "../../core/status-text.ts";
import { summaryText } from "../folders/summary-text.ts";
import type { DoctorCheck, Health, Status } from "./schema.ts";
import type { PageLayout } from "./status-details.ts";
import { problemsOf } from "./status-problems.ts";

export type Overview = {
  readonly health: Health;
  readonly status: Status;
  readonly members: readonly Member[];
  readonly peers: readonly Peer[];
  readonly checks?: readonly DoctorCheck[];
};

/** `runnable` is that of `CommandContext`. */
type Layout = PageLayout & { readonly runnable: (text: string) => string };

const membersMin = 5;
const membersMax = 20;
const foldersMax = 5;
const problemsMax = 5;

export function overviewLines(overview: Overview, look: Layout): string[] {
  const { health, status } = overview;
  const { columns, paint } = look;
  const { name, network, uptimeMs, version } = status;
  const about = `${name} in network ${network.name}, up ${humanDuration(uptimeMs)}, coterie ${version}`;
  const head = [
    ...wrap(escapeText(health.summary), columns).map((line) =>
      paint(health.healthy ? "green" : "red", line),
    ),
    ...wrap(escapeText(about), columns).map((line) => paint("dim", line)),
  ];
  const tail = [folderLines(status, look), problemLines(overview, look)].flatMap((lines) =>
    lines.length === 0 ? [] : ["", ...lines],
  );
  // an empty line, the heading and the prompt
  const room = look.rows - head.length - tail.length - 3;
  const members = memberLines(overview, Math.min(Math.max(room, membersMin), membersMax), look);
  return [...head, "", ...members, ...tail];
}

/** How members are, in the order in which they are listed. */
const conditions = [
  "self",
  "failed",
  "suspect",
  "behind",
  "connected",
  "alive",
  "offline",
] as const;
type Condition = (typeof conditions)[number];

const conditionStyles: Partial<Record<Condition, Style>> = {
  failed: "red",
  suspect: "yellow",
  behind: "yellow",
  connected: "green",
  offline: "dim",
};

type MemberRow = {
  readonly member: Member;
  readonly name: string;
  readonly peer: Peer | undefined;
  readonly condition: Condition;
};

function conditionOf({ self, status }: Member, peer: Peer | undefined): Condition {
  if (self) return "self";
  if (status !== "alive" || peer === undefined) return status;
  return (peer.outOfSyncForMs ?? 0) > 0 ? "behind" : "connected";
}

function stateText({ member, peer, condition }: MemberRow, now: number): string {
  if (condition === "self") return "this node";
  if (member.rank === null) return "waiting for an admin";
  if (condition === "behind") return `behind for ${humanDuration(peer?.outOfSyncForMs ?? 0)}`;
  if (condition === "connected") return peer?.outOfSyncForMs === 0 ? "in sync" : "alive";
  if (condition === "failed" && member.lastHeardAt !== null) {
    return `failed, seen ${humanDuration(now - member.lastHeardAt)} ago`;
  }
  return statusText(member, now);
}

/** Members without a connection exchange state through others. */
function connectionText({ peer, condition }: MemberRow): string {
  if (peer === undefined) return condition === "alive" ? "via others" : "-";
  return peer.path === "relayed" ? "relayed" : "direct";
}

function latencyText({ peer }: MemberRow): string {
  const rttMs = peer?.rttMs ?? null;
  return rttMs === null ? "-" : `${rttMs.toFixed(rttMs < 10 ? 1 : 0)} ms`;
}

function memberLines({ members, peers }: Overview, room: number, look: Layout): string[] {
  const { columns, now, paint } = look;
  const nameOf = memberNames(members);
  const peerOf = new Map(peers.map((peer) => [peer.peerId, peer]));
  const order = ({ condition }: MemberRow): number => conditions.indexOf(condition);
  const rows = members
    .map((member): MemberRow => {
      const peer = peerOf.get(member.peerId);
      return { member, name: nameOf(member.peerId), peer, condition: conditionOf(member, peer) };
    })
    // not localeCompare, whose first call is slow
    .toSorted(
      (a, b) => order(a) - order(b) || (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1),
    );
  const shown = rows.length > room ? rows.slice(0, room - 1) : rows;
  const table: Column<MemberRow>[] = [
    { title: "MEMBER", plain: ({ name }) => name },
    {
      title: "STATE",
      plain: (row) => stateText(row, now),
      style: ({ condition }) => conditionStyles[condition],
    },
  ];
  if (peers.length > 0) {
    table.push(
      { title: "CONNECTION", plain: connectionText },
      { title: "LATENCY", plain: latencyText, right: true },
    );
  }
  const lines = tableLines(table, shown, { tty: true, paint });
  const note = noteBelow(rows.slice(shown.length), members);
  return note === undefined ? lines : [...lines, ...wrap(look.runnable(note), columns)];
}

function noteBelow(hidden: readonly MemberRow[], all: readonly Member[]): string | undefined {
  if (all.length === 1 && all[0]?.rank !== null) return "To add a machine, run: coterie invite";
  if (hidden.length === 0) return undefined;
  const counts = [...Map.groupBy(hidden, ({ member }) => member.status)].map(
    ([status, rows]) => `${humanCount(rows.length)} ${status}`,
  );
  return `and ${humanCount(hidden.length)} more (${counts.join(", ")}): coterie members`;
}

function folderLines({ folders }: Status, { columns, paint, runnable }: Layout): string[] {
  const all = folders?.list ?? [];
  if (all.length === 0) return [];
  const nameColumns = 20;
  const lines = tableLines(
    [
      { title: "FOLDER", plain: ({ name }) => name, widthMax: nameColumns },
      { title: "STATE", plain: summaryText, widthMax: columns - nameColumns - 2 },
    ],
    all.slice(0, foldersMax),
    { tty: true, paint },
  );
  const rest = all.length - foldersMax;
  return rest > 0 ? [...lines, runnable(`and ${rest} more: coterie folder ls`)] : lines;
}

function problemLines({ health, status, checks }: Overview, look: Layout): string[] {
  const { columns, paint, runnable } = look;
  const all = problemsOf(health, status, checks);
  if (all.length === 0) return [];
  const lines = all
    .slice(0, problemsMax)
    .flatMap(({ message, hint }) => [
      ...wrap(escapeText(message), columns).map((line) => paint("yellow", line)),
      ...(hint === "" ? [] : wrap(escapeText(runnable(hint)), columns - 2)).map(
        (line) => `  ${line}`,
      ),
    ]);
  const rest = all.length - problemsMax;
  if (rest > 0) lines.push(runnable(`and ${rest} more: coterie doctor`));
  return [paint("bold", "PROBLEMS"), ...lines];
}
