import { expect, test } from "vitest";
import { macOsPower, windowsPower } from "../../../../src/host/platform/power/power.ts";
import {
  answers,
  fakePrograms,
  fakeProgramsProblem,
  prints,
} from "../../../support/fake-programs.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { macOs } from "../recorded-output.ts";

skipAllFor(fakeProgramsProblem);

test("a Mac on battery and in Low Data Mode says so", async () => {
  fakePrograms({
    pmset: answers("-g batt", macOs.onBattery),
    route: prints(macOs.defaultRoute),
    ifconfig: answers("en0", macOs.constrainedInterface),
  });
  expect(await macOsPower.read(true)).toEqual({ isOnBattery: true, isMetered: true });
});

test("a Mac on mains is not metered, on an ordinary network or on none", async () => {
  const ifconfig = prints(macOs.constrainedInterface.replace(" constrained", ""));
  for (const route of [prints(macOs.defaultRoute), "exit 1"]) {
    fakePrograms({ pmset: prints(macOs.onMains), route, ifconfig });
    expect(await macOsPower.read(true)).toEqual({ isOnBattery: false, isMetered: false });
  }
});

// the names of .NET's PowerLineStatus and of WinRT's NetworkCostType
test.each([
  ["Offline\r\nUnrestricted\r\n", true, false],
  ["Online\r\nFixed\r\n", false, true],
  ["Unknown\r\nVariable\r\n", false, true],
  ["Online\r\n", false, false],
])("Windows answers %j", async (text, isOnBattery, isMetered) => {
  fakePrograms({ "WindowsPowerShell/v1.0/powershell.exe": prints(text) });
  expect(await windowsPower.read(true)).toEqual({ isOnBattery, isMetered });
});
