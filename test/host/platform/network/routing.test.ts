import { expect, test } from "vitest";
import { bsdDefaultRoute, windowsGateway } from "../../../../src/host/platform/network/routing.ts";
import { answers, fakePrograms, fakeProgramsProblem } from "../../../support/fake-programs.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { macOs, windows } from "../recorded-output.ts";

skipAllFor(fakeProgramsProblem);

test("macOS names its router and the interface to it", async () => {
  fakePrograms({ route: answers("-n get default", macOs.defaultRoute) });
  expect(await bsdDefaultRoute()).toEqual({ name: "en0", gateway: "192.0.2.1" });
});

test("the router of Windows is that of the active route with the lowest metric", async () => {
  fakePrograms({ "route.exe": answers("print -4 0.0.0.0", windows.defaultRoutes) });
  expect(await windowsGateway()).toBe("192.0.2.1");
});

test("a machine without a default route has no router", async () => {
  fakePrograms({ route: "exit 1", "route.exe": "exit 0" });
  expect((await bsdDefaultRoute()).gateway).toBeUndefined();
  expect(await windowsGateway()).toBeUndefined();
});
