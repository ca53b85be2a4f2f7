import { createServer, type Socket } from "node:net";
import { toCoterieError } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { BalancerPolicy } from "./balancer.ts";
import type { Connector } from "./connector.ts";
import { LocalPort } from "../../../api/local-port.ts";
import { LanPort, type LanPortDeps } from "./lan/lan-port.ts";
import { serviceLimits } from "./limits.ts";
import type { PortForward } from "./local-services.ts";
import { abortSocket, pipeTunnel } from "./pipe.ts";
import type { Selection } from "./selection.ts";

type ForwarderDeps = Pick<FeatureContext, "net"> &
  LanPortDeps & {
    readonly connector: Connector;
  };

/** Forwards the connections to one local port to the providers of a service. */
export class Forwarder {
  readonly port: LocalPort;
  readonly #deps: ForwarderDeps;
  readonly #service: Selection;
  readonly #sockets = new Set<Socket>();
  #policy: BalancerPolicy;

  constructor({ listen, policy, lan, ...service }: PortForward, deps: ForwarderDeps) {
    this.#deps = deps;
    this.#service = service;
    this.#policy = policy;
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true });
    server.maxConnections = serviceLimits.forwardConnectionsMax;
    server.on("connection", (socket) => void this.#serve(socket));
    server.on("drop", () => deps.metrics.count("services.forward_over_limit"));
    this.port = lan ? new LanPort(server, listen, lan, deps) : new LocalPort(server, listen, deps);
  }

  get lanPort(): LanPort | undefined {
    return this.port instanceof LanPort ? this.port : undefined;
  }

  get forward(): PortForward {
    const lan = this.lanPort?.lan;
    return {
      ...this.#service,
      listen: this.port.endpoint,
      policy: this.#policy,
      ...(lan && { lan }),
    };
  }

  /** Applies to new connections. */
  setPolicy(policy: BalancerPolicy): void {
    this.#policy = policy;
  }

  get openConnections(): number {
    return this.#sockets.size;
  }

  closeAllConnections(): void {
    for (const socket of this.#sockets) abortSocket(socket);
  }

  async #serve(socket: Socket): Promise<void> {
    const { clock, connector, log, metrics, net } = this.#deps;
    const closed = new AbortController();
    const abort = (): void => closed.abort();
    socket.on("error", abort);
    socket.once("close", abort);
    this.#sockets.add(socket);
    metrics.count("services.forwarded");
    try {
      if (this.lanPort && !(await this.lanPort.admits(socket))) return;
      const options = {
        policy: this.#policy,
        client: `${net.self} ${socket.remoteAddress ?? ""}`,
        early: socket,
      };
      const { lease, channel } = await connector.connect(this.#service, options, closed.signal);
      socket.off("close", abort);
      try {
        await pipeTunnel(channel, socket, { clock, traffic: { bytesIn: 0, bytesOut: 0 } });
      } finally {
        lease.end();
      }
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      metrics.count("services.forward_failed");
      const level = code === "REFUSED" ? "warn" : "debug";
      log[level]("a connection could not be forwarded", {
        service: this.#service.name,
        code,
        reason,
      });
      abortSocket(socket);
    } finally {
      this.#sockets.delete(socket);
    }
  }
}
