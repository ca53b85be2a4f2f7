import { isIP } from "node:net";

export type IpEndpoint = { readonly host: string; readonly port: number };

/** Parses `HOST:PORT`, with brackets around an IPv6 address. The host is empty for `:PORT` and `PORT`. */
export function parseHostPort(text: string): IpEndpoint | undefined {
  const [, inner, outer, digits] = /^(?:\[([^\]]+)\]:|([^:/[\]]*):)?(\d{1,5})$/.exec(text) ?? [];
  const [host = "", port] = [inner ?? outer, Number(digits)];
  return port <= 65_535
    ? { host: /^localhost$/i.test(host) ? "127.0.0.1" : host, port }
    : undefined;
}

/** Parses `127.0.0.1:9464`, `[::1]:9464` or `localhost:9464`. Returns undefined for anything else, other host names included. */
export function parseIpEndpoint(text: string): IpEndpoint | undefined {
  const endpoint = parseHostPort(text);
  return isIP(endpoint?.host ?? "") === 0 ? undefined : endpoint;
}

/** Converts a port alone, or a URL such as `http://localhost:3000/`, to `HOST:PORT`. Other text is returned as it is. */
export function asHostPort(text: string, defaultHost: string): string {
  const address = /^(?:http|tcp):\/\/([^/]+:\d+)\/?$/.exec(text)?.[1] ?? text;
  const endpoint = parseHostPort(address);
  return endpoint?.host === "" ? `${defaultHost}:${endpoint.port}` : address;
}

export function isLoopbackHost(host: string): boolean {
  return host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}
