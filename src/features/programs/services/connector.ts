/**
 * Opens tunnels to the providers of a service. Until the first byte of a request is sent, the next provider is tried when one
 * does not answer. The last one may use all the time that is left, since there is nothing better to do than to wait for it.
 * Only the last one is sent bytes before it has answered, so no request can reach two providers.
 */
import type { Readable } from "node:stream";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { Balancer, type ProviderStats, type PickOptions, type RequestOutcome } from "./balancer.ts";
import type { ServiceBindings } from "./bindings.ts";
import { sendEarly } from "./early-data.ts";
import { type Finding, findingText } from "./health-finding.ts";
import { serviceLimits } from "./limits.ts";
import type { ServiceRegistry } from "./registry.ts";
import type { Provided, Selection } from "./selection.ts";
import {
  channelPair,
  decodeTunnelAnswer,
  encodeTunnelRequest,
  readFirstFrame,
  type Refusal,
  type TunnelChannel,
  tunnelPurpose,
} from "./tunnel.ts";

type ConnectorDeps = Pick<FeatureContext, "clock" | "random" | "metrics" | "net"> & {
  readonly bindings: ServiceBindings;
  readonly registry: ServiceRegistry;
  /** Serves a tunnel from this node to itself. */
  readonly serve: (channel: TunnelChannel) => void;
};

type ConnectOptions = PickOptions & {
  /** A paused client that has not been read yet, whose first bytes may precede the answer. */
  readonly early?: Readable;
};

/** One request to one provider, from its selection to its end. Each method takes effect once. */
export type ProviderAttempt = {
  readonly peer: PeerId;
  /** The answer began after `ms`. */
  answered(ms: number): void;
  failed(): void;
  end(): void;
};

const obstacles = ["forbidden", "unhealthy", "unreachable"] as const;
/** A lasting reason why a provider takes no tunnels from this node. */
export type Obstacle = (typeof obstacles)[number];

const refusalMessages: Readonly<Record<Refusal, string>> = {
  unknown: "it does not provide the service",
  forbidden: "it does not allow this member to use the service",
  busy: "it is overloaded",
  unhealthy: "the program behind the service does not answer",
  draining: "it is stopping",
};

/** The provider answered that it does not accept the tunnel. */
export class TunnelRefusedError extends CoterieError {
  readonly refusal: Refusal;

  constructor(refusal: Refusal, found?: Finding) {
    const message =
      refusal === "unhealthy" && found !== undefined
        ? `the service fails its health check: ${findingText(found)}`
        : refusalMessages[refusal];
    super(refusal === "forbidden" ? "REFUSED" : "UNREACHABLE", message);
    this.refusal = refusal;
  }
}

export class Connector {
  readonly #deps: ConnectorDeps;
  readonly #balancers = new Map<string, Balancer>();
  /** By service, from the last tunnel or inquiry. */
  readonly #obstacles = new Map<string, Map<PeerId, Obstacle>>();

  constructor(deps: ConnectorDeps) {
    this.#deps = deps;
    deps.registry.onChange((services) => this.#refresh(services));
  }

  /**
   * Calls `attempt` for one provider after the other, in the order of the policy, until it succeeds. Rejects with
   * `NOT_FOUND` when there are no providers, `CONFLICT` when the name leads to none of them, `REFUSED` when one denied access, else with the last error. The signal of
   * an attempt is also aborted when it takes too long.
   */
  async tryProviders<T>(
    service: Selection,
    options: ConnectOptions,
    attempt: (lease: ProviderAttempt, signal: AbortSignal, isLast: boolean) => Promise<T>,
    signal: AbortSignal,
  ): Promise<{ lease: ProviderAttempt; result: T }> {
    const { bindings, clock, metrics } = this.#deps;
    const balancer = this.#balancer(service.name);
    const untilMs = clock.monotonicMs() + serviceLimits.tunnelOpenMs;
    const tried = new Set<PeerId>();
    let failure: CoterieError | undefined;
    while (clock.monotonicMs() < untilMs) {
      bindings.use(service);
      const peers = bindings.providers(service).map(({ peer }) => peer);
      const untried = new Set(peers.filter((peer) => !tried.has(peer)));
      const peer =
        service.peer === undefined
          ? balancer.pick(options, { has: (each) => !untried.has(each) }, clock.monotonicMs())
          : [...untried][0];
      if (peer === undefined) break;
      tried.add(peer);
      const lease = this.#lease(balancer, peer);
      const late = new AbortController();
      const isLast = untried.size === 1;
      const withinMs = isLast ? untilMs - clock.monotonicMs() : this.#attemptMs(peer);
      const cancel = clock.after(withinMs, () => late.abort(lateError()));
      // A listener costs far less than `AbortSignal.any`.
      const follow = (): void => late.abort(signal.reason);
      signal.addEventListener("abort", follow);
      try {
        signal.throwIfAborted();
        return { lease, result: await attempt(lease, late.signal, isLast) };
      } catch (thrown) {
        const error = late.signal.aborted ? late.signal.reason : thrown;
        const isAborted = signal.aborted; // by the client, which is no failure of the provider
        if (!isAborted && !isBusy(error)) lease.failed();
        lease.end();
        if (isAborted) throw new CoterieError("ABORTED", "the client closed the connection");
        metrics.count("services.attempts_failed");
        if (failure?.code !== "REFUSED") failure = toCoterieError(error);
        // A provider that has appeared meanwhile would miss the bytes that were sent early.
        if (options.early?.readableDidRead) break;
      } finally {
        cancel();
        signal.removeEventListener("abort", follow);
      }
    }
    throw failure ?? bindings.noProvider(service);
  }

  /** Opens a tunnel for one connection. Rejects as `tryProviders`. */
  async connect(
    service: Selection,
    options: ConnectOptions,
    signal: AbortSignal,
  ): Promise<{ lease: ProviderAttempt; channel: TunnelChannel }> {
    const { clock } = this.#deps;
    const attempt = async (
      lease: ProviderAttempt,
      inTime: AbortSignal,
      isLast: boolean,
    ): Promise<TunnelChannel> => {
      const beganMs = clock.monotonicMs();
      const early = isLast ? options.early : undefined;
      const channel = await this.openTunnel(service.name, lease.peer, inTime, early);
      lease.answered(clock.monotonicMs() - beganMs);
      return channel;
    };
    const { lease, result } = await this.tryProviders(service, options, attempt, signal);
    return { lease, channel: result };
  }

  /** Opens a tunnel to one provider, which is connected to the program behind the service. */
  async openTunnel(
    service: string,
    peer: PeerId,
    signal: AbortSignal,
    early?: Readable,
  ): Promise<TunnelChannel> {
    const channel = await this.#openChannel(peer, signal).catch((error: unknown) => {
      if (!signal.aborted && toCoterieError(error).code === "UNREACHABLE")
        this.noteAnswer({ name: service, peer }, "unreachable");
      throw error;
    });
    const abort = (): void => channel.abort(toCoterieError(signal.reason));
    signal.addEventListener("abort", abort, { once: true });
    let stopSending: (() => void) | undefined;
    try {
      signal.throwIfAborted();
      await channel.write(encodeTunnelRequest(service));
      if (early !== undefined) stopSending = sendEarly(early, channel);
      const { clock, registry } = this.#deps;
      const { head, rest } = await readFirstFrame(channel, decodeTunnelAnswer, {
        clock,
        withinMs: serviceLimits.tunnelOpenMs,
      });
      this.noteAnswer({ name: service, peer }, head.answer);
      if (head.answer !== "ok")
        throw new TunnelRefusedError(head.answer, registry.provider(service, peer)?.found);
      return rest;
    } catch (error) {
      const cause = toCoterieError(error);
      channel.abort(cause);
      throw cause;
    } finally {
      stopSending?.();
      signal.removeEventListener("abort", abort);
    }
  }

  obstacle({ name, peer }: Provided): Obstacle | undefined {
    return this.#obstacles.get(name)?.get(peer);
  }

  /** An answer that names no obstacle ends the previous one. */
  noteAnswer({ name, peer }: Provided, answer: string | undefined): void {
    const obstacle = answer === "unknown" ? "unhealthy" : obstacles.find((each) => each === answer);
    const known = this.#obstacles.get(name) ?? new Map<PeerId, Obstacle>();
    if (obstacle === undefined) known.delete(peer);
    else known.set(peer, obstacle);
    if (known.size > 0) this.#obstacles.set(name, known);
    else this.#obstacles.delete(name);
  }

  /** A tunnel takes one round trip. A second one allows for a connection that has become slower, or lost a packet. */
  #attemptMs(peer: PeerId): number {
    return serviceLimits.tunnelAttemptMs + 2 * this.#deps.net.roundTripMs(peer);
  }

  stats(service: string, peer: PeerId): ProviderStats | undefined {
    return this.#balancers.get(service)?.stats(peer, this.#deps.clock.monotonicMs());
  }

  /**
   * Tunnels use streams of the libp2p connection. Most are short, and a socket of their own would cost a TLS handshake each;
   * also, Node cannot tell whether the peer of a TLS socket closed it or crashed, which a tunnel has to pass on.
   */
  #openChannel(peer: PeerId, signal: AbortSignal): Promise<TunnelChannel> {
    const { net, serve } = this.#deps;
    if (peer !== net.self) return net.bulk.open(peer, tunnelPurpose, signal, "libp2p");
    const [near, far] = channelPair(peer);
    serve(far);
    return Promise.resolve(near);
  }

  #lease(balancer: Balancer, peer: PeerId): ProviderAttempt {
    const { clock } = this.#deps;
    let [hasOutcome, hasEnded] = [false, false];
    balancer.requestStarted(peer);
    const record = (outcome: RequestOutcome): void => {
      if (!hasOutcome) balancer.recordOutcome(peer, outcome, clock.monotonicMs());
      hasOutcome = true;
    };
    return {
      peer,
      answered: (ms) => record({ kind: "ok", ms }),
      failed: () => record({ kind: "failed" }),
      end: () => {
        if (!hasEnded) balancer.requestEnded(peer);
        hasEnded = true;
      },
    };
  }

  /** Statistics of a service's providers are kept from its first use until it has no providers. */
  #balancer(service: string): Balancer {
    const known = this.#balancers.get(service);
    if (known !== undefined) return known;
    const made = new Balancer(this.#deps.random);
    this.#fill(service, made);
    if (this.#deps.registry.providers(service).length > 0) this.#balancers.set(service, made);
    return made;
  }

  #refresh(services: ReadonlySet<string>): void {
    for (const service of services) {
      for (const peer of this.#obstacles.get(service)?.keys() ?? []) {
        if (this.#deps.registry.provider(service, peer)?.status !== "alive")
          this.noteAnswer({ name: service, peer }, undefined);
      }
      const balancer = this.#balancers.get(service);
      if (balancer !== undefined && this.#fill(service, balancer) === 0) {
        this.#balancers.delete(service);
      }
    }
  }

  #fill(service: string, balancer: Balancer): number {
    const providers = this.#deps.registry.providers(service);
    balancer.setProviders(
      providers.map(({ peer, weight, up, status }) => {
        return { peer, weight, healthy: up && status === "alive" };
      }),
      this.#deps.clock.monotonicMs(),
    );
    return providers.length;
  }
}

/** An overloaded provider has not failed, and must not be ejected for it. */
function isBusy(error: unknown): boolean {
  const isFull = toCoterieError(error).code === "OVERLOADED";
  return isFull || (error instanceof TunnelRefusedError && error.refusal === "busy");
}

function lateError(): CoterieError {
  return new CoterieError("TIMEOUT", "the provider did not answer in time");
}
