import { expect, test } from "vitest";
import { browserOpener } from "../../../../src/host/platform/browser.ts";
import { PageAddress } from "../../../../src/features/status/ui/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { outOf, expectJson } = featureCommands();

test("ui prints a new address each time", async () => {
  const [one, other] = [await outOf("ui"), await outOf("ui", "--no-open")];
  expect(one).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[0-9a-f]+\/#[0-9a-f]+\n$/);
  expect(other.split("#")[0]).toBe(one.split("#")[0]);
  expect(other).not.toBe(one);
  await expectJson("ui", PageAddress);
});

test("a browser is opened where there is a screen", () => {
  expect(browserOpener("linux", {})).toBeUndefined();
  expect(browserOpener("linux", { DISPLAY: ":0" })).toEqual(["xdg-open"]);
  expect(browserOpener("linux", { WAYLAND_DISPLAY: "wayland-0" })).toEqual(["xdg-open"]);
  expect(browserOpener("linux", { DISPLAY: ":10", SSH_CONNECTION: "1 2 3 4" })).toBeUndefined();
  expect(browserOpener("darwin", {})).toEqual(["open"]);
  expect(browserOpener("darwin", { SSH_CONNECTION: "1 2 3 4" })).toBeUndefined();
  expect(browserOpener("win32", {})?.[0]).toMatch(/System32.rundll32\.exe$/);
});
