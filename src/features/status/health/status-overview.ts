/** `coterie status` on a terminal: the verdict, the members, the folders, and the problems. Members get the lines that are left. */
import { escapeText, humanBytes, humanCount, humanDuration } from "../../../cli/format.ts";
import { memberNames } from "../../../cli/member-names.ts";
import { type Column, displayWidth, type Style, tableLines } from "../../../cli/table.ts";
import { wrap } from "../../../cli/wrap.ts";
import type { Member, Peer } from "../../../client/client.ts";
import { statusText } from "../../../core/status-text.ts";
import { deletedDirectoryText } from "../../files/folders/deletion-text.ts";
import { joinableText, nextStepText, summaryText } from "../../files/folders/summary-text.ts";
import { quotaText } from "../../files/keepers/text.ts";
import { lanPortText } from "../../programs/services/lan/lan-text.ts";
import { runnableFix } from "../../safety/sync/text.ts";
import { ownCopyLines, standingText } from "./copies-text.ts";
import { withFaultNote } from "./fault-mode.ts";
import { splitHeadline } from "./shown-problems.ts";
import type { Health, HealthProblem, MemberStanding, Status } from "./schema.ts";
import type { PageLayout } from "./status-details.ts";
import { summaryStyle } from "./summary-style.ts";

export type Overview = {
  readonly health: Health;
  readonly status: Status;
  readonly members: readonly Member[];
  readonly peers: readonly Peer[];
};

/** `runnable` is that of `CommandContext`. */
type Layout = PageLayout & { readonly runnable: (text: string) => string };

const membersMin = 5;
const membersMax = 20;
const stateColumnsMin = 24;
const foldersMax = 5;
const lanPortsMax = 3;
const problemsMax = 5;

export function overviewLines(overview: Overview, look: Layout): string[] {
  const { health, status } = overview;
  const { columns, paint } = look;
  const { name, network, uptimeMs, version } = status;
  const about = `${name} in network ${network.name}, up ${humanDuration(uptimeMs)}, coterie ${version}`;
  const { headline, others } = splitHeadline(health);
  const head = [
    ...wrap(escapeText(health.summary), columns).map((line) => paint(summaryStyle(health), line)),
    ...fixLines(headline?.fix ?? "", look),
    ...wrap(escapeText(withFaultNote(about, status.faultsEnabled)), columns).map((line) =>
      paint("dim", line),
    ),
  ];
  const copies = ownCopyLines(health.copies)
    .flatMap((text) => wrap(escapeText(text), columns))
    .map((line) => paint("yellow", line));
  const tail = [
    folderLines(status, look),
    keptLines(status, look),
    joinableLines(status, look),
    lanLines(status, look),
    copies,
    problemLines(others, look),
  ].flatMap((lines) => (lines.length === 0 ? [] : ["", ...lines]));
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
  "unconfirmed",
  "inSync",
  "alive",
  "unknown",
  "offline",
] as const;
type Condition = (typeof conditions)[number];

const conditionStyles: Partial<Record<Condition, Style>> = {
  failed: "red",
  suspect: "yellow",
  behind: "yellow",
  inSync: "green",
  offline: "dim",
};

type MemberRow = {
  readonly member: Member;
  readonly name: string;
  readonly peer: Peer | undefined;
  /** Undefined for this node. */
  readonly standing: MemberStanding | undefined;
  readonly condition: Condition;
};

function conditionOf(
  { member, peer, standing }: Omit<MemberRow, "condition">,
  isAdmitted: boolean,
): Condition {
  if (member.self) return "self";
  // Members do not answer a node that they refuse, so to that node they all seem to have failed.
  if (!isAdmitted) return "unknown";
  if (member.status !== "alive" || peer === undefined) return member.status;
  if (standing?.state === "behind" || (peer.outOfSyncForMs ?? 0) > 0) return "behind";
  return standing?.state === "inSync" ? "inSync" : "unconfirmed";
}

function stateText({ member, peer, standing, condition }: MemberRow, now: number): string {
  if (condition === "self") return "this node";
  if (condition === "unknown") return condition;
  if (member.rank === null) return "waiting for an admin";
  const lacks = standing?.state === "behind" ? standingText(standing) : undefined;
  if (condition === "behind")
    return lacks ?? `behind for ${humanDuration(peer?.outOfSyncForMs ?? 0)}`;
  if (condition === "inSync" || condition === "unconfirmed")
    return standing === undefined ? "alive" : standingText(standing);
  const presence =
    condition === "failed" && member.lastHeardAt !== null
      ? `failed, seen ${humanDuration(now - member.lastHeardAt)} ago`
      : statusText(member, now);
  return lacks === undefined ? presence : `${presence}; ${lacks}`;
}

/** Members without a connection exchange state through others. */
function connectionText({ peer, condition }: MemberRow): string {
  if (peer === undefined) return condition === "alive" ? "via others" : "-";
  if (peer.proxy !== undefined) return "ws + proxy";
  return peer.path === "relayed" ? "relayed" : (peer.transport ?? "direct");
}

function latencyText({ peer }: MemberRow): string {
  const rttMs = peer?.rttMs ?? null;
  return rttMs === null ? "-" : `${rttMs.toFixed(rttMs < 10 ? 1 : 0)} ms`;
}

function memberLines({ health, members, peers }: Overview, room: number, look: Layout): string[] {
  const { columns, now, paint } = look;
  const nameOf = memberNames(members);
  const peerOf = new Map(peers.map((peer) => [peer.peerId, peer]));
  const standings = new Map(health.copies?.members.map((each) => [each.peerId, each]));
  const isAdmitted = !health.problems.some(({ code }) => code === "NOT_ADMITTED");
  const order = ({ condition }: MemberRow): number => conditions.indexOf(condition);
  const rows = members
    .map((member): MemberRow => {
      const { peerId: id } = member;
      const row = { member, name: nameOf(id), peer: peerOf.get(id), standing: standings.get(id) };
      return { ...row, condition: conditionOf(row, isAdmitted) };
    })
    // not localeCompare, whose first call is slow
    .toSorted(
      (a, b) => order(a) - order(b) || (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1),
    );
  const shown = rows.length > room ? rows.slice(0, room - 1) : rows;
  const nameColumns = shown.reduce(
    (max, { name }) => Math.max(max, displayWidth(name)),
    "MEMBER".length,
  );
  const linkColumns = peers.length > 0 ? "  CONNECTION  LATENCY".length : 0;
  const table: Column<MemberRow>[] = [
    { title: "MEMBER", plain: ({ name }) => name },
    {
      title: "STATE",
      plain: (row) => stateText(row, now),
      style: ({ condition }) => conditionStyles[condition],
      widthMax: Math.max(stateColumnsMin, columns - nameColumns - linkColumns - 2),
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
  const wordOf = ({ condition }: MemberRow): string =>
    condition === "inSync" ? "in sync" : condition;
  const counts = [...Map.groupBy(hidden, wordOf)].map(
    ([status, rows]) => `${humanCount(rows.length)} ${status}`,
  );
  return `and ${humanCount(hidden.length)} more (${counts.join(", ")}): coterie members`;
}

function folderLines({ folders }: Status, { columns, now, paint, runnable }: Layout): string[] {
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
  if (rest > 0) lines.push(runnable(`and ${rest} more: coterie folder ls`));
  const [step] = all.flatMap((folder) => nextStepText(folder, runnable) ?? []);
  const deleted = deletedDirectoryText(all, now);
  const hints = [step, deleted && runnable(deleted)].flatMap((hint) => hint ?? []);
  const wrapped = hints.flatMap((hint) => wrap(escapeText(hint), columns - 2));
  return [...lines, ...wrapped.map((line) => `  ${line}`)];
}

function keptLines({ keepers }: Status, { paint, runnable }: Layout): string[] {
  if (keepers === undefined || keepers.kept.length === 0) return [];
  const lines = tableLines(
    [
      { title: "SEALED COPY", plain: ({ name }) => name },
      { title: "SIZE", plain: ({ bytes }) => humanBytes(bytes), right: true },
    ],
    keepers.kept.slice(0, foldersMax),
    { tty: true, paint },
  );
  const rest = keepers.kept.length - foldersMax;
  if (rest > 0) lines.push(runnable(`and ${rest} more: coterie keeper ls`));
  return [...lines, `  using ${quotaText(keepers)}`];
}

function joinableLines({ folders }: Status, { columns, runnable }: Layout): string[] {
  const text = joinableText(folders?.joinable);
  return text === undefined ? [] : wrap(escapeText(runnable(text)), columns);
}

function lanLines({ services: { lan = [] } }: Status, { columns, runnable }: Layout): string[] {
  const texts = lan.slice(0, lanPortsMax).map(lanPortText);
  if (lan.length > lanPortsMax)
    texts.push(runnable(`and ${lan.length - lanPortsMax} more: coterie service ls`));
  return texts.flatMap((text) => wrap(escapeText(text), columns));
}

function fixLines(fix: string, { columns, runnable }: Layout): string[] {
  if (fix === "") return [];
  return wrap(escapeText(runnableFix(fix, runnable)), columns - 2).map((line) => `  ${line}`);
}

function problemLines(all: readonly HealthProblem[], look: Layout): string[] {
  const { columns, paint, runnable } = look;
  if (all.length === 0) return [];
  const lines = all
    .slice(0, problemsMax)
    .flatMap(({ message, fix }) => [
      ...wrap(escapeText(runnable(message)), columns).map((line) => paint("yellow", line)),
      ...fixLines(fix, look),
    ]);
  const rest = all.length - problemsMax;
  if (rest > 0) lines.push(runnable(`and ${rest} more: coterie doctor`));
  return [paint("bold", "PROBLEMS"), ...lines];
}
