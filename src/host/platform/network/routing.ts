/** The default route, and how the system names the link of an address. */
import { readFileSync } from "node:fs";
import { ifPresent } from "../../files.ts";
import { isLinux, isWindows } from "../os.ts";
import { askSystem } from "../system-programs.ts";
import { windowsProgram } from "../windows-programs.ts";

/** `name` is that of the interface. A route into a tunnel has no gateway. */
type DefaultRoute = { readonly name: string | undefined; readonly gateway: string | undefined };

/** What follows `%` in a scoped IPv6 address. */
export function zoneOf(address: { readonly name: string; readonly scopeid?: number | undefined }) {
  return isWindows ? String(address.scopeid) : address.name;
}

/** The interface of the default route. It is known only on Linux, where that takes no other process. */
export function mainInterface(): string | undefined {
  return isLinux ? linuxDefaultRoute().name : undefined;
}

/** The IPv4 address of the router; undefined if it is unknown. */
export async function defaultGateway(): Promise<string | undefined> {
  if (isLinux) return linuxDefaultRoute().gateway;
  return isWindows ? await windowsGateway() : (await bsdDefaultRoute()).gateway;
}

/** The kernel lists the route with the lowest metric first, with little-endian addresses. */
function linuxDefaultRoute(): DefaultRoute {
  const table = ifPresent(() => readFileSync("/proc/net/route", "latin1"), "");
  const [, name, hex = ""] = /^(\S+)\t0{8}\t(\w{8})(?:\t\S+){4}\t0{8}\t/m.exec(table) ?? [];
  const gateway = /^0*$/.test(hex) ? undefined : Buffer.from(hex, "hex").toReversed().join(".");
  return { name, gateway };
}

export async function bsdDefaultRoute(): Promise<DefaultRoute> {
  const text = await askSystem(["route", "-n", "get", "default"]).catch(() => ""); // there is none
  return {
    name: /interface: (\S+)$/m.exec(text)?.[1],
    gateway: /gateway: ([\d.]+)$/m.exec(text)?.[1],
  };
}

/** Headings are translated, so active routes are known by their columns: destination, mask, gateway, interface, metric. */
export async function windowsGateway(): Promise<string | undefined> {
  const asked = askSystem([windowsProgram("route.exe"), "print", "-4", "0.0.0.0"]);
  const text = await asked.catch(() => ""); // routers are also found by UPnP
  const routes = [...text.matchAll(/^ *0\.0\.0\.0 +0\.0\.0\.0 +([\d.]+) +[\d.]+ +(\d+)\s*$/gm)];
  return routes.toSorted((a, b) => Number(a[2]) - Number(b[2]))[0]?.[1];
}
