/** Converts other common spellings of a setting to the one that its schema expects. Anything else is left for `valueProblem`. */
import { isIP } from "node:net";
import { durationMs } from "../core/units.ts";
import { asHostPort, parseHostPort } from "./ip-endpoint.ts";
import type { ConfigKey } from "./schema.ts";
import { asWebAddress } from "./web-address.ts";

/** For these, a port alone is on loopback: opening one to other machines takes an explicit host. */
const endpointKeys = new Set(["services.gateway", "metrics.listen", "web.listen"]);
const offPattern = /^(?:off|none|no|false|direct|)$/i;

export function canonicalValue({ key, schema }: ConfigKey, value: unknown): unknown {
  if (key === "network.listen" || key === "network.announce") {
    return [value]
      .flat()
      .flatMap((each) =>
        isAddress(each) ? multiaddrsOf(String(each), key === "network.listen") : each,
      );
  }
  if (key === "network.websocket" && isAddress(value)) {
    const text = String(value).trim().toLowerCase().replace(/^ws:/, "http:");
    return offPattern.test(text) ? "off" : asHostPort(text, "127.0.0.1");
  }
  if (endpointKeys.has(key) && isAddress(value)) return asHostPort(String(value), "127.0.0.1");
  if (typeof value !== "string") return value;
  if (key === "network.proxy")
    return value
      .trim()
      .replace(offPattern, "none")
      .replace(/^auto$/i, "auto");
  if (schema.type === "array") return [value];
  return key.endsWith("Ms") && /[a-z]$/.test(value) ? (durationMs(value) ?? value) : value;
}

/** In TOML, a port without quotes is a number. */
function isAddress(value: unknown): value is string | number {
  return typeof value === "string" || typeof value === "number";
}

export function multiaddrsOf(text: string, isListener: boolean): string[] {
  const endpoint = parseHostPort(text);
  if (endpoint === undefined) return [isListener ? text : asWebAddress(text)];
  const { host, port } = endpoint;
  if (isIP(host) !== 0) return [`/ip${isIP(host)}/${host}/tcp/${port}`];
  if (isListener) return host === "" ? [`/ip4/0.0.0.0/tcp/${port}`, `/ip6/::/tcp/${port}`] : [text];
  return [host === "" ? text : `/dns/${host}/tcp/${port}`];
}
