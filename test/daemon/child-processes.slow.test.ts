/** No process outlives the daemon or testnet that started it, however it detaches. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { until } from "../../harness/daemon-process.ts";
import { escapingProcesses } from "../support/escaping-processes.ts";
import { needsLinux } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";

beforeEach(({ skip }) => needsLinux({ skip }));

test.each([
  ["hook", "on change", "kv put k v"],
  ["schedule", "schedule add s --every 1h", "schedule run s"],
])("a %s ends when its daemon is killed", async (_kind, add, trigger) => {
  const { script, states } = escapingProcesses();
  const dataDir = join(temporaryFolder(), "node");
  const daemon = await daemonOfTest({ dataDir });
  await coterieJson([...add.split(" "), "--", "sh", "-c", script], { dataDir });
  const triggered = coterie(trigger.split(" "), { dataDir }); // may wait for the run
  await until("all run", () => states().length === 4);
  await daemon.kill();
  await until("all have ended", () => states() === "");
  await triggered;
});

test("pause, kill and down reach every process of a program", async () => {
  const { script, states } = escapingProcesses();
  const testnet = new Testnet();
  await testnet.json("up", "-n", "2", "--no-daemon", "--program", script);
  await until("all run", () => states() === "S".repeat(8));
  await testnet.json("pause", "0");
  expect(states().replaceAll("S", "")).toBe("TTTT");
  await testnet.json("kill", "0");
  expect(states()).toBe("SSSS");
  await testnet.json("down");
  expect(states()).toBe("");
});

test("the programs of a test end when the test is killed", async () => {
  const { script, states } = escapingProcesses();
  const testnet = new Testnet();
  const running = testnet.spawn("test", "-n", "2", "--program", script, "--eventually", "false");
  await until("all run", () => states().length === 8);
  running.kill("SIGKILL");
  await until("all have ended", () => states() === "" && !existsSync(testnet.dir));
});

test("the log of a program is limited, and /dev/stdout does not truncate it", async () => {
  const testnet = new Testnet();
  const script = "head -c 70000000 /dev/zero; echo a; echo b >/dev/stdout; sleep 60";
  await testnet.json("up", "-n", "1", "--no-daemon", "--program", script);
  const log = join(testnet.dir, "node-0/daemon.log");
  await until("it is logged", () => readFileSync(log, "latin1").endsWith("a\nb\n"));
  expect(statSync(log).size).toBeLessThan(4_000_000);
});
