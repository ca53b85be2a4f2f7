/** The shares that the gateway serves, each at `LABEL.share.localhost`, which is an origin of its own. */
import { endpointText } from "../../../../api/local-port.ts";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { sha256 } from "../../../../core/identity.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { Exchange } from "../../../files/shares/http/site.ts";
import type { ShareSites } from "../../../files/shares/http/sites.ts";
import { isServiceName, type TcpEndpoint } from "../endpoint.ts";
import { serviceLimits } from "../limits.ts";
import { IdleTimer } from "../pipe.ts";
import { GatewayError } from "./rules.ts";

export const shareDomain = "share";
const policyHeader = "content-security-policy";

/** Any member may have written these pages. They get their own files and HTTPS sites, but nothing that Coterie serves on this machine. */
const pageHeaders = new Map([
  [
    policyHeader,
    "default-src 'self' 'unsafe-inline' 'unsafe-eval' data: blob: https:; form-action 'self' https:",
  ],
  ["cross-origin-resource-policy", "same-origin"],
  ["x-content-type-options", "nosniff"],
]);

/** The name itself if it is a DNS label. */
export function shareLabel(name: string): string {
  if (isServiceName(name)) return name;
  const words =
    name
      .toLowerCase()
      .slice(0, 40)
      .match(/[a-z0-9]+/g) ?? [];
  return [...words, sha256(encodeUtf8(name)).toHex().slice(0, 8)].join("-");
}

export class ServedShares {
  readonly #clock: Clock;
  readonly #sites: () => ShareSites;
  /** By label. */
  readonly #names = new Map<string, string>();

  constructor(clock: Clock, sites: () => ShareSites) {
    this.#clock = clock;
    this.#sites = sites;
  }

  get names(): string[] {
    return [...this.#names.values()];
  }

  /** Throws `CONFLICT` or `OVERLOADED`. */
  add(name: string): void {
    const known = this.#names.get(shareLabel(name));
    if (known === name) return;
    if (known !== undefined)
      throw new CoterieError(
        "CONFLICT",
        `the share ${JSON.stringify(known)} is served under the same host name`,
      );
    if (this.#names.size >= serviceLimits.servedSharesMax)
      throw new CoterieError(
        "OVERLOADED",
        `a node can serve at most ${serviceLimits.servedSharesMax} shares`,
      );
    this.#names.set(shareLabel(name), name);
  }

  /** Throws `NOT_FOUND`. */
  remove(name: string): void {
    if (!this.names.includes(name))
      throw new CoterieError("NOT_FOUND", `this node does not serve ${JSON.stringify(name)}`);
    this.#names.delete(shareLabel(name));
  }

  /**
   * Many programs cannot resolve names under `localhost`, so a share is also at `/share/LABEL/` of the gateway's own address. That is one
   * origin for all, so no script runs there. Returns undefined for other requests.
   */
  serveByPath(exchange: Exchange, { host, port }: TcpEndpoint): Promise<void> | undefined {
    const { request, response } = exchange;
    const [, label, rest = ""] = /^\/share\/([a-z0-9-]+)([/?].*)?$/s.exec(request.url ?? "") ?? [];
    // A tunnel such as `ssh -L` changes the port. Only the name matters against DNS rebinding.
    const given = request.headers.host?.toLowerCase().replace(/(:\d+)?$/, `:${port}`);
    const isGiven = (name: string): boolean => endpointText({ host: name, port }) === given;
    if (!label || ![host, "localhost", "127.0.0.1", "::1"].some(isGiven)) return undefined;
    if (!rest.startsWith("/"))
      return Promise.resolve(void response.writeHead(302, { location: `${label}/${rest}` }).end());
    request.url = rest;
    response.setHeader(policyHeader, "sandbox allow-same-origin allow-downloads");
    return this.serve(label, exchange);
  }

  /** Rejects with a `GatewayError`. */
  async serve(label: string, exchange: Exchange): Promise<void> {
    const { request, response } = exchange;
    for (const [header, value] of pageHeaders) response.appendHeader(header, value);
    const idle = new IdleTimer(this.#clock, serviceLimits.gatewayIdleMs, () => response.destroy());
    response.on("drain", () => idle.touch()).once("close", () => idle.stop());
    const name = this.#names.get(label);
    if (name === undefined)
      throw new GatewayError(
        "NOT_FOUND",
        "this node serves no such share; see: coterie share serve --help",
      );
    if (request.method !== "GET" && request.method !== "HEAD") {
      response.setHeader("allow", "GET, HEAD");
      throw new GatewayError("BAD_METHOD", "a share is read-only");
    }
    // it could answer with pages that lack those headers
    if ("service-worker" in request.headers)
      throw new GatewayError("REFUSED", "a share cannot install a service worker");
    let exists = false;
    try {
      this.#sites().find(name);
      exists = true;
      if (await this.#sites().serve(name, exchange)) return;
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (code === "BAD_REQUEST") throw new GatewayError("BAD_TARGET", message);
      // a missing block is no missing file: a mirror would delete its copy
      throw new GatewayError(
        code === "NOT_FOUND" && !exists ? "NOT_FOUND" : "UNAVAILABLE",
        message,
      );
    }
    throw new GatewayError("NOT_FOUND", "the share has no such path");
  }
}
