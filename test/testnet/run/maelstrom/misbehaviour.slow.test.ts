/** Whatever a program or the machine does, `maelstrom test` gives a reason and leaves no process behind. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { identify } from "../../../../src/host/process/process-tree.ts";
import { readRecord } from "../../../../testnet/lab/record/testnet.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const echo = scriptOf([process.execPath, join(import.meta.dirname, "program.ts")]);
const initOk = `'{"src":"n0","dest":"c2","body":{"type":"init_ok","in_reply_to":1}}'`;
const initialize = `read -r line; echo ${initOk}`;

function run(script: string, flags = "--time-limit 60") {
  needsUnix("sh");
  const temporary = temporaryFolder();
  const words = `test -w echo --node-count 1 --seed 1 --recovery-time 0.1 ${flags} --bin /bin/sh -- -c`;
  const started = start([...words.split(" "), script], "maelstrom", {
    ...process.env,
    TMPDIR: temporary,
  });
  const record = async () => {
    await expect.poll(started.said, { timeout: 60_000 }).toContain("wait for the clients");
    return readRecord(
      join(
        temporary,
        readdirSync(temporary).find((name) => name.includes("testnet"))!,
      ),
    ).record;
  };
  return { ...started, record, temporary };
}

test.each([
  [
    "echo starting; cat >/dev/null; echo bye >&2",
    /n0 printed a line that is not JSON, .* stderr: starting/,
  ],
  ["yes", /not JSON/],
  ["sleep 600", /no answer to init within 10 s: the program must read stdin line by line/],
  [`cat >/dev/null; echo ${initOk}`, /must flush stdout after each message/],
  [`printf ${initOk}; sleep 600`, /must end each message with a newline/],
  [
    `echo '{"src":"n0","dest":"seq_kv","body":{}}'; sleep 600`,
    /"seq_kv", which is no node, client or service/,
  ],
  ["cat /dev/zero", /a line of over 64 MiB/],
  [
    `yes '{"src":"n0","dest":"n0","body":{"a":"'$(printf %09000d 0 | tr 0 x)'"}}'`,
    /flood the network.*n0 has sent/,
  ],
  ["sleep 600 & exit 3", /n0 exited unexpectedly with exit code 3/],
])("the last line names the mistake of `%s`", patient, async (script, reason) => {
  const { code, last } = await run(script).ended;
  expect([code, last]).toEqual([1, expect.stringMatching(reason)]);
});

test("a crash is quoted by its error, not by the end of its stack trace", patient, async () => {
  const { said } = await run("printf 'panic: nil map\\n\\tmain.go:1\\n' >&2; exit 2").ended;
  expect(said).toContain("its log says: panic: nil map");
});

test("a program that stops answering fails", patient, async () => {
  const { code, last } = await run(
    `${initialize}; sleep 600`,
    "--time-limit 0.1 --request-timeout 0.2",
  ).ended;
  expect([code, last]).toEqual([1, expect.stringContaining("the program hangs: n0")]);
});

test("a program's text stays text in the report and the terminal", patient, async () => {
  const markup = `'{"src":"n0","dest":"n0","body":{"type":"</svg><script>"}}'`;
  const { said, seed } = await run(`echo ${markup}; printf '<script>\\033[2J\\n'; sleep 600`).ended;
  const page = readFileSync(`${seed}.html`, "utf8");
  expect(page).toMatch(/<text [^>]*>&lt;\/svg&gt;&lt;script&gt;</);
  expect(page).not.toContain("<script>");
  expect(said).not.toContain("\u001b[2J");
});

test("the flags --log-* print logs and messages", patient, async () => {
  const flags = "--time-limit 0.5 --log-stderr --log-net-send --log-net-recv";
  const { code, said } = await run(`echo hello >&2; exec ${echo}`, flags).ended;
  expect(code, said).toBe(0);
  for (const line of [/^n0: hello$/m, /^send .*"echo"/m, /^recv .*"echo_ok"/m])
    expect(said).toMatch(line);
});

test.each(["SIGINT", "SIGKILL"] as const)(
  "after %s, even a forked child ends",
  patient,
  async (signal) => {
    const { child, record, temporary } = run(`(sleep 600 & echo $! >"$TMPDIR/pid"); exec ${echo}`);
    const pids = [
      (await record()).router!.process.pid,
      Number(readFileSync(join(temporary, "pid"), "utf8")),
    ];
    const running = () => pids.filter((pid) => identify(pid) !== undefined);
    expect(running()).toEqual(pids);
    child.kill(signal);
    await expect.poll(running, { timeout: 60_000 }).toEqual([]);
  },
);

test.each([
  ["kill -STOP $router; sleep 2; kill -CONT $router", /inconclusive: the router fell behind/],
  ["kill -9 $router", /inconclusive: the router failed/],
])("`%s` is not blamed on the program", patient, async (script, reason) => {
  const { record, ended } = run(`exec ${echo}`);
  execFileSync("sh", ["-c", `router=${(await record()).router!.process.pid}; ${script}`]);
  const { code, last } = await ended;
  expect([code, last]).toEqual([1, expect.stringMatching(reason)]);
});
