/** WebSocket addresses as users write them. `net/addresses.ts` defines their multiaddrs. */
import { isIP } from "node:net";
import { limits } from "../core/limits.ts";

/**
 * Converts a URL such as `wss://home.example.org/coterie` to a multiaddr, and returns other text
 * as it is. A trailing slash stays, since reverse proxies tell `/coterie/` from `/coterie`.
 */
export function asWebAddress(text: string): string {
  const url = /^\s*(?:ws|http)s?:\/\/[^@?#]+$/i.test(text) ? URL.parse(text) : null;
  if (url === null) return text.replace(/(\/tcp\/\d+)\/wss(?=\/|$)/, "$1/tls/ws");
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const family = isIP(host) === 0 ? "dns" : `ip${isIP(host)}`;
  const isTls = url.protocol === "wss:" || url.protocol === "https:";
  const port = url.port || (isTls ? "443" : "80");
  const [, path = "", peer = ""] = /^(?:\/(.*?))??(\/p2p\/\w{52})?$/.exec(url.pathname) ?? [];
  const httpPath = path === "" ? "" : `/http-path/${encodeURIComponent(path)}`;
  return `/${family}/${host}/tcp/${port}${isTls ? "/tls" : ""}/ws${httpPath}${peer}`;
}

/** Takes a result of `asWebAddress`. The message omits the URL, which may contain a secret. */
export function webAddressProblem(address: string): string | undefined {
  if (address.includes("://"))
    return "expected a URL such as wss://home.example.org/coterie, without a user, password, query or fragment";
  const isTooLong = address.replace(/\/p2p\/\w+$/, "").length > limits.ticketAddressBytesMax;
  return isTooLong ? "the address is too long for a ticket; shorten its host or path" : undefined;
}

/** Returns the host and port of a web address as a multiaddr, and any other address as it is. */
export function withoutWebSocket(address: string): string {
  const suffix = /(?:\/tls)?\/ws(?:\/http-path\/(?:[\w.!~*'()-]|%[2-7][\dA-F])+)?$/;
  return address.replace(suffix, "");
}
