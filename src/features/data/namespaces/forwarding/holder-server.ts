/** Answers the requests that other members forward, with this node's own routes. */
import type { Server } from "node:http";
import { apiLimits } from "../../../../api/limits.ts";
import { createBodyMemoryLimiter } from "../../../../api/request-body.ts";
import { handleRequest, type ServerContext } from "../../../../api/request.ts";
import type { Reply, Route } from "../../../../api/route.ts";
import { createRouter } from "../../../../api/router.ts";
import { createHttpServer } from "../../../../api/server.ts";
import { TunnelSocket } from "../../../../api/tunnel-agent.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { limits } from "../../../../core/limits.ts";
import type { BulkChannel, BulkHandler, PeerId } from "../../../../core/ports.ts";
import { type FeatureContext, routesOf } from "../../../framework/feature.ts";
import { answersHere, privateName } from "../../../framework/namespace-resolver.ts";
import { accessFor, isDataRoute } from "./protocol.ts";

export class HolderServer implements BulkHandler {
  readonly #context: FeatureContext;
  readonly #stopping = new AbortController();
  readonly #reserveBodyMemory = createBodyMemoryLimiter(limits.controlBodyBytesMax);
  readonly #sockets = new Map<unknown, { socket: TunnelSocket; shared: ServerContext }>();
  readonly #match: ServerContext["match"];
  #server: Server | undefined;
  #isDraining = false;

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#match = createRouter(routesOf(context.daemon).filter(isDataRoute));
  }

  handle(channel: BulkChannel): void {
    const socket = new TunnelSocket(channel);
    this.#sockets.set(socket, { socket, shared: this.#contextFor(channel.peer) });
    socket.once("close", () => this.#sockets.delete(socket));
    this.#server ??= createHttpServer(this.#context.metrics, (request, response) => {
      const { shared } = this.#sockets.get(request.socket) ?? {};
      if (shared !== undefined) void handleRequest(shared, request, response);
    });
    this.#server.keepAliveTimeout = 0; // the caller closes what it no longer needs
    this.#server.emit("connection", socket);
  }

  /** Sends callers to other holders, and returns how many requests are under way. */
  drain(): number {
    this.#isDraining = true;
    return this.#sockets.values().reduce((sum, { shared }) => sum + shared.working, 0);
  }

  stop(): void {
    this.#stopping.abort(new CoterieError("SHUTTING_DOWN", "the holder is stopping"));
    for (const { socket } of this.#sockets.values()) socket.destroy();
  }

  #contextFor(peer: PeerId): ServerContext {
    const { clock, log, metrics } = this.#context;
    return {
      clock,
      log,
      metrics,
      checkHeaders: () => undefined,
      match: (method, target) => {
        const found = this.#match(method, target);
        const check = (): void => this.#check(peer, found.params["ns"]!, accessFor(found.route));
        check();
        const handle: Route["handle"] = async (request) => {
          check(); // the body may have taken a while
          const params = { ...request.params, forwardedBy: peer };
          return whileAllowed(await found.route.handle({ ...request, params }), check);
        };
        return { ...found, route: { ...found.route, handle } };
      },
      reserveBodyMemory: this.#reserveBodyMemory,
      warning: () => undefined,
      stopping: this.#stopping.signal,
      isDraining: false,
      working: 0,
      streamsMax: apiLimits.streamsMax,
      streamsReserved: apiLimits.streamsReserved,
      streams: 0,
    };
  }

  /** Throws `REFUSED`, or `UNREACHABLE` if another holder should be asked. */
  #check(peer: PeerId, ns: string, needed: "read" | "write"): void {
    const { scopes } = this.#context.node;
    const { name, idStart = "" } = privateName(ns);
    const policy = scopes.policies.get(idStart);
    if (
      policy?.sharding === undefined ||
      this.#isDraining ||
      !answersHere(this.#context, policy, needed)
    ) {
      throw new CoterieError("UNREACHABLE", "it has no complete copy, or is stopping");
    }
    const access = policy.accessOf(peer);
    if (access === "write" || access === needed) return;
    throw new CoterieError("REFUSED", `this node may not ${needed} @${name}`);
  }
}

/** A stream ends with the caller's access. */
function whileAllowed(reply: Reply, check: () => void): Reply {
  if (reply.kind !== "stream") return reply;
  async function* checked(chunks: AsyncIterable<string | Uint8Array>) {
    for await (const chunk of chunks) {
      check();
      yield chunk;
    }
  }
  return { ...reply, chunks: checked(reply.chunks) };
}
