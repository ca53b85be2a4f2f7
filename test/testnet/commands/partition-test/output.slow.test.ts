import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needsUnix } from "../../../support/skipping.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const words = "partition-test --split 1-1 --for 1s --writes 10 --data public,private".split(" ");

test(
  "the round, the table, the last sentence and the report give the same time",
  patient,
  async () => {
    const run = start([...words, "--rounds", "1", "--seed", "1"]);
    const { code, said, last } = await run.ended;
    const ms = Number(/all data equal after (\d+) ms/.exec(said)?.[1]);
    expect(said).toMatch(new RegExp(` 1 +${ms} +${ms} `));
    const seconds = Number(/^passed: .* within ([\d.]+) s/m.exec(said)?.[1]);
    expect(Math.abs(1_000 * seconds - ms)).toBeLessThan(101);
    expect(said).not.toMatch(/unknown|not tried/);
    const name = join(run.cwd, "coterie-report", "partition-test-1");
    expect(readFileSync(`${name}.html`, "utf8")).toContain(`<strong>${last}</strong>`);
    expect(JSON.parse(readFileSync(`${name}.json`, "utf8")).recoveries).toMatchObject([
      { recoveryMs: ms },
    ]);
    expect(code).toBe(0);
  },
);

test(
  "after Ctrl-C, the last sentence says how far the test got, and the report remains",
  patient,
  async () => {
    needsUnix("signals");
    const { child, cwd, said, ended } = start([...words, "--seed", "1"]);
    await expect.poll(said, { timeout: 120_000 }).toContain("items checked");
    child.kill("SIGINT");
    const last = expect.stringMatching(/^interrupted: the test stopped after \d+ rounds?$/);
    expect(await ended).toMatchObject({ code: 130, last });
    const page = readFileSync(join(cwd, "coterie-report", "partition-test-1.html"), "utf8");
    expect(page).toContain("partition 0 | 1");
  },
);

test(
  "all kinds of data survive several kinds of partition, and the JSON keeps its names",
  patient,
  async () => {
    const flags =
      "--nodes 4 --rounds 3 --kinds full,asymmetric,bridge --for 1s --writes 60 --seed 11";
    const { code, said } = await start(["partition-test", "--json", ...flags.split(" ")]).ended;
    expect(code, said).toBe(0);
    const number = expect.any(Number);
    const data = { public: number, private: number, sharded: number, folder: number };
    const times = { equalMs: number, allEqualMs: number, healMs: number, digestsMs: number };
    const round = {
      ...times,
      findings: [],
      data,
      whileCut: data,
      subjects: number,
      unanswered: number,
    };
    const kinds = ["full", "asymmetric", "bridge"];
    expect(JSON.parse(said)).toMatchObject({
      seed: 11,
      nodes: 4,
      acknowledged: number,
      counts: { ok: number, failed: 0, unknown: number },
      untried: expect.arrayContaining(["link"]),
      inconclusive: null,
      rows: kinds.map((kind) => ({ kind, lost: 0, resurrected: 0, wrong: 0 })),
      rounds: kinds.map((kind) => ({ kind, ...round })),
      later: [],
      gossipFailures: [],
    });
  },
);
