/**
 * Writes metrics in the Prometheus text format 0.0.4 (https://prometheus.io/docs/instrumenting/exposition_formats/). There is no
 * client library behind it, since loading one takes 150 ms and 20 MiB.
 */
import { histogramBoundsMs, type HistogramValues } from "../../../core/histogram.ts";
import type { Gauge } from "../../framework/feature.ts";

export const prometheusType = "text/plain; version=0.0.4; charset=utf-8";

type Labels = Readonly<Record<string, string>>;
type Sample = { readonly suffix?: string; readonly labels?: Labels; readonly value: number };
export type MetricFamily = {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly samples: readonly Sample[];
};

export function encodeMetrics(families: readonly MetricFamily[]): string {
  return families.map(encodeFamily).join("");
}

function encodeFamily({ name, help, type, samples }: MetricFamily): string {
  const lines = samples.map(({ suffix = "", labels = {}, value }) => {
    return `${name}${suffix}${encodeLabels(labels)} ${value}\n`;
  });
  return `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${type}\n${lines.join("")}`;
}

function encodeLabels(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escapeLabel(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escapeHelp(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function escapeLabel(text: string): string {
  return escapeHelp(text).replaceAll('"', '\\"');
}

/** Without a sample if the value is not known. */
export function gaugeFamily({ name, help, value }: Gauge): MetricFamily {
  return { name, help, type: "gauge", samples: samplesOf(value) };
}

function samplesOf(value: Gauge["value"]): Sample[] {
  if (value === undefined) return [];
  if (typeof value === "number") return [{ value }];
  return Object.entries(value.values).map(([key, each]) => {
    return { labels: { [value.label]: key }, value: each };
  });
}

/** Buckets count what is at most as long as their bound, so the last one has all. */
export function histogramFamily(
  name: string,
  help: string,
  { counts, sumMs }: HistogramValues,
): MetricFamily {
  let total = 0;
  const buckets = counts.map((count, index) => {
    total += count;
    const bound = histogramBoundsMs[index];
    const le = bound === undefined ? "+Inf" : String(bound / 1_000);
    return { suffix: "_bucket", labels: { le }, value: total };
  });
  const sums = [
    { suffix: "_sum", value: sumMs / 1_000 },
    { suffix: "_count", value: total },
  ];
  return { name, help, type: "histogram", samples: [...buckets, ...sums] };
}

/**
 * The daemon's counters. `net.dials_ok` becomes `coterie_net_dials_ok_total`; a third part is the value of the label `reason`, so
 * that `sync.ended.timeout` is one of `coterie_sync_ended_total`.
 */
export function counterFamilies(counters: Readonly<Record<string, number>>): MetricFamily[] {
  const families = new Map<string, Map<string, number>>();
  for (const [key, count] of Object.entries(counters)) {
    const [area = "", event = "", ...rest] = key.toLowerCase().split(".");
    const name = `coterie_${toName(area)}${event === "" ? "" : `_${toName(event)}`}_total`;
    const reasons = families.get(name) ?? new Map<string, number>();
    const reason = rest.join(".");
    families.set(name, reasons.set(reason, (reasons.get(reason) ?? 0) + count));
  }
  return [...families].map(([name, reasons]) => ({
    name,
    help: "Events since the daemon started; docs/reference/metrics.md says which.",
    type: "counter",
    samples: [...reasons].map(([reason, value]) => {
      return reason === "" ? { value } : { labels: { reason }, value };
    }),
  }));
}

function toName(text: string): string {
  return text.replaceAll(/[^a-z0-9]+/g, "_");
}
