import { once } from "node:events";
import type { Server } from "node:net";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { Clock, Log } from "../core/ports.ts";
import { apiLimits } from "./limits.ts";

/** `host` is an IP address. */
type Endpoint = { readonly host: string; readonly port: number };
type LocalPortDeps = { readonly clock: Clock; readonly log: Log };

/** The local port of a server. While another program uses the port, `listenWhenFree` retries. */
export class LocalPort {
  readonly #server: Server;
  readonly #context: LocalPortDeps;
  #endpoint: Endpoint;
  #problem: string | undefined;
  #cancelRetry: (() => void) | undefined;
  readonly #warn = ({ message }: Error): void => {
    this.#context.log.warn("a local port failed", { port: this.#endpoint.port, reason: message });
  };

  constructor(server: Server, endpoint: Endpoint, context: LocalPortDeps) {
    this.#server = server;
    this.#endpoint = endpoint;
    this.#context = context;
  }

  /** Once it listens, with the port that the system chose for port 0. */
  get endpoint(): Endpoint {
    return this.#endpoint;
  }

  /** Why the last attempt to listen failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Rejects `CONFLICT` when another program uses the port, `REFUSED` without permission, else `NO_ADDRESS`. */
  async listen(): Promise<void> {
    const { port, host } = this.#endpoint;
    const listening = once(this.#server, "listening"); // leaves no listener behind if it fails
    this.#server.listen(port, host);
    await listening.catch((error: Error) => {
      throw listenError(this.#endpoint, error);
    });
    this.#server.off("error", this.#warn).on("error", this.#warn);
    this.#problem = undefined;
    const address = this.#server.address();
    if (typeof address === "object" && address !== null) {
      this.#endpoint = { host, port: address.port };
    }
  }

  /** Never rejects; see `problem`. */
  async listenWhenFree(): Promise<void> {
    const { clock, log } = this.#context;
    try {
      await this.listen();
    } catch (error) {
      const { message } = toCoterieError(error);
      if (this.#problem === undefined) log.warn("cannot listen; retrying", { reason: message });
      this.#problem = message;
      this.#cancelRetry = clock.after(apiLimits.listenRetryMs, () => void this.listenWhenFree());
    }
  }

  /** Accepts no more connections. Open ones are not closed; resolves when they have ended. */
  close(): Promise<void> {
    this.#cancelRetry?.();
    return new Promise((resolve) => void this.#server.close(() => resolve()));
  }
}

export function endpointText({ host, port }: Endpoint): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function listenError(endpoint: Endpoint, error: Error): CoterieError {
  const address = endpointText(endpoint);
  const errno = "code" in error ? error.code : undefined;
  if (errno === "EADDRINUSE") {
    return new CoterieError("CONFLICT", `another program is listening on ${address}`, {
      hint: "choose another port, or stop that program",
    });
  }
  if (errno === "EACCES") {
    return new CoterieError("REFUSED", `this user may not listen on ${address}`, {
      hint: "choose a port above 1023",
    });
  }
  return new CoterieError("NO_ADDRESS", `cannot listen on ${address}: ${error.message}`);
}
