/** Clocks of a program that are wrong, by libfaketime. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { clocksRefusal } from "../../../../src/host/platform/refusals.ts";
import { formatClockOffset, parseClockOffset } from "../../../../testnet/lab/processes/clock.ts";
import { changeRecord, createRecord } from "../../../../testnet/lab/record/testnet.ts";
import { codedError } from "../../../support/coded-error.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient, Testnet } from "../../../support/testnet.ts";
import { runMain } from "../../run-command.ts";

skipAllFor(clocksRefusal);

const hasFaketime = spawnSync("faketime", ["--version"]).status === 0;
const printTimes = "setInterval(() => console.log(Date.now(), performance.now()), 50)";

test(
  "a program sees another time while it runs, and measures durations as before",
  patient,
  async ({ skip }) => {
    skip(!hasFaketime, "libfaketime is not installed");
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    const program = `'${process.execPath}' -e '${printTimes}'`;
    await testnet.json("up", "-n", "2", "--no-daemon", "--clocks", "--program", program);
    /** The last line of the program, which is at most a second old on an idle machine. */
    const read = async (node: string) => {
      const { out } = await testnet.run("logs", node);
      const [wall = 0, monotonic = 0] = out.trimEnd().split("\n").at(-1)!.split(" ").map(Number);
      return { offset: Math.round((wall - Date.now()) / 60_000) || 0, monotonic };
    };
    await until("it prints", async () => (await testnet.run("logs", "1")).out.includes("\n"));
    const before = await read("1");
    expect(before.offset).toBe(0);
    const startedAt = performance.now();

    await testnet.json("clock", "1", "-2h");
    const after = await read("1");
    expect(after.offset).toBe(-120);
    expect(after.monotonic).toBeGreaterThan(before.monotonic);
    expect(after.monotonic - before.monotonic).toBeLessThan(performance.now() - startedAt + 1_000);
    expect((await read("0")).offset).toBe(0);
    const { out } = await testnet.run("exec", "1", "--program", "--", "date", "+%s");
    expect(Math.round((Number(out) - Date.now() / 1_000) / 60)).toBe(-120);

    const sleep = ["python3", "-c", "import time; time.sleep(0.1)"]; // libfaketime 0.9.10 breaks it
    const { code, err } = await testnet.run("exec", "1", "--program", "--", ...sleep);
    expect([0, 127], err).toContain(code);

    await testnet.json("heal", "--all");
    expect((await read("1")).offset).toBe(0);
    await testnet.json("down");
  },
);

const source = `#include <unistd.h>
int main(void) { return pause(); }`;

test("programs that do not ask libc for the time are refused", patient, async ({ skip }) => {
  skip(!hasFaketime, "libfaketime is not installed");
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const file = join(temporaryFolder(), "server");
  const compiled = spawnSync("gcc", ["-static", "-x", "c", "-o", file, "-"], { input: source });
  skip(compiled.status !== 0, "there is no gcc that links statically");
  const platform = `typescript-${process.platform}-${process.arch}`;
  const inGo = join(
    import.meta.dirname,
    "../../../../node_modules/@typescript",
    platform,
    "lib/tsc",
  );
  const roles = `0) exec ${file};; 1) sleep 600 | '${inGo}' --lsp --stdio;; 2) exec sleep 600`;
  const testnet = new Testnet();
  const program = `case {index} in ${roles};; esac`;
  await testnet.json("up", "-n", "3", "--no-daemon", "--clocks", "--program", program);
  for (const [node, said] of [
    ["0", '"server" is statically linked'],
    ["1", '"tsc" is written in Go'],
  ] as const) {
    const { code, err } = await testnet.run("clock", node, "+10s");
    expect({ code, err }).toEqual({ code: 6, err: expect.stringContaining(said) });
  }
  expect((await testnet.run("clock", "2", "+10s")).out).toBe("clock 2: +10s\n");
  await testnet.json("down");
});

test("without libfaketime, or --clocks, the error says what to do", async () => {
  const program = ["--no-daemon", "--program", "exec sleep 600"];
  const testnet = new Testnet(undefined, { PATH: temporaryFolder() });
  const { err } = await testnet.run("up", "--clocks", ...program);
  expect(err).toContain("install the Debian package faketime");
  const dir = createRecord(temporaryFolder(), ["/ip4/10.77.0.1/tcp/0"]);
  changeRecord(dir, (record) => ({ ...record, phase: "up" }));
  const { hint } = await codedError(() => runMain(["clock", "0", "+10s", "--dir", dir]), "REFUSED");
  expect(hint).toContain("testnet up --clocks");
});

test("an offset has a sign and a unit", async () => {
  expect(["+10s", "-2m", "+500ms"].map(parseClockOffset)).toEqual([10_000, -120_000, 500]);
  expect(formatClockOffset(-500)).toBe("-0.5s");
  for (const text of ["10s", "+", "-", "--clea", "+soon", "+0s"]) {
    await codedError(() => parseClockOffset(text), "USAGE");
  }
});
