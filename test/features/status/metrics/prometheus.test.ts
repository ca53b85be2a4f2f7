import { expect, test } from "vitest";
import { Histogram } from "../../../../src/core/histogram.ts";
import {
  counterFamilies,
  encodeMetrics,
  gaugeFamily,
  histogramFamily,
} from "../../../../src/features/status/metrics/prometheus.ts";

test("a gauge has a help text, a type and a sample for each value of its label", () => {
  const value = { label: "status", values: { alive: 7, failed: 1 } };
  const text = encodeMetrics([gaugeFamily({ name: "coterie_members", help: "Members.", value })]);
  expect(text).toBe(
    [
      "# HELP coterie_members Members.",
      "# TYPE coterie_members gauge",
      'coterie_members{status="alive"} 7',
      'coterie_members{status="failed"} 1',
      "",
    ].join("\n"),
  );
});

test("quotes, backslashes and line feeds cannot break a line", () => {
  const value = { label: "a", values: { 'x"\\\n': 1 } };
  const text = encodeMetrics([gaugeFamily({ name: "g", help: "a\\b\nc", value })]);
  expect(text).toBe('# HELP g a\\\\b\\nc\n# TYPE g gauge\ng{a="x\\"\\\\\\n"} 1\n');
});

test("the buckets of a histogram are cumulative, and durations on a bound are below it", () => {
  const histogram = new Histogram();
  for (const ms of [-3, 1, 1.1, 2.5, 999, 120_000]) histogram.add(ms);
  const { samples } = histogramFamily("h", "", histogram.read());
  const buckets = Object.fromEntries(samples.map(({ labels, value }) => [labels?.["le"], value]));
  expect(buckets).toMatchObject({ "0.001": 2, "0.0025": 4, "0.5": 4, "1": 5, "60": 5, "+Inf": 6 });
  expect(samples.slice(-2)).toEqual([
    { suffix: "_sum", value: 121.0036 },
    { suffix: "_count", value: 6 },
  ]);
});

test("counters are named by rule, and a reason is a label", () => {
  const counters = { "net.dials_ok": 3, "sync.ended.timeout": 1, "sync.ended.unreachable": 2 };
  const text = encodeMetrics(counterFamilies(counters)).replaceAll(/^# HELP.*\n/gm, "");
  expect(text).toBe(
    [
      "# TYPE coterie_net_dials_ok_total counter",
      "coterie_net_dials_ok_total 3",
      "# TYPE coterie_sync_ended_total counter",
      'coterie_sync_ended_total{reason="timeout"} 1',
      'coterie_sync_ended_total{reason="unreachable"} 2',
      "",
    ].join("\n"),
  );
});

test("counters of plugins whose names differ only in punctuation are added up", () => {
  const [family] = counterFamilies({ "my-plugin.a b": 1, "my_plugin.a-b": 2 });
  expect(family).toMatchObject({ name: "coterie_my_plugin_a_b_total", samples: [{ value: 3 }] });
});
