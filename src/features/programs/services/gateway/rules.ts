/**
 * Which requests the gateway accepts, and which headers it forwards.
 *
 * The gateway acts as this member, and any web page can make a browser on this machine send it requests. Therefore the host
 * must be a name under `localhost`, which no web server can have. Requests that may change something (methods other than GET
 * and HEAD, and WebSockets, which pages may open to any host) must come from a page of the same service. Browsers say so in
 * `Origin` and `Sec-Fetch-Site`, which pages cannot set; other programs send neither. `Origin: null` comes from sandboxed
 * frames of any site, but also from pages of the service itself with `Referrer-Policy: no-referrer`. `Sec-Fetch-Site` tells
 * them apart; without it, the request is refused.
 *
 * On a LAN, a domain that the user controls takes the place of `localhost`. Browsers send no `Sec-Fetch-Site` to it over plain HTTP, so
 * `Origin` decides alone.
 */
import { type IncomingMessage, STATUS_CODES } from "node:http";
import { escapeHtml } from "../../../../core/html.ts";
import { isServiceName } from "../endpoint.ts";
import { serviceLimits } from "../limits.ts";
import { replaceHost } from "./host-header.ts";

const safeMethods: ReadonlySet<string> = new Set(["GET", "HEAD"]);

export type RequestHead = Pick<IncomingMessage, "method" | "url" | "headers" | "rawHeaders">;

type RequestPlace = {
  readonly port: number;
  readonly isUpgrade: boolean;
  readonly domain?: string;
};

/** Returns the service, as `NAME` or `NAME@MEMBER`, and the host of an acceptable request. Throws `GatewayError`. */
export function validateRequest(
  request: RequestHead,
  { port, isUpgrade, domain = "localhost" }: RequestPlace,
): { service: string; host: string } {
  const { method = "", url = "", headers, rawHeaders } = request;
  if (rawHeaders.length / 2 >= serviceLimits.gatewayHeadersMax) {
    throw new GatewayError("TOO_MANY_HEADERS", "the request has too many headers");
  }
  const host = singleHostHeader(rawHeaders);
  const service = serviceOfHost(host, domain, port);
  if (!url.startsWith("/")) {
    throw new GatewayError("BAD_TARGET", "the target of the request must be a path");
  }
  const { origin, "sec-fetch-site": site } = headers;
  const isSafe = safeMethods.has(method) && !isUpgrade;
  if (!isSafe && isCrossOrigin(host, origin, site)) {
    throw new GatewayError("CROSS_SITE", "requests from pages of other sites are not allowed");
  }
  return { service, host };
}

function singleHostHeader(rawHeaders: readonly string[]): string {
  const hosts = rawHeaders.filter((_, index) => {
    return index % 2 === 1 && rawHeaders[index - 1]?.toLowerCase() === "host";
  });
  if (hosts.length === 1) return (hosts[0] ?? "").toLowerCase();
  throw new GatewayError("BAD_HOST", "the request must have one Host header");
}

function serviceOfHost(host: string, domain: string, port: number): string {
  const [, hostName = "", given = "80"] = /^([^:]+)(?::(\d{1,5}))?$/.exec(host) ?? [];
  const labels = hostName.endsWith(`.${domain}`) ? hostName.slice(0, -domain.length - 1) : "";
  const [, name = "", member] = /^([^.]+)(?:\.([\w.-]+))?$/.exec(labels) ?? [];
  if (isServiceName(name) && Number(given) === port)
    return member === undefined ? name : `${name}@${member}`;
  throw new GatewayError(
    "BAD_HOST",
    `the host must be the name of a service under ${domain}, such as notes.${domain}:${port}`,
  );
}

function isCrossOrigin(
  host: string,
  origin: string | undefined,
  site: string | string[] | undefined,
): boolean {
  const isFromHere = site === "same-origin" || site === "none";
  if (origin === "null") return !isFromHere;
  if (origin !== undefined && origin !== `http://${host}`) return true;
  return site !== undefined && !isFromHere;
}

const hopByHopHeaders: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "proxy-authenticate",
  "proxy-authorization",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "http2-settings",
]);
/** Some servers treat underscores as hyphens. */
const forwardingHeaders =
  /^(?:forwarded|x[-_]forwarded[-_].*|x[-_]real[-_]ip|(?:x[-_]|true[-_])?client[-_]ip)$/;
/** `Connection` may list further hop-by-hop headers, but not these, which would change the request. */
const protectedHeaders: ReadonlySet<string> = new Set([
  "host",
  "content-length",
  "cookie",
  "origin",
]);

type HeaderPairs = readonly (readonly [name: string, value: string])[];

function headerPairs(rawHeaders: readonly string[]): HeaderPairs {
  const pairs: [string, string][] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    pairs.push([rawHeaders[at]!, rawHeaders[at + 1]!]);
  }
  return pairs;
}

/**
 * Removes hop-by-hop headers (RFC 9110, section 7.6.1), which include `Transfer-Encoding`: Node frames the body anew. Order
 * and repetitions are kept.
 */
function endToEndHeaders(rawHeaders: readonly string[]): HeaderPairs {
  const pairs = headerPairs(rawHeaders);
  const named = pairs
    .filter(([name]) => name.toLowerCase() === "connection")
    .flatMap(([, value]) => value.split(",").map((one) => one.trim().toLowerCase()))
    .filter((name) => !protectedHeaders.has(name));
  const dropped = new Set([...hopByHopHeaders, ...named]);
  return pairs.filter(([name]) => !dropped.has(name.toLowerCase()));
}

export type ForwardedInfo = {
  /** Address of the local client. */
  readonly address: string;
  readonly host: string;
  /** The host that the chosen provider wants instead. */
  readonly hostHeader?: string | undefined;
};

/**
 * Headers for the provider, as a flat list of names and values. `Forwarded` (RFC 7239) and its older equivalents are replaced:
 * a client must not choose them.
 */
export function requestHeaders(
  rawHeaders: readonly string[],
  { address, host, hostHeader }: ForwardedInfo,
): string[] {
  const kept = endToEndHeaders(rawHeaders).filter(
    ([name]) => !forwardingHeaders.test(name.toLowerCase()),
  );
  const node = address.includes(":") ? `"[${address}]"` : address;
  return [
    ...kept.flatMap((header) => replaceHost(header, host, hostHeader)),
    "Forwarded",
    `for=${node};host="${host}";proto=http`,
    "X-Forwarded-For",
    address,
    "X-Forwarded-Host",
    host,
    "X-Forwarded-Proto",
    "http",
  ];
}

/** Headers for the client, as a flat list of names and values. */
export function responseHeaders(rawHeaders: readonly string[], from?: ForwardedInfo): string[] {
  return endToEndHeaders(rawHeaders).flatMap((header) =>
    replaceHost(header, from?.hostHeader, from?.host),
  );
}

/** HTTP status of each error. Codes are part of the API. */
const gatewayErrorStatuses = {
  BAD_HOST: 400,
  BAD_TARGET: 400,
  BAD_UPGRADE: 400,
  CROSS_SITE: 403,
  REFUSED: 403,
  NOT_FOUND: 404,
  BAD_METHOD: 405,
  AMBIGUOUS: 409,
  TOO_MANY_HEADERS: 431,
  NO_PROVIDER: 502,
  NOT_HTTP: 502,
  PROVIDER_FAILED: 502,
  UNAVAILABLE: 502,
  BUSY: 503,
  TIMEOUT: 504,
} as const;

type GatewayErrorCode = keyof typeof gatewayErrorStatuses;

export class GatewayError extends Error {
  override readonly name = "GatewayError";
  readonly code: GatewayErrorCode;

  constructor(code: GatewayErrorCode, message: string) {
    super(message);
    this.code = code;
  }

  get status(): number {
    return gatewayErrorStatuses[this.code];
  }
}

/** HTML for browsers, JSON for programs. */
export type ErrorPage = {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};

export function errorPage(
  { status, code, message }: GatewayError,
  accept: IncomingMessage["headers"]["accept"],
): ErrorPage {
  const isHtml = accept?.includes("text/html") === true;
  const body = isHtml
    ? htmlPage(status, code, message)
    : `${JSON.stringify({ error: { code, message } })}\n`;
  return {
    status,
    body,
    headers: {
      "content-type": isHtml ? "text/html; charset=utf-8" : "application/json; charset=utf-8",
      "content-length": String(Buffer.byteLength(body)),
      "cache-control": "no-store",
      "x-content-type-options": "nosniff",
      ...(isHtml ? { "content-security-policy": "default-src 'none'" } : {}),
    },
  };
}

function htmlPage(status: number, code: string, message: string): string {
  const title = `${status} ${STATUS_CODES[status] ?? ""}`;
  return [
    "<!doctype html>",
    `<html lang="en"><meta charset="utf-8"><title>${title}</title>`,
    `<h1>${title}</h1>`,
    `<p>${escapeHtml(message)}</p>`,
    `<p><small>Coterie gateway, ${code}</small></p></html>`,
    "",
  ].join("\n");
}
