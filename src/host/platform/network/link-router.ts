/** The router of one link and its hardware address, which tells apart networks that use the same IP addresses. */
import { createSocket } from "node:dgram";
import { readFile } from "node:fs/promises";
import { isLinux, isWindows } from "../os.ts";
import { askSystem } from "../system-programs.ts";
import { windowsProgram } from "../windows-programs.ts";

/** An interface, and an IPv4 address of this machine on it. */
export type Link = { readonly name: string; readonly address: string };

/** The IPv4 address of the link's router, even if another link has the preferred route. Rejects if the system does not answer. */
export async function routerOf(link: Link): Promise<string | undefined> {
  if (isLinux) return linuxRouter(await readFile("/proc/net/route", "latin1"), link);
  if (!isWindows) return bsdRouter(await askSystem(["netstat", "-rn", "-f", "inet"]), link);
  return windowsRouter(await askSystem([windowsProgram("route.exe"), "print", "-4"]), link);
}

/** How often the link has gone up or down. Empty if the system does not tell. */
export function carrierChangesOf({ name }: Link): Promise<string> {
  return readFile(`/sys/class/net/${name}/carrier_changes`, "latin1").then(
    (text) => text.trim(),
    () => "",
  );
}

function rowsOf(table: string): string[][] {
  return table.split("\n").map((line) => line.trim().split(/\s+/));
}

/** Addresses are little-endian, and default routes come first. */
export function linuxRouter(table: string, { name }: Link): string | undefined {
  const hex = rowsOf(table).find(([device, , via]) => device === name && via !== "00000000")?.[2];
  return hex && Buffer.from(hex, "hex").toReversed().join(".");
}

export function bsdRouter(table: string, { name }: Link): string | undefined {
  const isRoute = ([to, via = "", ...rest]: string[]): boolean =>
    to === "default" && /^[\d.]+$/.test(via) && rest.includes(name);
  return rowsOf(table).find(isRoute)?.[1];
}

export function windowsRouter(table: string, { address }: Link): string | undefined {
  const isRoute = ([to, , via = "", from]: string[]): boolean =>
    to === "0.0.0.0" && /^[\d.]+$/.test(via) && from === address;
  return rowsOf(table).find(isRoute)?.[2];
}

/** The hardware address that the system has cached for a neighbour. */
export async function hardwareAddressOf(ip: string, link: Link): Promise<string | undefined> {
  if (isLinux) {
    const rows = rowsOf(await readFile("/proc/net/arp", "latin1"));
    // A failed entry keeps its last address, with the flags 0x0.
    return rows.find((row) => row[0] === ip && row[2] !== "0x0" && row[5] === link.name)?.[3];
  }
  const asked = isWindows
    ? askSystem([windowsProgram("arp.exe"), "-a", ip, "-N", link.address])
    : askSystem(["arp", "-n", "-i", link.name, ip]);
  return hardwareAddressIn(await asked.catch(() => "")); // it fails if there is no entry
}

/** macOS leaves out leading zeros, and Windows writes hyphens. */
export function hardwareAddressIn(text: string): string | undefined {
  const bytes = /\s((?:[\da-f]{1,2}[:-]){5}[\da-f]{1,2})\s/.exec(text)?.[1]?.split(/[:-]/);
  const address = bytes?.map((byte) => byte.padStart(2, "0")).join(":");
  return address === "00:00:00:00:00:00" ? undefined : address;
}

/** Makes the system look up a neighbour's hardware address, with an empty datagram to its discard port (RFC 863). */
export function promptLookup(ip: string, { address }: Link): void {
  const socket = createSocket("udp4").unref();
  socket.once("error", () => socket.close()); // the hardware address then stays unknown
  socket.bind(0, address, () => socket.send("", 9, ip, () => socket.close()));
}
