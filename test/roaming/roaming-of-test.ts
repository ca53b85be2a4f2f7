import { expect, onTestFinished, type TestContext } from "vitest";
import { RoamingNet } from "../../harness/roaming/roaming-net.ts";
import { stateLines } from "../../harness/roaming/run-plan.ts";
import { sshdPath } from "../../harness/roaming/tunnel.ts";
import { verify } from "../../harness/roaming/verify.ts";
import type { World } from "../../harness/roaming/world.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { needsProgram } from "../support/skipping.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";

/** `COTERIE_TEST_BUILDS=6784030` runs the tests on that release. */
export const testedBuilds = process.env["COTERIE_TEST_BUILDS"] ?? "current";

export const checkMs = 120_000;
export const veryPatient = { timeout: 900_000 };

export async function needsRouters({ skip }: TestContext): Promise<void> {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  for (const program of ["/usr/sbin/nft", "ssh", sshdPath]) needsProgram({ skip }, program);
}

export function needsProxies({ skip }: TestContext): void {
  for (const program of ["/usr/sbin/nginx", "/usr/sbin/squid", "openssl"])
    needsProgram({ skip }, program);
}

/** Makes the namespaces of a world. They end with the test, and the logs stay if it fails. */
export async function createNet(world: World, builds = testedBuilds): Promise<RoamingNet> {
  const net = await RoamingNet.create(world, { launchers: launchersOf(builds), env: process.env });
  onTestFinished(({ task }) => net.stop(task.result?.state === "fail" ? "keep" : "remove"));
  return net;
}

export async function startWorkingGroup(world: World, builds = testedBuilds): Promise<RoamingNet> {
  const net = await createNet(world, builds);
  await net.start();
  await expectWorking(net);
  return net;
}

export async function expectWorking(net: RoamingNet): Promise<void> {
  expect(net.expected.working).not.toEqual([]);
  const { failures } = await verify(net, checkMs);
  const report = [...failures, ...(await stateLines(net)), `logs: ${net.dir}`];
  expect(failures.length, report.join("\n")).toBe(0);
}
