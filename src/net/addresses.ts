/**
 * Multiaddrs as text. In this folder a *bare address* is `/ip4/<ip>/tcp/<port>` or `/ip6/<ip>/tcp/<port>`, without a peer
 * id. A *relayed address* is `/p2p/<relay>/p2p-circuit`. A *named address* is `/dns/<name>/tcp/<port>`, or has `dns4` or `dns6`; it is
 * resolved before each dial. Other addresses (port 0, unspecified hosts) are not dialled.
 *
 * A *web address* is `/dns|ip4|ip6/<host>/tcp/<port>[/tls]/ws[/http-path/<path>]`. It leads to a
 * WebSocket, often through proxies, so its host is neither resolved nor probed here.
 */
import {
  CODE_IP4,
  CODE_IP6,
  CODE_P2P,
  CODE_P2P_CIRCUIT,
  CODE_TCP,
  type Component,
  multiaddr,
  type Multiaddr,
} from "@multiformats/multiaddr";
import { CoterieError } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";

const unspecifiedIps = new Set(["0.0.0.0", "::"]);
const webPattern =
  /^\/(?:dns[46]?|ip[46])\/([\w.:-]+)\/tcp\/(\d+)(\/tls)?\/ws(?:\/http-path\/([^/]+))?(?=$|\/p2p\/\w+$)/;

/** Returns undefined for an invalid multiaddr. */
export function parseAddress(text: string): Multiaddr | undefined {
  try {
    return multiaddr(text);
  } catch {
    return undefined;
  }
}

/** Returns the bare address, or undefined if it is not plain TCP over IP. */
export function bareAddress(address: Multiaddr): string | undefined {
  const [host, transport, peer, ...rest] = address.getComponents();
  if (!isHost(host) || transport?.code !== CODE_TCP || rest.length > 0) return undefined;
  if (peer !== undefined && peer.code !== CODE_P2P) return undefined;
  const port = Number(transport.value);
  if (port === 0 || unspecifiedIps.has(host.value)) return undefined;
  return addressAt(host.value, port);
}

/** Returns the relay of a relayed address, with or without a peer id at its end. */
export function relayIn(address: Multiaddr): PeerId | undefined {
  const [relay, circuit, peer, ...rest] = address.getComponents();
  if (relay?.code !== CODE_P2P || circuit?.code !== CODE_P2P_CIRCUIT) return undefined;
  const endsWithPeer = peer === undefined || peer.code === CODE_P2P;
  return endsWithPeer && rest.length === 0 ? relay.value : undefined;
}

/** Returns the named address, or undefined if it is none. */
export function namedAddress(address: Multiaddr | string): string | undefined {
  return /^\/dns[46]?\/[^/]+\/tcp\/[1-9]\d*(?=$|\/p2p\/\w+$)/.exec(address.toString())?.[0];
}

export function isNamed(address: Multiaddr | string): boolean {
  return namedAddress(address) !== undefined;
}

/** Returns the web address without a peer id, or undefined if it is none. */
export function webAddress(address: Multiaddr | string): string | undefined {
  return webPattern.exec(address.toString())?.[0];
}

export function isWeb(address: Multiaddr | string): boolean {
  return webAddress(address) !== undefined;
}

/** Returns the `ws:` or `wss:` URL of a web address. Throws `BAD_REQUEST` for any other. */
export function webUrl(address: string): URL {
  const [, host = "", port, tls, path = ""] = webPattern.exec(address) ?? [];
  const origin = `${tls ? "wss" : "ws"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
  try {
    return new URL(`${origin}/${decodeURIComponent(path)}`);
  } catch (error) {
    throw new CoterieError("BAD_REQUEST", `not a valid web address: ${address}`, { cause: error });
  }
}

/** Returns the bare, named or web address in its canonical spelling, or undefined if it is none. */
export function directAddress(text: string): string | undefined {
  const address = parseAddress(text);
  return address && (bareAddress(address) ?? namedAddress(address) ?? webAddress(address));
}

/** True for the remote address of a connection that the public DHT has brokered. It cannot be dialled. */
export function isUdp(address: Multiaddr): boolean {
  return /^\/ip4\/[^/]+\/udp\//.test(address.toString());
}

export function relayedAddress(relay: PeerId): string {
  return `/p2p/${relay}/p2p-circuit`;
}

/** True for a relayed address, false for a bare one. */
export function isRelayed(address: string): boolean {
  return address.startsWith("/p2p/");
}

/** Returns the relay of a relayed address, and undefined for any other. */
export function relayOf(address: string): PeerId | undefined {
  return isRelayed(address) ? address.split("/")[2] : undefined;
}

/** Returns the bare or relayed address, or undefined if it is neither. */
export function dialableAddress(address: Multiaddr): string | undefined {
  const relay = relayIn(address);
  return relay === undefined ? bareAddress(address) : relayedAddress(relay);
}

/** The peer id at the end of an address. */
export function peerOf(address: Multiaddr): string | undefined {
  return address.getComponents().findLast(({ code }) => code === CODE_P2P)?.value;
}

function isHost(component: Component | undefined): component is Component & { value: string } {
  const isIp = component?.code === CODE_IP4 || component?.code === CODE_IP6;
  return isIp && component.value !== undefined;
}

export function addressAt(ip: string, port: number): string {
  return `/${ip.includes(":") ? "ip6" : "ip4"}/${ip}/tcp/${port}`;
}

/** The peer id at the end of an address. */
export function peerIn(address: Multiaddr): PeerId | undefined {
  return address.getComponents().findLast((component) => component.code === CODE_P2P)?.value;
}

/** Takes a bare address. */
export function ipOf(address: string): string {
  return address.split("/")[2] ?? "";
}

/** Takes a bare address. */
export function portOf(address: string): number {
  return Number(address.split("/")[4]);
}

/** Returns an IPv4 address as it is, and the /64 network of an IPv6 address, since one host can use all addresses in it. */
export function hostOf(ip: string): string {
  if (!ip.includes(":")) return ip;
  const [start = [], end = []] = ip.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = Array<string>(Math.max(0, 8 - start.length - end.length)).fill("0");
  const groups = [...start, ...zeros, ...end].slice(0, 4);
  return `${groups.map((group) => Number.parseInt(group, 16).toString(16)).join(":")}::/64`;
}

/** The host whose limits a connection counts against: the relay, if it is relayed. */
export function hostOfConnection({ remoteAddr }: { readonly remoteAddr: Multiaddr }): string {
  if (isUdp(remoteAddr)) return ipOf(remoteAddr.toString());
  return (
    relayIn(remoteAddr) ?? hostOf(ipOf(bareAddress(remoteAddr) ?? webAddress(remoteAddr) ?? ""))
  );
}

export function isUnspecified(ip: string): boolean {
  return unspecifiedIps.has(ip);
}

/** True for a link-local IPv6 address, which a socket can only use together with an interface. */
export function needsZone(ip: string): boolean {
  return ip.startsWith("fe80:");
}

export function isLoopback(ip: string): boolean {
  return ip.startsWith("127.") || ip === "::1";
}

/** Returns the IPs of listen addresses, including `0.0.0.0` and `::`. */
export function listenIps(listen: readonly string[]): string[] {
  const ips = listen.flatMap((text) => {
    const host = parseAddress(text)?.getComponents()[0];
    return isHost(host) ? [host.value] : [];
  });
  return [...new Set(ips)];
}

/** Returns an IP at which this machine reaches its own listener on `ip`. */
export function reachableIp(ip: string): string {
  if (!unspecifiedIps.has(ip)) return ip;
  return ip.includes(":") ? "::1" : "127.0.0.1";
}
