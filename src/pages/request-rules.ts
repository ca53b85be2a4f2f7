/**
 * Which requests the page's server accepts. Any web page can make a browser on this machine send requests to a loopback port, and
 * any program of this machine can connect to it.
 *
 * - `Host` must be the address itself. A foreign name that resolves to 127.0.0.1 (DNS rebinding) is refused.
 * - Data needs a session in `Authorization`, and must not be requested by a page of another origin. A cookie would not do: browsers
 *   send those of 127.0.0.1 to all its ports, and so to other users' servers.
 * - Requests that change something must also name this origin in `Origin`, which pages cannot set.
 */
import type { IncomingHttpHeaders } from "node:http";
import { CoterieError } from "../core/errors.ts";

/** Throws `REFUSED` unless the request was sent to this address. */
export function checkHost({ host }: IncomingHttpHeaders, address: string): void {
  if (host === address) return;
  throw new CoterieError("REFUSED", `the Host header must be ${address}`);
}

/** Throws `REFUSED` for requests by pages of other origins. Programs other than browsers send neither header. */
export function checkSameOrigin(headers: IncomingHttpHeaders, address: string): void {
  const { origin, "sec-fetch-site": site } = headers;
  const isForeign =
    (origin !== undefined && origin !== `http://${address}`) ||
    (site !== undefined && site !== "same-origin" && site !== "none");
  if (isForeign) throw new CoterieError("REFUSED", "requests by other pages are not accepted");
}

/** Throws `REFUSED` unless a page of this address sent the request. */
export function checkOwnPage(headers: IncomingHttpHeaders, address: string): void {
  checkSameOrigin(headers, address);
  if (headers.origin === undefined) {
    throw new CoterieError("REFUSED", "the request must have an Origin header");
  }
}

/** The secret in the `Authorization` header; empty without one. */
export function bearerOf({ authorization = "" }: IncomingHttpHeaders): string {
  return authorization.replace(/^Bearer /, "");
}

/** Makes the browser save a response under this name (RFC 8187), and never show or run it. */
export function attachmentHeaders(name: string): Readonly<Record<string, string>> {
  const escaped = Buffer.from(name).toString("hex").replaceAll(/../g, "%$&");
  return {
    "content-disposition": `attachment; filename*=UTF-8''${escaped}`,
    "content-security-policy": "default-src 'none'; frame-ancestors 'none'; sandbox",
  };
}

/** Sent with every response. The page may load nothing from elsewhere, and no other page may frame it. */
export const securityHeaders = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
} as const;
