import { beforeEach, expect, test } from "vitest";
import { officeWorld, runOfficeDay } from "../../harness/roaming/office-day.ts";
import { checkMs, createNet, needsProxies, needsRouters } from "./roaming-of-test.ts";

beforeEach(needsRouters);
beforeEach(needsProxies);

test("laptops join and reconnect through Squid and nginx, and return to TCP at home", async () => {
  const net = await createNet(
    officeWorld({ proxy: "squid", server: "nginx", role: "forwarded", hasPeerPort: true }),
  );
  await expect(runOfficeDay(net, { timeoutMs: checkMs })).resolves.toHaveProperty(["coming home"]);
});
