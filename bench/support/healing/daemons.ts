/** Coterie's side of the benchmarks that split a group. */
import { randomUUID } from "node:crypto";
import type { DaemonProcess } from "../../../harness/daemon-process.ts";
import { call, open } from "../http.ts";
import { cpuSecondsOf, formGroup, injectedLink, untilEach, writeOn } from "../daemon-group.ts";
import { requireThat } from "../measurement.ts";
import { enter, startNamespace } from "../namespaces.ts";
import { startSilentLink } from "./silent-link.ts";
import { cpuSeconds, halvesOf, type Link, type Member, type SplitGroup } from "./split-group.ts";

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

/** Forms a group whose split drops packets. */
export async function formAcrossLink(
  folder: string,
  stack: AsyncDisposableStack,
  size: number,
  builds: readonly string[],
): Promise<SplitGroup> {
  const link = await startSilentLink(stack, size);
  const throughOf = (index: number): string[] => enter(link.sideOf(index).pid);
  return splitDaemons(await formGroup(folder, stack, size, builds, throughOf), link);
}

/** Forms a group whose split is injected. Its own network namespace hides it from other groups. */
export async function formIsolated(
  folder: string,
  stack: AsyncDisposableStack,
  size: number,
  build: string,
): Promise<SplitGroup> {
  const through = enter(await startNamespace(stack));
  return splitDaemons(await formGroup(folder, stack, size, build, () => through));
}

export function splitDaemons(
  group: readonly DaemonProcess[],
  link: Link = injectedLink(group),
): SplitGroup {
  return {
    members: group.map(memberOf),
    link,
    events: [],
    write: () => writeApart(group),
    async counts() {
      const cpu = cpuSecondsOf(group);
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
      return { [cpuSeconds]: cpu, ...Object.fromEntries(sums) };
    },
  };
}

export function memberOf({ info, pid, log }: DaemonProcess): Member {
  return {
    id: info.peerId,
    pid,
    logText: () =>
      log()
        .map((record) => `${JSON.stringify(record)}\n`)
        .join(""),
    changes: () =>
      log()
        .filter(({ message }) => message === "member status changed")
        .map(({ time, fields }) => ({
          time,
          peer: String(fields["peer"]),
          status: String(fields["status"]),
        })),
  };
}

/** Resolves when each member has the writes of its half. They are watched, since overloaded daemons answer requests late. */
async function writeApart(group: readonly DaemonProcess[]): Promise<() => Promise<void>> {
  const ns = `apart-${randomUUID().slice(0, 8)}`;
  await writeOn(group, ns);
  const watches = await Promise.all(group.map((daemon) => watch(daemon, ns)));
  const untilShared = (among: readonly Watch[]): Promise<void> =>
    untilEach(among, `each node has all of ${ns}`, async ({ has }) =>
      among.every(({ ownKey }) => has(ownKey)),
    );
  for (const half of halvesOf(watches)) await untilShared(half);
  return async () => {
    await untilShared(watches);
    for (const { close } of watches) close();
  };
}

type Watch = { readonly ownKey: string; has(key: string): boolean; close(): void };

async function watch({ info }: DaemonProcess, ns: string): Promise<Watch> {
  const response = await open({ socketPath: info.socketPath }, `GET /v1/watch/${ns}?cursor=0`);
  let text = "";
  response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  return {
    ownKey: info.peerId,
    has(key) {
      requireThat(!response.destroyed, `the watch on ${info.peerId} stays open`);
      return text.includes(`"key":"${key}"`);
    },
    close: () => void response.destroy(),
  };
}
