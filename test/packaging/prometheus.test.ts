/** Checks the metrics, the alert rules and the dashboard, with `promtool` where it is installed (Debian: `prometheus`). */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startFixture } from "../support/api-server.ts";

const root = join(import.meta.dirname, "../..");
const folder = join(root, "packaging/prometheus");
const read = (path: string): string => readFileSync(join(root, path), "utf8");

const isMissing = spawnSync("promtool", ["--version"]).error !== undefined;
const reason = "promtool is not installed";

/** Returns what `promtool` printed if it found a fault, else nothing. */
function faultsFound(words: readonly string[], input = ""): string {
  const { status, stdout, stderr } = spawnSync("promtool", words, {
    cwd: folder,
    input,
    encoding: "utf8",
  });
  return status === 0 ? "" : stdout + stderr;
}

test("promtool finds no fault in the metrics of a node", async ({ skip }) => {
  skip(isMissing, reason);
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  fixture.context.metrics.count("sync.ended.timeout");
  const { bytes } = await fixture.client.requestBytes("GET /v1/metrics");
  expect(faultsFound(["check", "metrics"], bytes.toString())).toBe("");
});

test("promtool finds no fault in the alert rules", ({ skip }) => {
  skip(isMissing, reason);
  expect(faultsFound(["check", "rules", "alerts.yml"])).toBe("");
});

test("the alerts fire in trouble, and only then", ({ skip }) => {
  skip(isMissing, reason);
  expect(faultsFound(["test", "rules", "alerts.test.yml"])).toBe("");
});

test.each(["alerts.yml", "dashboard.json"])("%s uses only metrics that exist", (name) => {
  const known = new Set(read("docs/reference/metrics.md").match(/\bcoterie_\w+/g));
  const used = read(join("packaging/prometheus", name)).match(/\bcoterie_\w+/g) ?? [];
  expect(used.length).toBeGreaterThan(5);
  expect(used.filter((metric) => !known.has(metric.replace(/_bucket$/, "")))).toEqual([]);
});
