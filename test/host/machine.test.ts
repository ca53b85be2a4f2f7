import { mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { MachineMonitor } from "../../src/host/machine.ts";
import { linuxPower } from "../../src/host/platform/power/power.ts";
import { systemClock } from "../../src/host/system.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { needsUnix } from "../support/skipping.ts";

type Cost = "auto" | "free" | "metered";

async function look(powerFolder: string, cost: Cost = "auto") {
  const machine = new MachineMonitor({
    clock: systemClock,
    log: silentLog,
    cost: () => cost,
    probe: linuxPower(powerFolder),
  });
  onTestFinished(() => machine.stop());
  await machine.start();
  return { isOnBattery: machine.isOnBattery, isMetered: machine.isMetered };
}

/** Writes the files that Linux has for each power supply. */
function supplies(all: Readonly<Record<string, Readonly<Record<string, string>>>>): string {
  const path = temporaryFolder();
  for (const [supply, files] of Object.entries(all)) {
    mkdirSync(join(path, supply));
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(path, supply, name), `${text}\n`);
  }
  return path;
}

test("a laptop is on battery while its own battery discharges", async () => {
  const mains = { AC: { type: "Mains", online: "0" } };
  const battery = (status: string) => ({ BAT0: { type: "Battery", status } });
  const mouse = { hid: { type: "Battery", scope: "Device", status: "Discharging" } };
  const at = async (path: string) => (await look(path)).isOnBattery;
  expect(await at(supplies({ ...mains, ...battery("Discharging") }))).toBe(true);
  expect(await at(supplies({ ...mains, ...battery("Not charging"), ...mouse }))).toBe(false);
  expect(await at("/does/not/exist")).toBe(false);
});

test("a device that does not tell its state does not hide that the battery discharges", async () => {
  const battery = { type: "Battery", status: "Discharging" };
  const path = supplies({ BAT0: battery, mouse: { type: "Battery", scope: "Device" } });
  mkdirSync(join(path, "mouse", "status")); // cannot be read, as with a mouse that is asleep
  expect((await look(path)).isOnBattery).toBe(true);
});

/** Returns a function that sets the script of a fake `busctl`. */
function fakeBusctl(): (script: string) => void {
  needsUnix("sh");
  const bin = temporaryFolder();
  vi.stubEnv("PATH", `${bin}${delimiter}${process.env.PATH}`);
  vi.stubEnv("DBUS_SYSTEM_BUS_ADDRESS", `unix:path=${join(bin, "bus")}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  return (value) => writeFileSync(join(bin, "busctl"), `#!/bin/sh\n${value}\n`, { mode: 0o755 });
}

test("a NetworkManager that fails is asked ever less often, until it answers", async () => {
  const answer = fakeBusctl();
  const probe = linuxPower(temporaryFolder());
  answer("exit 1");
  for (let read = 0; read < 4; read++) await probe.read(true);
  answer("echo u 1");
  const metered: boolean[] = [];
  for (let read = 0; read < 5; read++) metered.push((await probe.read(true)).isMetered);
  expect(metered).toEqual([false, false, false, true, true]);
});

test("NetworkManager says whether the network is metered, unless the user does", async () => {
  const answer = fakeBusctl();
  const isMetered = async (cost?: Cost) => (await look(temporaryFolder(), cost)).isMetered;
  for (const [value, expected] of [
    ["echo u 1", true],
    ["echo u 3", true],
    ["echo u 4", false],
    ["exit 1", false],
  ] as const) {
    answer(value);
    expect(await isMetered(), value).toBe(expected);
  }
  expect(await isMetered("metered")).toBe(true);
  answer("echo u 1");
  expect(await isMetered("free")).toBe(false);
});
