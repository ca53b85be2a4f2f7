/** Checks with plain TCP that the namespaces let through what the oracle assumes, and no more. */
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { runWithInput } from "../../testnet/lab/netns/namespaces.ts";
import { startInBackground } from "../../testnet/lab/background-process.ts";
import { hostIp, hostIpv6, routerIp, websiteName } from "../../harness/roaming/world.ts";
import { needsProgram } from "../support/skipping.ts";
import { createNet, needsProxies, needsRouters, veryPatient } from "./roaming-of-test.ts";
import { places, serverAndLaptops, withOffice } from "../../harness/roaming/worlds.ts";

const listener = `
net.createServer((socket) => socket.destroy()).listen(4001, () => console.log("ready"));
process.stdin.resume().on("end", process.exit);`;

beforeEach(needsRouters);

test("routers, forwards and blocks let through only what they should", veryPatient, async () => {
  const net = await createNet(serverAndLaptops("forwarded", "home", "home", "cloud"));
  await net.wiring.build(net.world);
  for (const member of [0, 1]) {
    const started = await startInBackground(
      [...net.wiring.within(member), process.execPath, "-e", listener],
      { PATH: process.env["PATH"] },
    );
    onTestFinished(async () => void (await started!.stop()));
  }
  const connects = (from: number, ip: string, port = 4001): Promise<boolean> => {
    const words = [...net.wiring.within(from), "timeout", "2", "bash"];
    return runWithInput(words, `: > /dev/tcp/${ip}/${port}`, process.env).then(
      () => true,
      () => false,
    );
  };
  const router = routerIp(net.world, places.flat);
  const atHome = hostIp(net.world, net.world.members[1]!.at);
  await expect.poll(() => connects(1, router, 443)).toBe(true);
  await expect.poll(() => connects(2, atHome)).toBe(true);
  expect(await Promise.all([connects(1, router), connects(3, atHome)])).toEqual([false, false]);

  await net.take({ kind: "block", pair: { a: 0, b: 1 } });
  await net.take({ kind: "router-address", place: places.home });
  await expect.poll(() => connects(2, router, 443)).toBe(true);
  expect(await connects(1, router, 443)).toBe(false);

  await net.take({ kind: "move", member: 1, place: places.dualStack });
  await net.take({ kind: "router-address", place: places.dualStack });
  await net.take({ kind: "router-reboot", place: places.dualStack });
  const ipv6 = hostIpv6(net.world.members[1]!.at);
  await expect.poll(() => connects(3, ipv6)).toBe(true);
  await net.take({ kind: "block", pair: { a: 1, b: 3 } });
  expect(await Promise.all([connects(3, ipv6), connects(2, atHome)])).toEqual([false, false]);
});

test("the only way out of the office is its proxy, with the password", async (context) => {
  needsProxies(context);
  needsProgram(context, "curl");
  const website = { server: "nginx", hasPeerPort: true } as const;
  const net = await createNet(
    withOffice(serverAndLaptops("forwarded", "office"), "squid", website),
  );
  await net.wiring.build(net.world);
  await net.web!.start(net.world);
  const { env, within } = net.web!.launchOptions(net.world, 1);
  const run = (script: string): Promise<void> =>
    runWithInput([...net.wiring.within(1), ...within, "sh"], script, process.env);
  const proxy = new URL(env["HTTPS_PROXY"]!);
  await run(`curl -qksS -x ${proxy.href} https://${websiteName}`);
  await expect(run(`curl -qksS -x ${proxy.origin} https://${websiteName}`)).rejects.toThrow("407");
  const ip = routerIp(net.world, places.flat);
  await expect(run(`curl -qksS -m 1 https://${ip}`)).rejects.toThrow("(28)");
  await expect(run(`timeout 1 getent hosts ${websiteName}`)).rejects.toThrow("Command failed");
});
