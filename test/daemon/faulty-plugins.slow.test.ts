import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { testedBuild } from "../../harness/releases/build.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { freePort } from "../support/free-port.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const slow = { timeout: 300_000 };
const gauge = (name: string, value = "1") => `{ name: "${name}", help: "Help.", value: ${value} }`;
const good = `gauges: () => [${gauge("good_level")}], status: () => 42`;

/** The members of what each plugin's `start` returns. */
const faulty = {
  gaugesThrow: "gauges() { throw new Error('broken'); }",
  statusThrows: "status() { throw 'broken'; }",
  builtInOnly: "backupFiles: ['own.json']",
  gaugesReject: "async gauges() { throw new Error('broken'); }",
  badName: `gauges: () => [${gauge("bad-name")}, ${gauge("kept_level")}]`,
  badValue: `gauges: () => [${gauge("a", "null")}]`,
  badLabel: `gauges: () => [${gauge("b", "{ label: 'a b', values: { x: 1 } }")}]`,
  badSample: `gauges: () => [${gauge("c", "{ label: 'a', values: { x: 'many' } }")}]`,
  badCount: "api: context.metrics.count('own.events', 'many')",
  badStatus: "status: () => ({ size: 1n })",
  ownTwice: `gauges: () => [${gauge("d")}, ${gauge("d")}]`,
  othersGauge: `gauges: () => [${gauge("good_level", "2")}]`,
  builtInGauge: `gauges: () => [${gauge("coterie_healthy", "0")}]`,
  histogram: `gauges: () => [${gauge("coterie_write_durable_seconds_count")}]`,
  clock: "status: () => null",
  files: "status: () => null",
};

async function withPlugins(plugins: Readonly<Record<string, string>>) {
  const folder = temporaryFolder();
  const dataDir = join(folder, "node");
  const paths = Object.entries(plugins).map(([name, members]) => {
    const path = join(folder, `${name}.mjs`);
    const feature = `{ name: "${name}", start: (context) => ({ ${members} }) }`;
    writeFileSync(path, `export const feature = ${feature};`);
    return path;
  });
  const run = (line: string) => runPiped(line.split(" "), dataDir);
  const listen = `127.0.0.1:${await freePort()}`;
  await run(`config set plugins ${paths.join(",")}`);
  await run(`config set metrics.listen ${listen}`);
  const { client } = await daemonOfTest({ dataDir, build: testedBuild() });
  return { client, dataDir, run, listen };
}

test(
  "faulty plugins spoil neither metrics, status nor doctor, and are named",
  slow,
  async (context) => {
    needsProgram(context, "promtool");
    const { client, run, listen } = await withPlugins({ good, ...faulty });
    const input = await (await fetch(`http://${listen}/metrics`)).text();
    const checked = spawnSync("promtool", ["check", "metrics"], { input, encoding: "utf8" });
    expect(checked).toMatchObject({ status: 0, stderr: "" });
    for (const name of ["good_level", "kept_level", "coterie_healthy"])
      expect(input).toContain(`\n${name} 1\n`);

    const doctor = await run("--json doctor");
    const { problems } = await client.request("GET /v1/health");
    for (const text of [doctor.out, JSON.stringify(problems)])
      expect(text.match(/(?<=plugin )\w+(?= is faulty)/g)).toEqual(Object.keys(faulty));
    expect(await run("status")).toMatchObject({ code: 0 });
    expect(await run("status --check")).toMatchObject({ code: 0 });
    expect(await client.request("GET /v1/status")).toMatchObject({
      good: 42,
      clock: { neighbours: 0 },
      files: { problems: [] },
    });
  },
);

test("the advice removes the faulty plugin and keeps the others", slow, async () => {
  const { client, dataDir, run } = await withPlugins({ good, bad: faulty.badName });
  onTestFinished(async () => void (await run("down")));
  const { problems } = await client.request("GET /v1/health");
  const { fix } = problems.find(({ code }) => code === "PLUGIN_FAULTY")!;
  for (const command of fix.split("run: ")[1]!.split("; ")) {
    const words = command.split(" ").slice(1);
    expect(await coterie(words, { dataDir, endsWithinMs: 120_000 })).toMatchObject({ code: 0 });
  }
  expect((await run("status")).out).not.toContain("is faulty");
  expect(JSON.parse((await run("--json status")).out)).toMatchObject({ good: 42 });
});

test("a plugin that cannot report its problems fails the check, and is named", slow, async () => {
  const plugins = {
    problemsThrow: "problems() { throw Object.create(null); }",
    problemsHang: "problems: () => new Promise(() => {})",
    badProblem: "problems: () => [null]",
  };
  const { run, listen } = await withPlugins(plugins);
  expect(await (await fetch(`http://${listen}/metrics`)).text()).toContain("\ncoterie_healthy 0\n");
  const { out } = await run("status");
  for (const name of Object.keys(plugins))
    expect(out).toMatch(new RegExp(`[Pp]lugin ${name} is faulty`));
  expect(await run("status --check")).toMatchObject({ code: 1 });
});
