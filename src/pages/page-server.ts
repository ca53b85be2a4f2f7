/**
 * The HTTP server of a page for the browser of this machine's user, on a port of 127.0.0.1.
 *
 * All paths begin with a random id. The address holds a one-time token in its fragment, which browsers do not send. The page
 * exchanges it for a session (sessions.ts), with which it can call the routes that it was given, and no others. A link cannot carry
 * the session, so the page asks for a one-time address for each download.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { jsonReply, sendError, sendReply } from "../api/reply.ts";
import { createBodyMemoryLimiter, readBody } from "../api/request-body.ts";
import type { Route } from "../api/route.ts";
import { createRouter, isStreamRoute, type RouteMatch } from "../api/router.ts";
import { parseQuery } from "../api/validate.ts";
import { closeAfterBrowser } from "../api/server.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log, Metrics, Random } from "../core/ports.ts";
import { isOwnConnection } from "../host/platform/network/connection-owner.ts";
import { type PageFile, readPageFiles } from "./page-files.ts";
import {
  attachmentHeaders,
  bearerOf,
  checkHost,
  checkOwnPage,
  checkSameOrigin,
  securityHeaders,
} from "./request-rules.ts";
import { Sessions } from "./sessions.ts";
import { Tokens } from "./tokens.ts";

const connectionsMax = 64;
/** A page has one, and another for each download and for a document that is edited there. */
const streamsMax = 16;
const requestMs = 10_000;
/** Below the ports of outgoing connections on all systems, so that none of those has the port after a restart. */
const ports = { first: 20_000, count: 10_000, tries: 8 };

type Download = { readonly match: RouteMatch; readonly name: string };

/** What it takes to serve the same address and browsers after a restart. */
export type SavedPage = {
  readonly port: number;
  readonly root: string;
  readonly sessions: readonly string[];
};

export type PageServerDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Pick<Log, "info" | "debug">;
  readonly metrics: Pick<Metrics, "count">;
  /** Folder of the page's files in `dist`. */
  readonly folder: string;
  /** Everything that the page may call. */
  readonly routes: () => readonly Route[];
  /** Called when the sessions change. */
  readonly save?: (page: SavedPage) => Promise<void>;
};

export class PageServer {
  readonly #deps: PageServerDeps;
  readonly #sessions: Sessions;
  readonly #downloads: Tokens<Download>;
  readonly #reserveBodyMemory = createBodyMemoryLimiter(limits.controlBodyBytesMax);
  /** Whether connections belong to the user of this process. */
  readonly #owned = new WeakMap<Socket, Promise<boolean>>();
  #root: string;
  #files: ReadonlyMap<string, PageFile> = new Map();
  #starting: Promise<Server> | undefined;
  #port = 0;
  #streams = 0;

  constructor(deps: PageServerDeps) {
    this.#deps = deps;
    this.#sessions = new Sessions(deps.clock, deps.random);
    this.#downloads = new Tokens(deps.clock, deps.random);
    this.#root = `/${deps.random.bytes(8).toHex()}/`;
  }

  /** Returns an address with a new token. Starts the server if it does not run. */
  async createAddress(): Promise<string> {
    const { random } = this.#deps;
    const others = Array.from({ length: ports.tries }, () => {
      return ports.first + Math.floor(random.float() * ports.count);
    });
    await this.#starting?.catch(() => undefined); // An attempt of `resume` has only one port.
    await this.#startOnce(this.#port === 0 ? others : [this.#port, ...others]);
    return `http://${this.#address}${this.#root}#${this.#sessions.createToken()}`;
  }

  /**
   * Serves the address from before a restart. If its port is in use, it throws and ends the sessions, since the process on that port could
   * get them from a browser. `createAddress` tries that port again, and so may another call.
   */
  async resume({ port, root, sessions }: SavedPage): Promise<void> {
    if (this.#starting !== undefined) return;
    const isFirst = this.#port === 0;
    if (isFirst) [this.#port, this.#root] = [port, root];
    try {
      await this.#startOnce([this.#port]);
    } catch (error) {
      if (isFirst) await this.#save();
      throw error;
    }
    if (isFirst) this.#sessions.restore(sessions);
  }

  async stop(): Promise<void> {
    const server = await this.#starting?.catch(() => undefined); // one that failed to start is not open
    if (server === undefined) return;
    const closed = once(server, "close");
    server.close();
    server.closeAllConnections();
    await closed;
  }

  get #address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  async #startOnce(candidates: readonly number[]): Promise<void> {
    this.#starting ??= this.#start(candidates);
    try {
      await this.#starting;
    } catch (error) {
      this.#starting = undefined;
      throw error;
    }
  }

  async #start(candidates: readonly number[]): Promise<Server> {
    if (this.#files.size === 0) this.#files = await readPageFiles(this.#deps.folder);
    const server = createServer({ headersTimeout: requestMs, requestTimeout: requestMs });
    server.maxConnections = connectionsMax;
    server.on("request", closeAfterBrowser);
    server.on("request", (request, response) => void this.#handle(request, response));
    await listenOnFirstFree(server, candidates);
    this.#port = (server.address() as AddressInfo).port;
    this.#deps.log.info("serving the web page", { address: this.#address });
    return server;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const closed = new AbortController();
    response.on("error", () => closed.abort());
    response.once("close", () => closed.abort());
    for (const [name, value] of Object.entries(securityHeaders)) response.setHeader(name, value);
    this.#deps.metrics.count("ui.requests");
    try {
      await this.#respond(request, response, closed.signal);
    } catch (thrown) {
      if (closed.signal.aborted) return;
      const error = toCoterieError(thrown);
      this.#deps.metrics.count(`ui.refused.${error.code}`);
      this.#deps.log.debug("request refused", { path: request.url, reason: error.message });
      if (response.headersSent) response.destroy();
      else sendError(response, error);
    }
  }

  async #respond(
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const { method = "", url = "", headers } = request;
    checkHost(headers, this.#address);
    if (!url.startsWith(this.#root)) throw new CoterieError("NOT_FOUND", "there is no such page");
    const path = url.slice(this.#root.length);
    const file = this.#files.get(path === "" ? "index.html" : path);
    if (method === "GET" && file !== undefined) return sendFile(response, file);
    await this.#checkOwner(request.socket);
    if (method === "GET") checkSameOrigin(headers, this.#address);
    else checkOwnPage(headers, this.#address);
    const reply = (value: unknown) =>
      sendReply(response, jsonReply(value), this.#deps.clock, signal);
    const [name, secret] = [`${method} ${path}`, bearerOf(headers)];
    if (name === "POST session") return reply({ session: await this.#openSession(secret) });
    const [, token] = /^GET downloads\/(.*)/.exec(name) ?? [];
    if (token !== undefined) return this.#sendDownload(token, request, response, signal);
    if (!this.#sessions.isOpen(secret)) {
      throw new CoterieError("REFUSED", "there is no session", { hint: "run: coterie ui" });
    }
    if (name === "DELETE session") {
      this.#sessions.close(secret);
      await this.#save();
      return reply({ ok: true });
    }
    if (name.startsWith("POST downloads?")) return reply({ url: this.#offerDownload(path) });
    const match = createRouter(this.#deps.routes())(method, `/${path}`);
    return isStreamRoute(match.route)
      ? this.#sendStream(match, request, response, signal)
      : this.#callRoute(match, request, response, signal);
  }

  /** Throws `REFUSED` for connections of other users. */
  async #checkOwner(socket: Socket): Promise<void> {
    const isOwned = this.#owned.getOrInsertComputed(socket, () => isOwnConnection(socket));
    isOwned.catch(() => this.#owned.delete(socket)); // the next request asks again
    if (await isOwned) return;
    throw new CoterieError("REFUSED", "only the user who runs coterie can open this page");
  }

  async #openSession(token: string): Promise<string> {
    const session = this.#sessions.exchange(token);
    if (session === undefined) {
      throw new CoterieError("REFUSED", "the address has been used, or has expired");
    }
    await this.#save();
    return session;
  }

  async #save(): Promise<void> {
    const page = { port: this.#port, root: this.#root, sessions: this.#sessions.list() };
    await this.#deps.save?.(page).catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      this.#deps.log.info("the page's sessions could not be saved for a restart", { reason });
    });
  }

  /** The query has the `target` of a route that replies with bytes, and the `name` of the file. */
  #offerDownload(path: string): string {
    const query = new URLSearchParams(path.slice(path.indexOf("?")));
    const match = createRouter(this.#deps.routes())("GET", query.get("target") ?? "");
    if (match.route.response.as !== "bytes") {
      throw new CoterieError("BAD_REQUEST", "only files can be downloaded");
    }
    return `downloads/${this.#downloads.create({ match, name: query.get("name") ?? "download" })}`;
  }

  #sendDownload(
    token: string,
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const download = this.#downloads.take(token);
    if (download === undefined) {
      const hint = "start the download again on the page";
      throw new CoterieError("REFUSED", "the address has been used, or has expired", { hint });
    }
    response.setHeaders(new Map(Object.entries(attachmentHeaders(download.name))));
    return this.#sendStream(download.match, request, response, signal);
  }

  async #callRoute(
    { route, params, search }: RouteMatch,
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const query = parseQuery(search, route.query);
    using memory = this.#reserveBodyMemory();
    const body = await readBody(request, route.body, memory, signal);
    const headers = { accept: request.headers.accept };
    const reply = await route.handle({ params, query, body, headers, signal });
    await sendReply(response, reply, this.#deps.clock, signal);
  }

  async #sendStream(
    match: RouteMatch,
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#streams >= streamsMax) {
      throw new CoterieError("OVERLOADED", "too many pages are open already");
    }
    this.#streams++;
    try {
      await this.#callRoute(match, request, response, signal);
    } finally {
      this.#streams--;
    }
  }
}

/** Throws the error of the last port. */
async function listenOnFirstFree(
  server: Server,
  [port, ...others]: readonly number[],
): Promise<void> {
  server.listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch (error) {
    if (others.length === 0) throw error;
    await listenOnFirstFree(server, others);
  }
}

function sendFile(response: ServerResponse, { type, bytes }: PageFile): void {
  const headers = { "content-type": type, "cache-control": "no-store" };
  response.writeHead(200, { ...headers, "content-length": bytes.length });
  response.end(bytes);
}
