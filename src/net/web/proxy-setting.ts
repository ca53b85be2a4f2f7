/** Chooses the proxy for a web address, from `network.proxy` or the variables that curl reads. */
import { BlockList, isIP } from "node:net";
import { type Endpoint, endpointOf, parseProxy, type ProxyServer } from "../../core/proxy-url.ts";

type Variables = Readonly<Record<string, string | undefined>>;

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
