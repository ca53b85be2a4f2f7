/** The measured costs by number of members, and what follows from them. */
import { loadConfig } from "../../../../src/config/config.ts";
import { parseByteSize } from "../../../../src/core/units.ts";
import type { DaemonMeasurements } from "../daemons.ts";
import { cellText, markdownTable } from "../../../support/markdown-table.ts";
import type { DaemonCosts } from "./daemon.ts";
import type { Footprint } from "./footprint.ts";

type Row<Costs = Footprint> = readonly [what: string, of: (costs: Costs) => string];

const KiB = 1024;
const MiB = 1024 * KiB;
const hourMs = 3_600_000;
const quotaBytes = parseByteSize(loadConfig({ env: {} }).config.state.quota)!;

/** Two digits, since the times vary by more than the third would show. */
const rough = (value: number): string =>
  value.toLocaleString("en", { maximumSignificantDigits: 2 });
const time = (ms: number): string => (ms < 995 ? `${rough(ms)} ms` : `${rough(ms / 1_000)} s`);
const size = (bytes: number): string =>
  bytes < MiB ? `${cellText(bytes / KiB)} KiB` : `${cellText(bytes / MiB)} MiB`;

function joinText({ joinMs, joinedShare }: DaemonCosts): string {
  return joinedShare === 1 ? time(joinMs) : `${rough(100 * joinedShare)}% after ${time(joinMs)}`;
}

const daemonRows: readonly Row<DaemonCosts>[] = [
  ["First sync of a newcomer", joinText],
  ["One change to the roster", ({ statementMs }) => time(statementMs)],
  ["Start", ({ startMs }) => time(startMs)],
  ["RSS after the start", ({ rssBytes }) => size(rssBytes)],
  ["`GET /v1/status`", ({ statusMs }) => time(statusMs)],
  ["`GET /v1/members`", ({ membersMs }) => time(membersMs)],
];

const operationRows: readonly Row[] = [
  ["Members' entries, as the quota counts them", ({ stateBytes }) => size(stateBytes)],
  ["Verifying all member records", ({ recordsMs }) => time(recordsMs)],
  ["Push/pull of the whole member table", ({ pushPullBytes }) => size(pushPullBytes)],
  ["A member is suspected", ({ suspicionMs }) => time(suspicionMs)],
  [
    "Choosing probe targets after a start",
    ({ sortedTargetsMs: ms }) => (ms === undefined ? "-" : time(ms)),
  ],
  ["A member goes offline", ({ offlineMs }) => time(offlineMs)],
  ["Preparing a reconciliation hello", ({ helloMs }) => time(helloMs)],
  ["Placing one share", ({ placementMs }) => time(placementMs)],
];

function calculatedRows(writeMs: number): Row[] {
  return [
    [
      "Fraction of a core if each member sleeps and wakes once a day",
      ({ members, offlineMs }) => `${rough((100 * 2 * members * offlineMs) / (24 * hourMs))}%`,
    ],
    [
      "Single writes per member and hour that saturate a core",
      ({ members }) => rough(hourMs / writeMs / members),
    ],
    [
      "Default quota left per member",
      ({ members, stateBytes }) => size((quotaBytes - stateBytes) / members),
    ],
  ];
}

/** The rows that the manual shows. */
export const mainCosts: ReadonlySet<string> = new Set([
  "First sync of a newcomer",
  "Start",
  "RSS after the start",
  "Single writes per member and hour that saturate a core",
]);

/** The CPU time of a write is that of the smallest calibration, in which the daemons compete least. */
export function footprintTable(
  footprints: readonly Footprint[],
  [smallest]: readonly DaemonMeasurements[],
  only?: ReadonlySet<string>,
): string {
  const cells = (method: string, rows: readonly Row[]): string[][] =>
    rows
      .filter(([what]) => only?.has(what) ?? true)
      .map(([what, of]) => [what, ...footprints.map(of), method]);
  const ofDaemon = daemonRows.map(([what, of]): Row => [
    what,
    ({ daemon }) => (daemon === undefined ? "-" : of(daemon)),
  ]);
  return markdownTable(
    [
      "Cost on each node, by members",
      ...footprints.map(({ members }) => cellText(members)),
      "Method",
    ],
    [
      ...cells("measured, daemon", ofDaemon),
      ...cells("measured, in process", operationRows),
      ...cells("calculated", calculatedRows(smallest?.cpuMsPerWriteAndNode ?? Number.NaN)),
    ],
  );
}
