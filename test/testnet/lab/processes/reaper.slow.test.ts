import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { hasMembers, killProcess } from "../../../../src/host/process/process-tree.ts";
import { programIn, until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { patient, Testnet } from "../../../support/testnet.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";

test.for(["loopback", "netns"])(
  "deleting a testnet on %s ends all its processes",
  patient,
  async (net, { skip }) => {
    needsUnix("sh");
    const reason = net === "netns" ? await namespacesRefusal() : undefined;
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    await testnet.json("up", "-n", "2", "--net", net, "--program", "sleep 600 & sleep 600");
    await testnet.json("link", "0", "1", "--latency", "1ms");
    await testnet.json("kill", "0");
    await testnet.json("start", "0");
    await testnet.json("pause", "0-1");
    const { netns, forwarder } = testnet.record;
    const others = [netns?.holder, netns?.switch, forwarder?.process];
    const all = [...testnet.processes(), ...others.filter((each) => each !== undefined)];
    onTestFinished(async () => void (await Promise.all(all.map(killProcess))));
    expect(all.filter(hasMembers)).toEqual(all);

    rmSync(testnet.dir, { recursive: true });
    await until("all processes have ended", () => !all.some(hasMembers));
  },
);

test("a testnet that is revived after a reboot has one reaper", patient, async () => {
  needsUnix("signals");
  const testnet = new Testnet();
  const run = (...words: string[]): unknown =>
    execFileSync(process.execPath, [
      programIn(testedBuild()),
      "testnet",
      ...words,
      "--dir",
      testnet.dir,
    ]);
  await testnet.json("up", "-n", "1");
  await Promise.all([testnet.record.reaper!, ...testnet.processes()].map(killProcess));
  run("start", "0");
  const { reaper } = testnet.record;
  run("start", "0");
  expect(testnet.record.reaper).toEqual(reaper);
  run("pause", "0"); // Otherwise the daemon would notice the deletion itself.
  const all = testnet.processes();
  onTestFinished(async () => void (await Promise.all(all.map(killProcess))));

  rmSync(testnet.dir, { recursive: true });
  await until("all processes have ended", () => !all.some(hasMembers));
});
