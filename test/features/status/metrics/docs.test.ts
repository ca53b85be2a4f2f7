/** Compares docs/reference/metrics.md with the metrics that a node serves, and with the counters in the source. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { poolFullPrefix } from "../../../../src/net/channels/fair-pool.ts";
import { startFixture } from "../../../support/api-server.ts";

const root = join(import.meta.dirname, "../../../..");
const page = readFileSync(join(root, "docs/reference/metrics.md"), "utf8");

test("the table of gauges and histograms is what a node serves", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const { bytes } = await fixture.client.requestBytes("GET /v1/metrics");
  const families = /^# HELP (\w+) (.*)\n# TYPE \w+ (gauge|histogram)$/gm;
  const served = [...bytes.toString().matchAll(families)].map(([, name, help, type]) => {
    return `| \`${name}\` | ${type} | ${help} |`;
  });
  expect(served.length).toBeGreaterThan(10);
  expect(page.match(/^\| `\w+` \| (?:gauge|histogram) \| .*$/gm)).toEqual(served);
});

test("the table of counters has all that the source counts, and no others", () => {
  const counted = new Set([patternOf(poolFullPrefix)]);
  for (const path of globSync("src/**/*.ts", { cwd: root })) {
    const text = readFileSync(join(root, path), "utf8");
    for (const [, call = ""] of text.matchAll(/(?:\bcount\(|kind: "count", name:)([^;]*)/g)) {
      for (const [, name = ""] of call.matchAll(/["`]([a-z_]+\.[a-z_.]*)/g)) {
        counted.add(patternOf(name));
      }
    }
  }
  const documented = [...page.matchAll(/^\| `(coterie_[^`]*_total[^`]*)`/gm)].map(
    ([, name]) => name,
  );
  expect(documented).toEqual([...counted].toSorted());
});

/** `net.dials_ok`, or the beginning of names such as `store.` and `sync.ended.`, as the table has them. */
function patternOf(name: string): string {
  if (/^\w+\.\w+\.$/.test(name))
    return `coterie_${name.slice(0, -1).replace(".", "_")}_total{reason}`;
  return `coterie_${name.replace(".", "_")}${/[._]$/.test(name) ? "*" : ""}_total`;
}
