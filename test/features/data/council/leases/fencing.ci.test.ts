/** Two machines write to a file under one lease, by `examples/fenced-file.js`, while one is cut off and the other is paused. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { fromPs } from "../../../../../src/host/platform/processes/unix-process-table.ts";
import { createCouncil } from "../../../../../harness/council.ts";
import { joining } from "../../../../../harness/daemon-pair.ts";
import { daemonOfTest } from "../../../../support/daemon-of-test.ts";
import {
  type DaemonProcess,
  plainEnvironment,
  program,
  root,
  until,
} from "../../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const writer = `
  console.log(process.pid);
  const [url, line] = process.argv.slice(1);
  for (;;) {
    await fetch(url + "?fence=" + process.env.COTERIE_FENCE, { method: "POST", body: line + "\\n" });
    await new Promise((resolve) => setTimeout(resolve, 20));
  }`;

type Guarded = { readonly fence: number; readonly written: number; readonly refused: number };

function start(words: readonly string[], env = {}): ChildProcess {
  const all = { ...plainEnvironment(), ...env };
  const stdio = ["ignore", "pipe", "ignore"] as const;
  const child = spawn(process.execPath, words, { env: all, stdio: [...stdio] });
  onTestFinished(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL"); // its command ends with it
    await once(child, "exit");
  });
  return child;
}

async function firstLine({ stdout }: ChildProcess): Promise<string> {
  const [line] = (await once(createInterface({ input: stdout! }), "line")) as [string];
  return line;
}

test("a file gets no write of a machine that has lost its lease", async () => {
  const folder = temporaryFolder();
  const launch = (name: string, ...words: string[]): Promise<DaemonProcess> =>
    daemonOfTest({ dataDir: join(folder, name), words: ["--name", name, ...words] });
  const a = await launch("a", "--enable-faults");
  const words = await joining(a);
  const [b, c] = await Promise.all([launch("b", ...words), launch("c", ...words)]);
  await createCouncil(a, b, c);

  const file = join(folder, "notes.txt");
  const url = await firstLine(start([join(root, "examples/fenced-file.js"), file, "0"]));
  const guarded = async (): Promise<Guarded> => (await fetch(url)).json() as Promise<Guarded>;
  const write = ({ info }: DaemonProcess, line: string): ChildProcess => {
    const command = [process.execPath, "--input-type=module", "-e", writer, url, line];
    const run = ["lease", "run", "notes", "--ttl", "2s", "--", ...command];
    return start([program, ...run], { COTERIE_DATA_DIR: info.dataDir });
  };
  const lines = (line: string): number => readFileSync(file, "utf8").split(`${line}\n`).length - 1;

  const cutOff = write(a, "from a");
  await until("a writes", async () => (await guarded()).written > 0);
  const paused = write(b, "from b");
  const pausedCommand = firstLine(paused);
  const blockedPeers = [b, c].map(({ info }) => info.peerId);
  await a.client.request("PUT /v1/faults", { json: { blockedPeers } });
  expect(await once(cutOff, "exit")).toEqual([7, null]);
  await until("b writes instead", () => lines("from b") > 0);
  expect(await guarded()).toMatchObject({ refused: 0 });

  await a.client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  const pid = Number(await pausedCommand);
  // as when the machine sleeps: the watchdog stops too
  const children = fromPs(["-A"]).filter(({ parent }) => parent === paused.pid);
  paused.kill("SIGSTOP");
  for (const child of children) process.kill(child.pid, "SIGSTOP");
  write(c, "from c");
  await until("c writes instead", () => lines("from c") > 0);
  const before = lines("from b");
  process.kill(pid, "SIGCONT");
  await until("a late write is refused", async () => (await guarded()).refused > 0);
  paused.kill("SIGCONT");
  expect(await once(paused, "exit")).toEqual([7, null]);
  expect(lines("from b")).toBe(before);
});
