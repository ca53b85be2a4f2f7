/** Coterie's side of `large-group`. The split is an injected fault, which closes the connections and refuses dials. */
import type { DaemonProcess } from "../../test/support/daemon-process.ts";
import { call } from "../compare/http.ts";
import { cpuSecondsOf, healGroup, splitGroup } from "../daemon-group.ts";
import { cpuSeconds, failureCounts, type SplitGroup } from "./split-group.ts";

/** Each row adds up these metrics. */
const rows = {
  "dials that failed": ["net_dials_failed_total"],
  "handshakes finished": ["net_dials_ok_total"],
  "handshakes abandoned": [
    "net_handshakes_failed_inbound_total",
    "net_handshakes_failed_outbound_total",
  ],
  "links closed as surplus": ["net_parted_total"],
  "paths dropped as silent": ["net_ping_timeouts_total"],
  "address requests": ["net_address_requests_total"],
  reconciliations: ["sync_session_seconds_count"],
  audits: ["durability_audits_total"],
  "membership frames": ["membership_frames_total"],
  "membership gossip": ["membership_gossip_total"],
  "all gossip, with duplicates": ["gossip_received_total", "gossip_duplicates_total"],
  refutations: ["membership_refuted_total"],
} as const;

export function splitDaemons(group: readonly DaemonProcess[]): SplitGroup {
  return {
    split: () => splitGroup(group),
    heal: () => healGroup(group),
    async counts() {
      const cpu = cpuSecondsOf(group);
      const failures = failureCounts(group, ({ info }) => info.peerId, failedAt);
      const pages = await Promise.all(
        group.map(({ info: { socketPath } }) => call({ socketPath }, "GET /v1/metrics")),
      );
      const samples = [...pages.join("").matchAll(/^coterie_(\w+) (\S+)$/gm)];
      const sumOf = (names: readonly string[]): number =>
        samples.reduce(
          (sum, [, name, value]) => sum + (names.includes(name!) ? Number(value) : 0),
          0,
        );
      const sums = Object.entries(rows).map(([row, names]) => [row, sumOf(names)]);
      return { [cpuSeconds]: cpu, ...failures, ...Object.fromEntries(sums) };
    },
  };
}

function failedAt(daemon: DaemonProcess): string[] {
  return daemon
    .log()
    .flatMap(({ fields }) => (fields["status"] === "failed" ? String(fields["peer"]) : []));
}
