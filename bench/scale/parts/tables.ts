/** What README.md shows of the runs and of the calibration. */
import type { DetectResult } from "./model/detect.ts";
import { linkProfiles } from "./model/links.ts";
import type { SpreadResult } from "./model/spread.ts";
import { copiesExpected, rumourRounds } from "./model/theory.ts";
import type { Comparison } from "./calibration.ts";
import { type Cell, cellText, markdownTable } from "../../support/markdown-table.ts";
import { meshMs, rumourMs } from "./plot.ts";
import type { ScaleRow } from "./runs.ts";

export function spreadTable(rows: readonly ScaleRow[]): string {
  const head = [
    "nodes",
    "links",
    "connections",
    "mesh",
    "half",
    "99%",
    "all",
    "worst",
    "mesh estimate",
    "log2 n + ln n hops",
    "copies",
    "expected copies",
    "bytes/s per node",
    "missed",
  ];
  const row = (run: SpreadResult, links: (typeof linkProfiles)["lan" | "wan"]): Cell[] => [
    run.nodes,
    run.links,
    run.connections,
    run.meshPeers,
    ...[run.halfMs, run.most99Ms, run.allMs, run.allWorstMs].map((ms) => `${cellText(ms)} ms`),
    `${cellText(meshMs(run, links))} ms`,
    `${cellText(rumourRounds(run.nodes))}: ${cellText(rumourMs(run, links))} ms`,
    run.copies,
    copiesExpected(run.nodes, run.connections, run.meshPeers),
    run.bytesPerNodeAndSecond,
    run.missed,
  ];
  const cells = rows.flatMap(({ lan, wan }) => [
    row(lan, linkProfiles.lan),
    row(wan, linkProfiles.wan),
  ]);
  return markdownTable(head, cells);
}

export function detectTable(rows: readonly ScaleRow[]): string {
  const head = [
    "nodes",
    "killed: probers",
    "99%",
    "all",
    "worst",
    "vanished: probers",
    "99%",
    "all",
    "worst",
    "frames/s per node",
    "bytes/s",
    "idle gossip",
    "stalls",
    "suspicions per node",
    "false `failed`",
    "member list",
  ];
  const times = (noticed: DetectResult["killed"]): string[] =>
    [noticed.watchersMs, noticed.most99Ms, noticed.allMs, noticed.worstMs].map((ms) =>
      cellText(ms),
    );
  const cells = rows.map(({ nodes, detect }) => [
    nodes,
    ...times(detect.killed),
    ...times(detect.vanished),
    detect.idleMessagesPerNodeAndSecond,
    detect.idleBytesPerNodeAndSecond,
    detect.idleGossipMessages,
    detect.stalls,
    detect.suspicionsInStalls / nodes,
    detect.falseVerdicts,
    detect.fullRoster ? "full" : `${cellText(detect.rosterMean)} rows`,
  ]);
  return markdownTable(head, cells);
}

export function healTable(rows: readonly ScaleRow[]): string {
  const head = [
    "nodes",
    "connections cut",
    "half",
    "99%",
    "all",
    "bytes per node",
    "idle bytes/s per node",
  ];
  const cells = rows.flatMap(({ heal }) =>
    heal === undefined
      ? []
      : [
          [
            heal.nodes,
            heal.cut,
            ...[heal.halfMs, heal.most99Ms, heal.allMs].map((ms) => `${cellText(ms)} ms`),
            heal.bytesPerNode,
            heal.idleBytesPerNodeAndSecond,
          ],
        ],
  );
  return markdownTable(head, cells);
}

export function costTable(rows: readonly ScaleRow[]): string {
  return markdownTable(
    ["nodes", "run time", "memory"],
    rows.map(({ nodes, tookMs, rssMiB }) => [
      nodes,
      `${cellText(tookMs / 1_000)} s`,
      `${cellText(rssMiB)} MiB`,
    ]),
  );
}

export function calibrationTable(compared: readonly Comparison[]): string {
  const head = ["nodes", "metric", "daemons", "simulated", "error"];
  const cells = compared.flatMap(({ nodes, lines }) =>
    lines.map(({ what, daemons, simulated }) => [
      nodes,
      what,
      daemons,
      simulated,
      daemons === null || daemons === 0 ? "-" : `${Math.round((simulated / daemons - 1) * 100)}%`,
    ]),
  );
  return markdownTable(head, cells);
}
