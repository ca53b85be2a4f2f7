import { CoterieError } from "./errors.ts";

export type Endpoint = { readonly host: string; readonly port: number };

export type ProxyServer = Endpoint & {
  readonly scheme: string;
  readonly user: string;
  readonly password: string;
  /** The URL without credentials. */
  readonly name: string;
};

/** SOCKS5 gives the length of a name or password in one byte. */
export const socksFieldBytesMax = 255;

/** Credentials end at the last `@`, since people often leave a password unescaped. */
const proxyParts = /^\s*(?:(\w+):\/\/)?(?:([^:]*)(?::(.*))?@)?([^@]*)$/s;

/** Parses `[SCHEME://][USER:PASSWORD@]HOST[:PORT]`. Throws `BAD_CONFIG` without quoting it. */
export function parseProxy(text: string, source = "the proxy"): ProxyServer {
  const [, given = "http", ...parts] = proxyParts.exec(text) ?? [];
  const [user = "", password = ""] = parts.map((part) => part && percentDecode(part));
  const scheme = given.toLowerCase();
  const url = URL.parse(`${scheme}://${parts.at(-1)}`);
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
  // Without an `@`, whatever stands in place of the port may be a password.
  if (password === undefined) return text.replace(/(:\/\/[^:[]*):(?!\d*\/?\s*$).*/s, "$1:***");
  return `${scheme === undefined ? "" : `${scheme}://`}${user}:***@${place}`;
}

/** Returns the host without brackets, and the port even if it is the scheme's default. */
export function endpointOf({ protocol, hostname, port }: URL): Endpoint {
  const webPort = protocol === "wss:" || protocol === "https:" ? 443 : 80;
  const defaultPort = protocol.startsWith("socks") ? 1080 : webPort;
  return { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port || defaultPort) };
}

/** Decodes `%40` and the like, and keeps a `%` that begins no escape. */
function percentDecode(text: string): string {
  return text.replaceAll(/(?:%[\da-f]{2})+/gi, (run) =>
    Buffer.from(run.replaceAll("%", ""), "hex").toString(),
  );
}
