/** The chat in `examples`, as its readers compile, test and run it. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/index.ts";
import { plainEnvironment, root } from "../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { failsUnderWine, needsUnix } from "../support/skipping.ts";

const chat = join(root, "examples/chat.ts");
const chatTest = join(root, "examples/chat-test.ts");

function runNode(...words: string[]): { status: number | null; stdout: string } {
  return spawnSync(process.execPath, words, { cwd: root, encoding: "utf8", timeout: 200_000 });
}

test("the chat and its test compile under strict, without a route", () => {
  failsUnderWine("runs a checkout with Linux's tsc");
  const options = "--strict --noEmit --ignoreConfig --module nodenext --target esnext --types node";
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  expect(runNode(tsc, ...options.split(" "), chat, chatTest)).toMatchObject({
    status: 0,
    stdout: "",
  });
  expect(readFileSync(chat, "utf8")).not.toMatch(/\/v1\/|\.client\b/);
});

test("the chat's partition test passes", () => {
  const { status, stdout } = runNode("--test", "--test-reporter=tap", chatTest);
  expect(stdout).toMatch(/^ok 1 - what is said during a partition/m);
  expect(status).toBe(0);
});

function startChat(dataDir: string) {
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: dataDir };
  const child = spawn(process.execPath, [chat, "客厅"], { env });
  onTestFinished(() => void child.kill());
  let shown = "";
  for (const output of [child.stdout, child.stderr])
    output.setEncoding("utf8").on("data", (text: string) => void (shown += text));
  const untilShown = (text: string) => expect.poll(() => shown, soon).toContain(text);
  return { child, untilShown, shown: () => shown, ended: once(child, "close") };
}

test("the chat sends all of its input, outlives a restart, and ends on Ctrl-C", async () => {
  needsUnix("signals");
  const { folder, stop, start } = await namedDaemons(["小明"]);
  const dataDir = join(folder, "小明");
  const lines = ["你好，世界", "a\u001b[2Jb", "no line feed"];
  const piped = startChat(dataDir);
  piped.child.stdin.end(lines.join("\n"));
  expect(await piped.ended).toEqual([0, null]);
  const log = await (await connect(dataDir)).readLog("chat", "客厅");
  expect(log.map(({ value }) => value)).toEqual(lines);

  const open = startChat(dataDir);
  await open.untilShown("小明: a [2Jb\n");
  await open.untilShown("* 小明 is alive\n");
  await stop("小明");
  await start("小明");
  open.child.stdin.write("back\n");
  await open.untilShown("小明: back\n");
  expect(open.shown().match(/小明: 你好，世界/g)).toHaveLength(1);
  open.child.kill("SIGINT");
  expect(await open.ended).toEqual([0, null]);

  const alone = startChat(dataDir);
  await alone.untilShown("小明: back\n");
  await alone.untilShown("* 小明 is alive\n");
  await stop("小明");
  alone.child.stdin.end("lost\n");
  expect(await alone.ended).toEqual([1, null]);
  expect(alone.shown()).toContain('could not send "lost"');
});
