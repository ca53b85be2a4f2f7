/** Errors that name the failing step of a dial. Of a server's text they quote only a host name. */
import type { IncomingMessage } from "node:http";
import { CoterieError } from "../../core/errors.ts";

export const hints = {
  proxy: "check network.proxy, or HTTPS_PROXY in the daemon's environment",
  password: "set network.proxy to a URL with USER:PASSWORD@; NTLM and Kerberos are not supported",
  forbidden: "ask the proxy's administrator to allow this host; many proxies allow only port 443",
  server: "check the address, and that the server is running",
  direct: "check the address and the server; if this network requires a proxy, set network.proxy",
  dns: "check the name, and this machine's DNS servers",
  certificate:
    "check the server's certificate, and sign in to any captive portal; to trust a private CA, add it to the system or to NODE_EXTRA_CA_CERTS and run in that shell: coterie restart",
  portal: "sign in to this network in a browser, or check the path in the server's reverse proxy",
  upgrade:
    "check that the reverse proxy passes WebSocket upgrades on this path to network.websocket",
  inspectedUpgrade:
    "a proxy that inspects TLS may drop WebSocket upgrades: ask its administrator to allow them; otherwise check the server's reverse proxy",
  otherServer: "check that the reverse proxy passes this path to that member's network.websocket",
  upstream: "check that the daemon behind the reverse proxy is listening on network.websocket",
} as const;

const meanings: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection closed",
  EHOSTUNREACH: "no route",
  ENETUNREACH: "no route",
  ENOTFOUND: "name not found",
  EAI_AGAIN: "no answer from DNS",
  HPE_INVALID_CONSTANT: "the answer is not HTTP",
};

export function failure(message: string, hint: string): CoterieError {
  return new CoterieError("UNREACHABLE", message, { hint });
}

/** Prefers the code to the message, which may quote a certificate. */
export function reasonOf(error: unknown): string {
  const { name, code, message } = error as NodeJS.ErrnoException;
  if (name === "AbortError" || name === "TimeoutError") return "no answer";
  if (error instanceof CoterieError || code === undefined) return message;
  return meanings[code] ?? code;
}

/** Explains any answer but success. `who` is the server, or the proxy with its target. */
export function statusFailure(who: string, response: IncomingMessage, hint: string): CoterieError {
  const { statusCode: status = 0, headers } = response;
  const answered = `${who} answered HTTP ${status}`;
  if (status >= 400 && status !== 511) return failure(answered, hint);
  const host = /^https?:\/\/([\w.-]{1,100})(?:$|[/?]|:\d)/.exec(headers.location ?? "")?.[1];
  const redirect = host === undefined ? "" : ` with a redirect to ${host}`;
  return failure(`${answered}${redirect}: possibly a captive portal`, hints.portal);
}
