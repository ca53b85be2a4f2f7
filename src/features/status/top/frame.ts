/** One frame of `coterie top`: the verdict, the node's own figures, and its members. */
import { escapeText, humanBytes, humanDuration } from "../../../cli/format.ts";
import { memberNames } from "../../../cli/member-names.ts";
import { type Column, type Paint, type Style, tableLines, truncate } from "../../../cli/table.ts";
import type { Member, Peer, Status } from "../../../client/client.ts";
import { ownCopyLines, standingText } from "../health/copies-text.ts";
import { withFaultNote } from "../health/fault-mode.ts";
import type { Health } from "../health/schema.ts";

/** What the daemon says at one moment. */
export type Sample = {
  readonly health: Omit<Health, "problems">;
  readonly status: Status;
  readonly members: readonly Member[];
  readonly peers: readonly Peer[];
};

export type FrameLayout = {
  readonly columns: number;
  readonly rows: number;
  /** How many members are scrolled out at the top. */
  readonly skipped: number;
  readonly paint: Paint;
  /** Why there is no newer sample. */
  readonly problem?: string | undefined;
};

const order = { failed: 0, suspect: 1, alive: 2, offline: 3 } as const;
const styles = { failed: "red", suspect: "yellow", alive: "green", offline: "dim" } as const;
/** Verdict, figures (two lines), heading, and the last line. */
const otherRows = 5;
const nameWidthMin = 8;
const nameWithIdWidthMin = 16;
const statusWidths = { min: "this node".length, max: "lacks 10 files (40.0 MiB)".length };
const numberWidth = "1023.9 KiB/s".length;

export const roomForMembers = (rows: number): number => Math.max(1, rows - otherRows);

/** Members that have a problem come first. */
export function frame(now: Sample, before: Sample | undefined, layout: FrameLayout): string[] {
  const { columns, rows, paint, problem } = layout;
  const rate = rateBetween(now, before);
  const room = roomForMembers(rows);
  const members = now.members.toSorted(
    (a, b) => order[a.status] - order[b.status] || a.name.localeCompare(b.name),
  );
  const skipped = Math.max(0, Math.min(layout.skipped, members.length - room));
  const shown = members.slice(skipped, skipped + room);
  const position = `${skipped + 1}-${skipped + shown.length} of ${members.length}`;
  const isGood = problem === undefined && now.health.healthy;
  return [
    paint(isGood ? "green" : "red", truncate(escapeText(problem ?? now.health.summary), columns)),
    ...figures(now, rate).map((text) => truncate(escapeText(text), columns)),
    ...tableLines(memberColumns(now, rate, columns), shown, { tty: true, paint }),
    paint("dim", truncate(`${position}; arrows scroll, q quits`, columns)),
  ].slice(0, rows);
}

type Rate = (read: (sample: Sample) => number | undefined) => number | undefined;

/** Per second, by the daemon's own clock. Undefined without two samples of the same run. */
function rateBetween(now: Sample, before: Sample | undefined): Rate {
  const seconds = (now.status.uptimeMs - (before?.status.uptimeMs ?? Infinity)) / 1_000;
  return (read) => {
    const [to, from] = [read(now), before && read(before)];
    if (to === undefined || from === undefined || !(seconds > 0)) return undefined;
    return Math.max(0, to - from) / seconds; // traffic of connections that have closed is missing
  };
}

function figures({ health, status }: Sample, rate: Rate): string[] {
  const { name, version, uptimeMs, process } = status;
  const [copies] = ownCopyLines(health.copies);
  const cpu = rate((sample) => sample.status.process.cpuMs / 10)?.toFixed(1) ?? "-";
  const writes = rate((sample) => sample.status.state.writes)?.toFixed(0) ?? "-";
  const [memory, delay] = [humanBytes(process.rssBytes), humanDuration(process.loopDelayMaxMs)];
  return [
    copies === undefined
      ? withFaultNote(
          `${name}, coterie ${version}, up ${humanDuration(uptimeMs)}`,
          status.faultsEnabled,
        )
      : `${name}. ${copies}`,
    `CPU ${cpu} %  memory ${memory}  delay ${delay}  ${writes} writes/s`,
  ];
}

/** As many columns as fit; the name gets what is left. Widths are fixed, so that nothing moves when numbers change. */
function memberColumns(sample: Sample, rate: Rate, columns: number): Column<Member>[] {
  const { health, members, peers } = sample;
  const latency = ({ self, rttMs }: Member): string =>
    self || rttMs === null ? "-" : `${rttMs.toFixed(1)} ms`;
  const traffic = (way: "bytesIn" | "bytesOut") => (member: Member) => {
    const isPeer = ({ peerId }: Peer): boolean => peerId === member.peerId;
    const bytes = peers.some(isPeer) ? rate((one) => one.peers.find(isPeer)?.[way]) : undefined;
    return bytes === undefined ? "-" : `${humanBytes(Math.round(bytes))}/s`;
  };
  const numbers = { LATENCY: latency, IN: traffic("bytesIn"), OUT: traffic("bytesOut") };
  const standings = new Map(health.copies?.members.map((each) => [each.peerId, each]));
  const statusWidth = Math.max(
    statusWidths.min,
    Math.min(statusWidths.max, Math.floor(columns * 0.3)),
  );
  const state = ({ peerId, self, status, connected }: Member): string => {
    if (self) return "this node".padEnd(statusWidth);
    const standing = status === "alive" && connected ? standings.get(peerId) : undefined;
    return (standing === undefined ? status : standingText(standing)).padEnd(statusWidth);
  };
  const style = ({ peerId, status }: Member): Style =>
    status === "alive" && standings.get(peerId)?.state === "behind" ? "yellow" : styles[status];
  const room = columns - nameWidthMin - statusWidth - 2;
  const shown = Object.entries(numbers).slice(0, Math.max(0, Math.floor(room / (numberWidth + 2))));
  const nameWidth = (): number => room + nameWidthMin - shown.length * (numberWidth + 2);
  const names = new Set(members.map(({ name }) => truncate(name.toLowerCase(), nameWidth())));
  if (names.size < members.length && nameWidth() < nameWithIdWidthMin) shown.pop();
  const nameOf = memberNames(members, nameWidth());
  return [
    { title: "MEMBER", plain: ({ peerId }) => nameOf(peerId), widthMax: nameWidth() },
    { title: "STATUS", plain: state, style, widthMax: statusWidth },
    ...shown.map(([title, text]): Column<Member> => {
      return { title, plain: (member) => text(member).padStart(numberWidth), right: true };
    }),
  ];
}
