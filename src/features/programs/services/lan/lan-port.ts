/**
 * A port that lets one LAN in.
 *
 * 1. It listens only while this machine is on that LAN. When the machine leaves, open connections are reset.
 * 2. The machine may have moved since the last check, as in its sleep, so the server asks `admits` before it serves a client.
 * 3. Clients outside the subnet are refused: they may come through another interface, or a port that the router forwards.
 * 4. Consent to a LAN that cannot be recognized lasts only while every check finds the machine there. It ends with a sleep or a restart.
 */
import type { Server, Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { endpointText, LocalPort } from "../../../../api/local-port.ts";
import { BackgroundTask } from "../../../../core/background-task.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { TcpEndpoint } from "../endpoint.ts";
import { serviceLimits } from "../limits.ts";
import { abortSocket } from "../pipe.ts";
import { isInSubnet, isRecognizable, type Lan, type Lans } from "./lans.ts";

export type LanPortDeps = Pick<FeatureContext, "clock" | "log" | "metrics"> & {
  readonly lans: Lans;
};

/** `isAway` marks what is normal for a laptop, and needs no action. */
type Closure = { readonly reason: string; readonly isAway?: boolean };

const renewal = "to let this network in, repeat the command with --allow-lan";

export class LanPort extends LocalPort {
  readonly #server: Server;
  readonly #deps: LanPortDeps;
  readonly #sockets = new Set<Socket>();
  readonly #watch: BackgroundTask;
  #lan: Lan;
  /** The last time at which the machine was on the LAN, in Unix ms. Undefined unless it has stayed there since the user's consent. */
  #stayedUntilMs: number | undefined;
  #closure: Closure | undefined = { reason: "the network has not been checked yet", isAway: true };

  constructor(server: Server, endpoint: TcpEndpoint, lan: Lan, deps: LanPortDeps) {
    super(server, endpoint, deps);
    this.#server = server;
    this.#deps = deps;
    this.#lan = lan;
    this.#watch = new BackgroundTask(deps, {
      failure: "could not check the LAN",
      repeatMs: serviceLimits.lanCheckMs,
      work: (signal) => this.#follow(signal),
    });
    server.on("connection", (socket) => {
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
  }

  get lan(): Lan {
    return this.#lan;
  }

  /** Why it does not listen now. */
  get whyClosed(): string | undefined {
    return this.#closure?.reason;
  }

  override get problem(): string | undefined {
    if (this.#closure === undefined || this.#closure.isAway) return undefined;
    return `${endpointText(this.endpoint)} is closed: ${this.#closure.reason}`;
  }

  /** For a LAN that has just been let in. */
  override async listen(): Promise<void> {
    await super.listen();
    this.#closure = undefined;
    this.#stayedUntilMs = this.#deps.clock.wallMs();
    this.#watch.within(serviceLimits.lanCheckMs);
  }

  override listenWhenFree(): Promise<void> {
    return this.#watch.run();
  }

  override close(): Promise<void> {
    void this.#watch.stop();
    return super.close();
  }

  /** Lets this LAN in, in place of the earlier one. */
  allow(lan: Lan): Promise<void> {
    this.#lan = lan;
    this.#stayedUntilMs = this.#deps.clock.wallMs();
    return this.#watch.run();
  }

  /** Resets the connection unless it resolves with true. */
  async admits(socket: Socket): Promise<boolean> {
    if (isInSubnet(socket.remoteAddress ?? "", this.#lan.subnet)) {
      await this.#watch.run();
      if (this.#server.listening) return true;
    }
    this.#deps.metrics.count("services.lan_refused");
    abortSocket(socket);
    return false;
  }

  async #follow(stopped: AbortSignal): Promise<void> {
    let closure = await this.#check();
    if (stopped.aborted) return;
    this.#stayedUntilMs = closure === undefined ? this.#deps.clock.wallMs() : undefined;
    if (closure !== undefined) {
      if (this.#server.listening) void super.close();
      for (const socket of this.#sockets) abortSocket(socket);
    } else if (!this.#server.listening) {
      await super.listen().catch((error: unknown) => {
        closure = { reason: toCoterieError(error).message };
      });
      if (stopped.aborted) return void super.close();
    }
    if (closure?.reason !== this.whyClosed) {
      const fields = { listen: endpointText(this.endpoint), reason: closure?.reason };
      this.#deps.log.info(
        closure ? "closed a port to the LAN" : "opened a port to the LAN",
        fields,
      );
    }
    this.#closure = closure;
  }

  /** Whatever cannot be checked keeps the port closed. */
  async #check(): Promise<Closure | undefined> {
    const { clock, lans } = this.#deps;
    try {
      if (lans.machine !== this.#lan.machine)
        return { reason: `it was opened on another machine; ${renewal}` };
      const lan = await lans.recentlyAt(this.endpoint.host);
      const unseenMs = Math.abs(clock.wallMs() - (this.#stayedUntilMs ?? -Infinity));
      if (!isRecognizable(lan) && unseenMs > serviceLimits.lanUnseenMsMax)
        return { reason: `this network has no router by which to recognize it; ${renewal}` };
      if (isDeepStrictEqual(lan, this.#lan)) return undefined;
      return { reason: `it was opened for another network or router; ${renewal}` };
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      if (code !== "NO_ADDRESS") return { reason };
      return (await this.#newAddress()) ?? { reason, isAway: true };
    }
  }

  /** A machine that is on the same LAN under another address, as after a new DHCP lease, is not away, and waiting will not help. */
  async #newAddress(): Promise<Closure | undefined> {
    for (const address of this.#deps.lans.addressesIn(this.#lan)) {
      if (address === this.endpoint.host) continue;
      const lan = await this.#deps.lans.recentlyAt(address).catch(() => undefined);
      if (!isDeepStrictEqual(lan, this.#lan)) continue;
      const fix = "open the port for that address, or reserve the old one in the router";
      return { reason: `this machine's address on that LAN is now ${address}; ${fix}` };
    }
    return undefined;
  }
}
