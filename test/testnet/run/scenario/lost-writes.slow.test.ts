/** What a failed run says about its writes. The clients are shell loops that make up their answers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

/** Node 0 acknowledges 1 and 2 once its log marks a cut. All reads lack them until the mark of its end, and then return `healed`. */
function runCut(healed: string) {
  needsUnix("sh");
  const program = `
    event() { printf '{"process":%s,"type":"%s","f":"%s","value":%s}\\n' $COTERIE_INDEX $1 $2 $3 >>"$COTERIE_HISTORY"; }
    op() { event invoke $1 $2; event ok $1 $2; sleep 0.1; }
    marked() { grep -rqs --include='*.log' "fault $1: partition" "$(dirname "$COTERIE_HISTORY")"; }
    until marked begins; do op read []; done
    [ $COTERIE_INDEX = 0 ] && for n in 1 2; do event invoke add $n; event ok add $n; done
    until marked ends; do op read []; done
    while :; do op read ${healed}; done`;
  const step = [
    { model: "set", eventually: "20s", always: true },
    { testnet: "partition 0 1" },
    { wait: "60s" },
  ];
  const file = join(temporaryFolder(), "cut.toml");
  writeFileSync(file, stringify({ nodes: 2, net: "loopback", program, step }));
  const run = start(["run", file]);
  const read = (name: string): string =>
    readFileSync(join(run.cwd, "coterie-report", name), "utf8");
  return { ...run, read };
}

test("a run that fails in a cut ends it, and tells lost from late", patient, async () => {
  const { ended, read } = runCut("[2]");
  const { code, said } = await ended;
  expect(said).toContain("2 of 2 writes acknowledged: 1 lost, 1 only late, 0 duplicated");
  expect(code).toBe(1);
  const { faults, writeCounts } = JSON.parse(read("cut.json"));
  expect(writeCounts.groups[0]).toMatchObject({ fate: "lost", when: "during partition 0 | 1" });
  expect(read("latest/node-logs/n1.log")).toContain(
    `${faults[0].from} fault begins: partition 0 | 1`,
  );
  for (const text of [said, read("cut.html")])
    expect(text).toContain(`${faults[0].from.slice(11, 23)} to `);
  expect(read("cut.html")).toContain("<td>1 lost</td><td>during partition 0 | 1</td>");
  expect(read("cut.jsonl")).toContain('"time-of-day":"');
  const [cited] = /process 0 add \d \(lines.*/.exec(said)!;
  expect(checkHistory(read("cut.jsonl"), "set").problems[0]).toContain(cited);
});

test("Ctrl-C ends the wait, keeps the failure, and calls nothing lost", patient, async () => {
  const run = runCut("[$((COTERIE_INDEX * 2))]");
  await until("it waits", () => run.said().includes("ending all faults"));
  run.child.kill("SIGINT");
  const { said } = await run.ended;
  expect(said).toMatch(/none proven lost.*clients to agree was interrupted/s);
  const report = JSON.parse(run.read("cut.json"));
  expect(report).toMatchObject({ ok: false, writeCounts: { lost: 0 } });
  expect(report.inconclusive).toBeUndefined();
});

test("a Maelstrom test counts by its final reads", patient, async () => {
  needsUnix("sh");
  const program = scriptOf([
    process.execPath,
    join(import.meta.dirname, "../maelstrom/program.ts"),
    "wrong",
    "set",
  ]);
  const words =
    "test -w g-set --node-count 2 --seed 1 --time-limit 1 --rate 50 --recovery-time 0.1 --json --bin /bin/sh -- -c";
  const { said } = await start([...words.split(" "), program], "maelstrom").ended;
  expect(said).toMatch(/"lost": ?0,\s*"undecided": ?[1-9].*"when": ?"without faults"/s);
});
