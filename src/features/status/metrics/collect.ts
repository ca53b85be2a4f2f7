/** Collects everything that `GET /v1/metrics` shows. No label has a peer, a key or a name as its value. */
import { statfs } from "node:fs/promises";
import { toCoterieError } from "../../../core/errors.ts";
import type { DurationName } from "../../../core/ports.ts";
import { reportedFreeBytesOn } from "../../../host/files.ts";
import { readResourceUsage } from "../../../host/observability/metrics.ts";
import { stateHash } from "../../../state/storage/fingerprints.ts";
import type { FeatureContext, Gauge } from "../../framework/feature.ts";
import { counterFamilies, encodeMetrics, gaugeFamily, histogramFamily } from "./prometheus.ts";

const durationHelp: Readonly<Record<DurationName, string>> = {
  "write.durable": "Time from the request of a write until it is on disk.",
  "write.seen":
    "Age of other members' writes when gossip delivers them, by their timestamps; includes the difference of both clocks.",
  "sync.session": "Duration of reconciliation sessions.",
  "event_loop.delay": "How late timers ran because the event loop was busy.",
};

export async function collectMetrics(context: FeatureContext): Promise<string> {
  const { daemon, metrics, node } = context;
  await node.durability.refresh(); // gauges read the receipts
  const gauges = [...nodeGauges(context), ...processGauges(), await diskGauge(context)];
  const histograms = (Object.keys(durationHelp) as DurationName[]).map((name) => {
    const family = `coterie_${name.replace(".", "_")}_seconds`;
    return histogramFamily(family, durationHelp[name], metrics.duration(name));
  });
  const counters = counterFamilies(metrics.read());
  const taken = new Set([
    ...[...gauges, ...counters].map(({ name }) => name),
    ...histograms.flatMap(({ name }) => [name, `${name}_bucket`, `${name}_sum`, `${name}_count`]),
  ]);
  // Prometheus rejects a page that has a name twice. Plugins come last, so theirs are left out.
  for (const feature of daemon.features().values()) {
    const duplicates: string[] = [];
    for (const gauge of feature.gauges?.() ?? []) {
      if (taken.has(gauge.name)) duplicates.push(gauge.name);
      else gauges.push(gauge);
      taken.add(gauge.name);
    }
    feature.onDuplicateGauges?.(duplicates);
  }
  return encodeMetrics([...gauges.map(gaugeFamily), ...histograms, ...counters]);
}

function nodeGauges({ clock, members, net, node, state, store }: FeatureContext): Gauge[] {
  const statuses = { alive: 0, suspect: 0, failed: 0, offline: 0 };
  for (const { status } of members.list(clock.wallMs())) statuses[status]++;
  const offsetMs = node.clocks.offsetMs();
  return [
    {
      name: "coterie_members",
      help: "Members of the network by status, as this node sees them, itself included.",
      value: { label: "status", values: statuses },
    },
    {
      name: "coterie_connections",
      help: "Open connections to other members.",
      value: net.peers().length,
    },
    {
      name: "coterie_state_entries",
      help: "Entries of the replicated state.",
      value: stateHash(state).entries,
    },
    {
      name: "coterie_store_bytes",
      help: "Size of the store on disk.",
      value: store.sizeBytes(),
    },
    {
      name: "coterie_store_writable",
      help: "0 if the last write to the store failed, as on a full disk, else 1.",
      value: node.disk.isWritable ? 1 : 0,
    },
    {
      name: "coterie_clock_offset_seconds",
      help: "This machine's clock minus the median of its neighbours' clocks; absent until compared.",
      value: offsetMs === undefined ? undefined : offsetMs / 1_000,
    },
  ];
}

function processGauges(): Gauge[] {
  const { rssBytes, heapBytes } = readResourceUsage();
  return [
    {
      name: "coterie_memory_bytes",
      help: "Resident memory of the daemon.",
      value: rssBytes,
    },
    {
      name: "coterie_heap_bytes",
      help: "JavaScript heap in use.",
      value: heapBytes,
    },
  ];
}

async function diskGauge({ log, paths }: FeatureContext): Promise<Gauge> {
  const free = await statfs(paths.root).then(reportedFreeBytesOn, (error: unknown) => {
    log.debug("cannot examine the disk", { reason: toCoterieError(error).message });
    return undefined;
  });
  return {
    name: "coterie_disk_free_bytes",
    help: "Free space on the disk of the data directory.",
    value: free,
  };
}
