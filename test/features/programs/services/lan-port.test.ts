/** When a port to a LAN reopens. lan.slow.test.ts has real routers. */
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { LanPort } from "../../../../src/features/programs/services/lan/lan-port.ts";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

function laptopOn(link: string) {
  const lan = { machine: "laptop", subnet: "127.0.0.0/8", link };
  const laptop = { nowMs: 1e12, isAway: false, otherLink: "" };
  const lans = {
    machine: lan.machine,
    addressesIn: () => (laptop.otherLink === "" ? [] : ["127.0.0.9"]),
    recentlyAt: async (host: string) => {
      if (host === "127.0.0.9") return { ...lan, link: laptop.otherLink };
      if (laptop.isAway) throw new CoterieError("NO_ADDRESS", "away");
      return lan;
    },
  };
  const clock = { ...systemClock, wallMs: () => laptop.nowMs };
  const server = createServer();
  const deps = { clock, lans, log: silentLog } as never;
  const port = new LanPort(server, { host: "127.0.0.1", port: 0 }, lan, deps);
  onTestFinished(() => port.close());
  const isOpen = async (change: Partial<typeof laptop> = {}): Promise<boolean> => {
    Object.assign(laptop, change);
    await port.listenWhenFree();
    return server.listening;
  };
  return { isOpen, lan, laptop, port };
}

const interruptions: Record<string, (at: ReturnType<typeof laptopOn>) => Promise<unknown>> = {
  "a restart": async () => undefined,
  "a disconnection": async ({ isOpen, laptop, port }) => {
    await port.listen();
    expect(await isOpen({ isAway: true })).toBe(false);
    laptop.isAway = false;
  },
  "a sleep": async ({ laptop, port }) => {
    await port.listen();
    laptop.nowMs += 3_600_000;
  },
  "a sleep during which the clock was set back": async ({ laptop, port }) => {
    await port.listen();
    laptop.nowMs -= 3_600_000;
  },
};

test.each(Object.keys(interruptions))("after %s, a known router reopens the port", async (what) => {
  const at = laptopOn("02:00:00:00:aa:01");
  await interruptions[what]!(at);
  expect(await at.isOpen()).toBe(true);
});

test.each(Object.keys(interruptions))(
  "after %s, a LAN without a router needs new consent",
  async (what) => {
    const at = laptopOn("?2");
    await interruptions[what]!(at);
    expect([await at.isOpen(), await at.isOpen()]).toEqual([false, false]);
    expect(at.port.problem).toMatch(/no router.*--allow-lan/);
    await at.port.allow(at.lan);
    expect(await at.isOpen()).toBe(true);
  },
);

test("a LAN without a router stays open while the machine stays there", async () => {
  const { isOpen, laptop, port } = laptopOn("?2");
  await port.listen();
  for (let check = 0; check < 100; check++)
    expect(await isOpen({ nowMs: laptop.nowMs + serviceLimits.lanCheckMs })).toBe(true);
});

test("a new address on the same LAN is a problem, but one in a café with the same subnet is not", async () => {
  const { isOpen, port } = laptopOn("aa:aa");
  expect(await isOpen({ isAway: true, otherLink: "bb:bb" })).toBe(false);
  expect(port.problem).toBeUndefined();
  expect(await isOpen({ otherLink: "aa:aa" })).toBe(false);
  expect(port.problem).toContain("is now 127.0.0.9");
});
