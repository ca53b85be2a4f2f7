/** Chooses the proxy for a web address, from `network.proxy` or the variables that curl reads. */
import { BlockList, isIP } from "node:net";
import { unescape } from "node:querystring";
import { CoterieError } from "../../../core/errors.ts";

export type Endpoint = { readonly host: string; readonly port: number };

export type ProxyServer = Endpoint & {
  readonly scheme: string;
  readonly user: string;
  readonly password: string;
  /** The URL without credentials. */
  readonly name: string;
};

type Variables = Readonly<Record<string, string | undefined>>;

/** SOCKS5 gives the length of a name or password in one byte. */
export const socksFieldBytesMax = 255;

/** Credentials end at the last `@`, since people often leave a password unescaped. */
const proxyParts = /^\s*(?:(\w+):\/\/)?(?:([^:]*)(?::(.*))?@)?([^@]*)$/s;

/** Parses `[SCHEME://][USER:PASSWORD@]HOST[:PORT]`. Throws `BAD_CONFIG` without quoting it. */
export function parseProxy(text: string, source = "the proxy"): ProxyServer {
  const [, given = "http", ...parts] = proxyParts.exec(text) ?? [];
  const [user = "", password = "", place] = parts.map((part) => part && unescape(part));
  const scheme = given.toLowerCase();
  const url = URL.parse(`${scheme}://${place}`);
  const fits = [user, password].every((field) => Buffer.byteLength(field) <= socksFieldBytesMax);
  const isUsable = /^https?$/.test(scheme) || (/^socks(5h?)?$/.test(scheme) && fits);
  if (!isUsable || !url?.hostname || url.port === "0" || url.pathname.length > 1) {
    throw new CoterieError("BAD_CONFIG", `${source} is not a valid HTTP or SOCKS5 proxy URL`, {
      hint: "write http://[USER:PASSWORD@]HOST:PORT, or the same with https:// or socks5://",
    });
  }
  const { host, port } = endpointOf(url);
  return { scheme, host, port, user, password, name: `${scheme}://${url.hostname}:${port}` };
}

/** Replaces the password in a proxy's URL, even an invalid one. */
export function hidePassword(text: string): string {
  const [, scheme, user, password, place] = proxyParts.exec(text) ?? [];
  if (password === undefined) return text;
  return `${scheme === undefined ? "" : `${scheme}://`}${user}:***@${place}`;
}

/** Returns undefined for a direct dial. Only `auto` reads variables. Throws like `parseProxy`. */
export function proxyFor(url: URL, setting: string, env: Variables): ProxyServer | undefined {
  if (setting === "none") return undefined;
  if (setting !== "auto") return parseProxy(setting, "network.proxy");
  const target = endpointOf(url);
  const exceptions = (env["no_proxy"] || env["NO_PROXY"] || "").toLowerCase().split(/[\s,;]+/);
  if (exceptions.some((entry) => covers(entry, target))) return undefined;
  const variable = [...(url.protocol === "ws:" ? ["http_proxy"] : []), "https_proxy", "all_proxy"]
    .flatMap((name) => [name, name.toUpperCase()])
    .find((name) => env[name]?.trim());
  if (variable === undefined) return undefined;
  const proxy = parseProxy(env[variable] ?? "", variable);
  return isLocal(target) && !isLocal(proxy) ? undefined : proxy;
}

/** Returns the host without brackets, and the port even if it is the scheme's default. */
export function endpointOf({ protocol, hostname, port }: URL): Endpoint {
  const webPort = protocol === "wss:" || protocol === "https:" ? 443 : 80;
  const defaultPort = protocol.startsWith("socks") ? 1080 : webPort;
  return { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port || defaultPort) };
}

function isLocal(endpoint: Endpoint): boolean {
  return ["localhost", "127.0.0.0/8", "::1"].some((entry) => covers(entry, endpoint));
}

/** Matches one entry of `NO_PROXY`: `*`, a domain, an IP, `10.1.*` or a subnet, with any port. */
function covers(entry: string, { host, port }: Endpoint): boolean {
  const plain = entry.replaceAll(/["']|\w+:\/\/|\/$/g, "");
  const [, place = plain, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(plain) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  if (place === "*") return true;
  if (isIP(host) === 0) {
    return `.${host.replace(/\.$/, "")}`.endsWith(`.${place.replaceAll(/^\*?\.?|\.$/g, "")}`);
  }
  if (place.endsWith(".*")) return host.startsWith(place.replace(/(\.\*)+$/, "."));
  const family = isIP(host) === 4 ? "ipv4" : "ipv6";
  const bitsMax = family === "ipv4" ? 32 : 128;
  const [ip = "", bits = bitsMax] = place.replaceAll(/[[\]]/g, "").split(/\/(?=\d+$)/);
  if (isIP(ip) !== isIP(host) || Number(bits) > bitsMax) return false;
  const subnet = new BlockList();
  subnet.addSubnet(ip, Number(bits), family);
  return subnet.check(host, family);
}
