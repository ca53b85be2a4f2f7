/**
 * Accepts tunnels from members to the services that this node exposes.
 *
 * 1. The program behind a service is contacted only after `isAllowed`.
 * 2. Access of every open tunnel is checked again when rules, members or tags change, and every `tunnelAccessCheckMs`.
 * 3. A member has at most `tunnelsPerServiceMax` tunnels to one service, so that it can reach the others too. The bulk
 *    transport limits all its tunnels.
 */
import type { Duplex } from "node:stream";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { listeningSockets } from "../../../host/platform/network/listening-sockets.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { isAllowed } from "../../../membership/access.ts";
import { keepEarlyResponse } from "./early-response.ts";
import { connectTarget, isRemote, sameTarget } from "./endpoint.ts";
import { HealthChecker } from "./health.ts";
import { serviceLimits } from "./limits.ts";
import type { ExposedService } from "./local-services.ts";
import { abortSocket, pipeTunnel, type Traffic } from "./pipe.ts";
import {
  decodeTunnelRequest,
  encodeTunnelAnswer,
  readFirstFrame,
  type Refusal,
  type TunnelChannel,
} from "./tunnel.ts";

type ProviderDeps = Pick<
  FeatureContext,
  "admission" | "clock" | "log" | "metrics" | "members" | "net"
> & {
  readonly onHealthChange: () => void;
};

export type TunnelCounts = {
  readonly open: number;
  /** Opened since the service was exposed. */
  readonly tunnels: number;
  readonly refused: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
};

type OpenTunnel = { readonly peer: PeerId; readonly abort: (reason: CoterieError) => void };

type RunningService = {
  service: ExposedService;
  health: HealthChecker;
  readonly open: Set<OpenTunnel>;
  readonly traffic: Traffic;
  tunnels: number;
  refused: number;
  /** The program did not accept the last connection. */
  isDown: boolean;
};

export class TunnelServer {
  readonly #deps: ProviderDeps;
  readonly #running = new Map<string, RunningService>();
  /** Withdrawn services whose tunnels are still open. */
  readonly #draining = new Set<RunningService>();
  #open = 0;
  #stopping = false;
  #cancelRecheck: (() => void) | undefined;

  constructor(deps: ProviderDeps) {
    this.#deps = deps;
    deps.members.onChange(() => this.#recheckAccess());
  }

  /** Exposes a service or changes its settings. A new target closes the tunnels to the old one. */
  expose(service: ExposedService): void {
    const known = this.#running.get(service.name);
    known?.health.stop();
    const health = new HealthChecker(service, this.#deps);
    if (known === undefined) {
      this.#running.set(service.name, {
        service,
        health,
        open: new Set(),
        traffic: { bytesIn: 0, bytesOut: 0 },
        tunnels: 0,
        refused: 0,
        isDown: false,
      });
      return;
    }
    const hasMoved = !sameTarget(known.service.target, service.target);
    known.service = service;
    known.health = health;
    known.isDown &&= !hasMoved;
    if (hasMoved) this.#abortAll(known, "the service has a new target");
    this.#recheckAccess();
  }

  /** Refuses new tunnels. Resolves when the open ones have ended; those that are left after `drainMs` are aborted. */
  async withdraw(name: string, drainMs: number): Promise<void> {
    const known = this.#running.get(name);
    if (known === undefined) return;
    this.#running.delete(name);
    known.health.stop();
    this.#draining.add(known);
    await this.#drain([known], drainMs);
    this.#draining.delete(known);
  }

  health(name: string): HealthChecker | undefined {
    return this.#running.get(name)?.health;
  }

  counts(name: string): TunnelCounts | undefined {
    const known = this.#running.get(name);
    if (known === undefined) return undefined;
    const { open, tunnels, refused, traffic } = known;
    return { open: open.size, tunnels, refused, ...traffic };
  }

  /** The services without a health check whose programs did not accept their last connection. */
  get down(): ExposedService[] {
    return [...this.#running.values()]
      .filter(({ isDown, service }) => isDown && service.health === undefined)
      .map(({ service }) => service);
  }

  /** What tunnels of a member to these services would be told. See `checkPrograms` for `connect`. */
  async answers(peer: PeerId, names: readonly string[], connect: boolean): Promise<string[]> {
    const refusals = names.map((name) => this.#refusalFor(this.#running.get(name), peer));
    await this.checkPrograms(
      names.filter((_, at) => refusals[at] === undefined),
      connect,
    );
    const down = new Set(this.down.map(({ name }) => name));
    return names.map((name, at) => refusals[at] ?? (down.has(name) ? "unhealthy" : "ok"));
  }

  /**
   * Updates `down`. A program notices a connection, so it gets one only if it seems to be down, or with `connect` if the system does not
   * tell.
   */
  async checkPrograms(names: readonly string[], connect = false): Promise<void> {
    const unchecked = [...new Set(names)]
      .flatMap((name) => this.#running.get(name) ?? [])
      .filter(({ service }) => service.health === undefined);
    if (unchecked.length === 0) return;
    const listens = await listeningSockets();
    const checks = unchecked.map(async (known) => {
      const { target } = known.service;
      const isListed = target.kind === "tcp" && isRemote(target) ? undefined : listens?.(target);
      // A unix socket can be listed and still deny the daemon access.
      const isDoubtful = known.isDown || connect;
      if (isListed === true && !(target.kind === "unix" && isDoubtful)) known.isDown = false;
      else if (isListed === false || isDoubtful) (await this.#connect(known))?.destroy();
    });
    await Promise.all(checks);
  }

  async #connect(known: RunningService): Promise<Duplex | undefined> {
    const { target, health } = known.service;
    const withinMs = Math.max(serviceLimits.targetConnectMs, health?.timeoutMs ?? 0);
    const socket = await connectTarget(target, this.#deps.clock, withinMs).catch(() => undefined);
    if (sameTarget(target, known.service.target)) known.isDown = socket === undefined;
    return socket;
  }

  get openTunnels(): number {
    return this.#open;
  }

  /** Aborts tunnels of members that have lost access. */
  #recheckAccess(): void {
    for (const known of [...this.#running.values(), ...this.#draining]) {
      const allowed = new Map<PeerId, boolean>();
      for (const tunnel of known.open) {
        const { peer } = tunnel;
        const isStillAllowed = allowed.getOrInsertComputed(peer, () =>
          isAllowed(known.service.allow, peer, this.#deps),
        );
        if (!isStillAllowed) this.#abort(known, tunnel, "this member no longer has access");
      }
    }
  }

  refuseTunnels(): void {
    this.#stopping = true;
  }

  /** Refuses new tunnels, and aborts those that do not end within `drainStopMs`. */
  async stop(): Promise<void> {
    this.refuseTunnels();
    for (const { health } of this.#running.values()) health.stop();
    await this.#drain([...this.#running.values(), ...this.#draining], serviceLimits.drainStopMs);
    this.#cancelRecheck?.();
  }

  /** Serves a tunnel until it ends. Never rejects. */
  async serve(channel: TunnelChannel): Promise<void> {
    const { peer } = channel;
    this.#open++;
    this.#recheckLater();
    try {
      await this.#serve(channel);
    } catch (error) {
      const reason = toCoterieError(error);
      this.#deps.metrics.count("services.tunnels_broken");
      this.#deps.log.debug("a tunnel failed", { peer, reason: reason.message });
      channel.abort(reason);
    } finally {
      this.#open--;
    }
  }

  async #serve(channel: TunnelChannel): Promise<void> {
    const { clock, metrics } = this.#deps;
    const { head, rest } = await readFirstFrame(channel, decodeTunnelRequest, {
      clock,
      withinMs: serviceLimits.tunnelHeadMs,
    });
    const known = this.#running.get(head.service);
    const refusal = this.#refusalFor(known, channel.peer);
    if (known === undefined || refusal !== undefined) {
      if (known !== undefined) known.refused++;
      return this.#refuse(rest, refusal ?? "unknown");
    }
    let socket: Duplex | undefined;
    const tunnel: OpenTunnel = {
      peer: channel.peer,
      abort: (reason) => {
        channel.abort(reason);
        if (socket !== undefined) abortSocket(socket);
      },
    };
    known.open.add(tunnel);
    try {
      const { http } = known.service;
      socket = await this.#connect(known);
      if (socket === undefined) return await this.#refuse(rest, "unhealthy");
      if (!known.open.has(tunnel)) {
        socket.destroy(); // access was revoked while it connected
        return;
      }
      known.tunnels++;
      metrics.count("services.tunnels");
      await rest.write(encodeTunnelAnswer("ok"));
      const piped = http ? keepEarlyResponse(rest, socket, clock) : rest;
      await pipeTunnel(piped, socket, { clock, traffic: known.traffic });
    } catch (error) {
      if (socket !== undefined) abortSocket(socket); // The client left before the answer.
      throw error;
    } finally {
      known.open.delete(tunnel);
    }
  }

  #refusalFor(known: RunningService | undefined, peer: PeerId): Refusal | undefined {
    if (this.#stopping) return "draining";
    if (known === undefined) return "unknown";
    // An untrusted member must not find other services by guessing their names.
    if (!isAllowed(known.service.allow, peer, this.#deps))
      return this.#deps.members.isUntrusted(peer) ? "unknown" : "forbidden";
    if (!known.health.accepts) return "unhealthy";
    const open = [...known.open].filter((tunnel) => tunnel.peer === peer).length;
    return open < serviceLimits.tunnelsPerServiceMax ? undefined : "busy";
  }

  async #refuse(channel: TunnelChannel, refusal: Refusal): Promise<void> {
    this.#deps.metrics.count(`services.refused_${refusal}`);
    await channel.write(encodeTunnelAnswer(refusal));
    await channel.end();
  }

  async #drain(services: readonly RunningService[], withinMs: number): Promise<void> {
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + withinMs;
    const isOpen = (): boolean => services.some(({ open }) => open.size > 0);
    while (isOpen() && clock.monotonicMs() < untilMs) await clock.sleep(20);
    for (const known of services) this.#abortAll(known, "the service was withdrawn");
  }

  #abortAll(known: RunningService, reason: string): void {
    for (const tunnel of known.open) this.#abort(known, tunnel, reason);
  }

  #abort(known: RunningService, tunnel: OpenTunnel, reason: string): void {
    known.open.delete(tunnel);
    this.#deps.metrics.count("services.cut");
    tunnel.abort(new CoterieError("REFUSED", reason));
  }

  /** Runs only while tunnels are open. */
  #recheckLater(): void {
    this.#cancelRecheck ??= this.#deps.clock.after(serviceLimits.tunnelAccessCheckMs, () => {
      this.#cancelRecheck = undefined;
      this.#recheckAccess();
      if (this.#open > 0) this.#recheckLater();
    });
  }
}
