/** A day of two laptops, which a test and a benchmark share. One joins in the office, one at home. */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { RoamingNet } from "./roaming-net.ts";
import { stateLines } from "./run-plan.ts";
import { verify } from "./verify.ts";
import type { ProxyKind, Website, World } from "./world.ts";
import { places, serverAndLaptops, withOffice } from "./worlds.ts";

export type OfficeSetup = Website & {
  readonly proxy: ProxyKind;
  readonly role: "forwarded" | "tunnelled";
};

const commuter = 2;

/** Without a peer port, TCP works only on the server's LAN, so the commuter lives there. */
export function officeWorld({ proxy, role, ...website }: OfficeSetup): World {
  const home = website.hasPeerPort ? "home" : "flat";
  return withOffice(serverAndLaptops(role, "office", home), proxy, website);
}

/**
 * Returns the milliseconds until traffic, paths and status were right after each event, and throws
 * if they are not. With `idleMs`, the proxy's connection must outlast that pause and the reload.
 */
export async function runOfficeDay(
  net: RoamingNet,
  { timeoutMs, idleMs }: { readonly timeoutMs: number; readonly idleMs?: number },
): Promise<Record<string, number>> {
  const { web, world } = net;
  assert(web !== undefined);
  const times: Record<string, number> = {};
  const check = async (event: string): Promise<void> => {
    const { failures, settledMs } = await verify(net, timeoutMs);
    times[event] = Math.round(settledMs);
    if (failures.length === 0) return;
    const state = await stateLines(net);
    throw new Error([`after ${event}:`, ...failures, ...state, `logs: ${net.dir}`].join("\n"));
  };

  await net.start();
  await check("joining");
  const before = await web.proxiedConnections(world);
  if (idleMs !== undefined) {
    await delay(idleMs);
    await check("idling");
  }
  if (world.website?.server === "nginx") {
    await web.reloadNginx();
    await check("the reload");
  }
  if (idleMs !== undefined) {
    const hasLasted = (await web.proxiedConnections(world)).some((now) =>
      before.some((then) => then.source === now.source && then.bytesReceived < now.bytesReceived),
    );
    assert(hasLasted, `the proxy's connection did not last; logs: ${net.dir}`);
  }
  await web.restart(world);
  await check("killing the proxies");
  await net.take({ kind: "move", member: commuter, place: places.office });
  await check("going to the office");
  await net.take({ kind: "move", member: commuter, place: world.members[commuter]!.home.place });
  await check("coming home");
  return times;
}
