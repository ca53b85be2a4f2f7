import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { changeRecord, createRecord } from "../../../testnet/lab/record/testnet.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { runMain } from "../run-command.ts";
import { stoppedTestnet } from "../stopped-testnet.ts";
import { needsUnix } from "../../support/skipping.ts";

const listen = Array.from({ length: 4 }, () => "/ip4/127.0.0.1/tcp/0");

async function usageError(...words: string[]): Promise<string> {
  if (words[0] === "pause") needsUnix("signals");
  const { message, hint } = await codedError(() => runMain(words), "USAGE");
  return `${message}; ${hint}`;
}

describe("wrong usage is named, with what was meant:", () => {
  test.each([
    [["prtition"], 'unknown command "testnet prtition"; did you mean "testnet partition"?'],
    [["fly"], 'unknown command "testnet fly"; see: coterie help testnet'],
    [["upp", "--program", "x"], 'unknown command "testnet upp"; did you mean "testnet up"?'],
    [["reapr"], 'unknown command "testnet reapr"; see: coterie help testnet'],
    [[""], "unknown command"],
    [["-n", "3", "up"], "too many arguments"],
    [["--node", "3"], `unknown option '--node'; did you mean "--nodes"?`],
    [["status", "--frob"], "unknown option '--frob'; see: coterie help testnet status"],
    ...[
      ["--always true --independent", "--independent needs a model"],
      ["--always true --consistency-models serializable", "--consistency-models needs a model"],
      ["--model set --consistency-models serializable", "does not apply to the model set"],
      ["--maelstrom echo --consistency-models serializable", "does not apply to the model echo"],
      ["--model txn-list-append --last-reads", "does not apply to transactions"],
      ["--model set --faults kill --for 5s --leader x", "--leader has no effect"],
      ["--model set --no-shrink --repeat 2", "omit --repeat or --no-shrink"],
    ].map(([flags, said]): [string[], string] => [`test --program x ${flags}`.split(" "), said!]),
    [["heal", "now"], "too many arguments for 'heal'"],
    [["kill"], "missing required argument 'set'; see: coterie help testnet kill"],
    [["exec", "0"], "missing required argument 'command'; see: coterie help testnet exec"],
    [["status", "--", "x"], "too many arguments for 'status'"],
  ])("%j", async (words, said) => {
    expect(await usageError(...words)).toContain(said);
  });

  test.each([["0"], ["255"], ["x"], ["1.5"], [""]])("up -n %j", async (count) => {
    const dir = join(temporaryFolder(), "net");
    expect(await usageError("up", "-n", count, "--dir", dir)).toContain(
      "It must be a number from 1",
    );
    expect(existsSync(dir)).toBe(false);
  });

  test.each(["sleep", "roam"])("%s without network namespaces", async (command) => {
    const message = await usageError(command, "0", "--dir", stoppedTestnet());
    expect(message).toContain("start the testnet with --net netns");
  });

  test.each(["x", "0s", "5y", "-1s"])("converge --timeout=%s", async (time) => {
    const dir = stoppedTestnet();
    expect(await usageError("converge", `--timeout=${time}`, "--dir", dir)).toContain(
      "It must be a time",
    );
  });

  test.each([
    ["partition", "0-3"],
    ["partition", "0-2", "0-2"],
    ["partition", "0-1>"],
    ["partition", "0>1>2"],
    ["partition", "1>1"],
    ["link", "0", "--stall"],
    ["link", "0", "1"],
    ["link", "0", "0", "--stall"],
    ["link", "0>1", "2", "--stall"],
    ["link", "0", "1", "--rate", "fast"],
    ["link", "0", "1", "--reset", "2"],
    ["link"],
    ["pause", "4"],
    ["resume", "x"],
    ["chaos", "--seed", "x"],
    ["chaos", "--rate", "0"],
    ["chaos", "--data", "public,files"],
    ["chaos", "--for", "soon"],
    ["partition", "0-1", "2-4"],
    ["kill", "4"],
    ["start", "0-4"],
    ["exec", "0-node-4", "--", "status"],
    ["exec", "node-0", "node-1", "--", "status"],
    ["logs", "a"],
  ])("%s %s %s", async (...words) => {
    const dir = stoppedTestnet();
    const before = words.filter((word) => word !== undefined);
    const end = before.indexOf("--");
    const at = end < 0 ? before.length : end;
    await usageError(...before.toSpliced(at, 0, "--dir", dir));
  });
});

test("a misspelled placeholder of a program is refused before anything starts", async () => {
  const dir = join(temporaryFolder(), "net");
  const up = ["up", "--no-daemon", "--dir", dir, "--program"];
  expect(await usageError(...up, "awk '{print}' | server {prot}")).toContain(
    "did you mean {port}?",
  );
  expect(existsSync(dir)).toBe(false);
});

test("heal names the faults that remain", async () => {
  const dir = stoppedTestnet();
  changeRecord(dir, (record) => ({ ...record, partition: [[0], [1, 2, 3]] }));
  const { out, err } = await runMain(["heal", "--dir", dir]);
  expect(out).toMatch(/^healed the partition; these faults remain: kill 0, kill 1/);
  expect(err).toContain("heal --dir");
});

test("options may stand before the verb", async () => {
  const dir = stoppedTestnet();
  const { out } = await runMain(["--json", "--dir", dir, "status"]);
  expect(JSON.parse(out)).toMatchObject({ dir, phase: "up", partition: null });
});

test("without a testnet every verb says how to start one", async () => {
  const dir = temporaryFolder();
  for (const words of [["status"], ["heal"], ["down"], ["logs", "0"], ["kill", "0"]]) {
    const { hint } = await codedError(() => runMain([...words, "--dir", dir]), "NOT_FOUND");
    expect(hint).toContain("coterie testnet up");
  }
});

test("a second up in a used folder is refused", async () => {
  const dir = stoppedTestnet();
  const { hint } = await codedError(
    () => runMain(["up", "-n", "2", "--dir", dir]),
    "ALREADY_INITIALISED",
  );
  expect(hint).toContain(`coterie testnet down --dir ${dir}`);
});

test("a testnet that has not come up can only be looked at and ended", async () => {
  const dir = createRecord(join(temporaryFolder(), "net"), listen);
  for (const words of [["heal"], ["kill", "0"], ["start", "0"], ["converge"]]) {
    await codedError(() => runMain([...words, "--dir", dir]), "NOT_RUNNING");
  }
  const { out } = await runMain(["status", "--json", "--dir", dir]);
  expect(JSON.parse(out)).toMatchObject({ phase: "starting" });
  expect(await runMain(["down", "--dir", dir])).toMatchObject({ code: 0 });
  expect(existsSync(dir)).toBe(false);
});

test("stopped nodes agree on nothing", async () => {
  const dir = stoppedTestnet();
  const { hint } = await codedError(() => runMain(["converge", "--dir", dir]), "NOT_RUNNING");
  expect(hint).toBe(`start them with: coterie testnet start --dir ${dir} 0-3`);
});

test("without daemons, commands that need them say what to do instead", async () => {
  const program = { command: "sleep 600", folder: "/", isAlone: true };
  const dir = createRecord(join(temporaryFolder(), "net"), listen, { program });
  changeRecord(dir, (record) => ({ ...record, phase: "up" }));
  for (const [words, meant] of [
    [["exec", "1", "--dir", dir, "--", "date"], `testnet exec --dir ${dir} 1 --program -- date`],
    [["converge", "--dir", dir], "testnet exec"],
    [["chaos", "--dir", dir], "testnet test"],
  ] as const) {
    expect(await usageError(...words)).toMatch(/needs daemons, and this testnet has none/);
    expect(await usageError(...words)).toContain(meant);
  }
});

test("help names every verb there is, and no other", async () => {
  const { out } = await runMain(["--help"]);
  const [, list = ""] = out.split("Commands:");
  const verbs = [...list.matchAll(/^ {2}([\w-]+)(?=[ |]|$)/gm)].map(([, verb]) => verb);
  expect(verbs.filter((verb) => verb !== "coterie")).toEqual(
    "demo up ls status partition heal link clock kill start pause resume sleep wake roam converge ui test chaos partition-test soak check exec logs run down".split(
      " ",
    ),
  );
  expect((await runMain(["up", "--help"])).out).toMatch(/^Usage: coterie testnet up \[options\]\n/);
});
