import { endpointText } from "../../api/local-port.ts";
import { settledWithin } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { isPeerId } from "../../core/ids.ts";
import { normalizeName } from "../../core/names.ts";
import { apiOf, type FeatureContext } from "../feature.ts";
import { feature as files } from "../files/index.ts";
import { resolveAllowRule } from "../../membership/access.ts";
import { Connector } from "./connector.ts";
import { checkEndpoint } from "./endpoint.ts";
import { parseIpEndpoint } from "../../config/ip-endpoint.ts";
import { Forwarder } from "./forwarder.ts";
import { Gateway } from "./gateway/gateway.ts";
import { ServedShares, shareDomain, shareLabel } from "./gateway/shares.ts";
import { serviceLimits } from "./limits.ts";
import {
  type ExposedService,
  type LocalServices,
  parseExposedService,
  parseForward,
  type PortForward,
  readLocalServices,
  writeLocalServices,
} from "./local-services.ts";
import { TunnelServer } from "./provider.ts";
import { type ServiceRecord, ServiceRegistrar, ServiceRegistry } from "./registry.ts";
import type { ServedShare, ServiceExpose, ServiceForward } from "./routes.ts";
import { isSelected, parseSelection, selectionText, splitSelection } from "./selection.ts";
import { type TunnelChannel, tunnelPurpose } from "./tunnel.ts";

/**
 * The services that this node exposes, forwards and reaches through its gateway. What it exposes and forwards is stored in
 * `services.json`. Invalid files and used ports do not keep the daemon from starting; they are listed in `problems`.
 */
export class Services {
  readonly context: FeatureContext;
  readonly registry: ServiceRegistry;
  readonly provider: TunnelServer;
  readonly connector: Connector;
  readonly gateway: Gateway | undefined;
  readonly exposed = new Map<string, ExposedService>();
  /** By local address. */
  readonly forwarders = new Map<string, Forwarder>();
  readonly shares: ServedShares;
  readonly #registrar: ServiceRegistrar;
  #fileProblem: string | undefined;
  #saving: Promise<void> = Promise.resolve();

  /** `answerMs` overrides the setting `services.answerMs`. */
  constructor(context: FeatureContext, answerMs?: number) {
    this.context = context;
    this.shares = new ServedShares(context.clock, () => apiOf(context, files).sites);
    const registry = new ServiceRegistry(context);
    this.registry = registry;
    const onHealthChange = (): void => this.#registrar.publishSoon();
    this.provider = new TunnelServer({ ...context, onHealthChange });
    const serve = (channel: TunnelChannel): void => void this.provider.serve(channel);
    this.connector = new Connector({ ...context, registry, serve });
    const provided = () => this.#records();
    this.#registrar = new ServiceRegistrar({ ...context, registry, provided });
    const listen = parseIpEndpoint(context.config().services.gateway); // undefined for `off`
    if (listen !== undefined) {
      this.gateway = new Gateway(listen, {
        ...context,
        registry,
        connector: this.connector,
        shares: this.shares,
        get answerMs() {
          return answerMs ?? context.config().services.answerMs;
        },
      });
    }
    context.net.bulk.on(tunnelPurpose, { handle: serve });
  }

  get problems(): string[] {
    const ports = [this.gateway, ...this.forwarders.values()].map((server) => server?.port.problem);
    return [this.#fileProblem, ...ports].filter((problem) => problem !== undefined);
  }

  /** Never rejects. */
  async start(): Promise<void> {
    const { exposed, forwards } = await this.#load();
    for (const service of exposed) {
      this.exposed.set(service.name, service);
      this.provider.expose(service);
    }
    for (const forward of forwards) {
      const forwarder = this.#forwarder(forward);
      this.forwarders.set(endpointText(forward.listen), forwarder);
      await forwarder.port.listenWhenFree();
    }
    // published records stay as they are while the file is invalid: it may be repaired
    if (this.#fileProblem === undefined) this.#registrar.publishSoon();
    await this.gateway?.port.listenWhenFree();
  }

  /** Accepts no more connections. Returns how many are open, to services of this node and from it to others. */
  drain(): number {
    this.provider.refuseTunnels();
    this.gateway?.close();
    for (const { port } of this.forwarders.values()) void port.close();
    return this.provider.openTunnels + this.#openConnections();
  }

  /** Accepts no more connections, and closes those that do not end within `drainStopMs`. */
  async stop(): Promise<void> {
    this.#registrar.stop();
    this.drain();
    await Promise.all([this.provider.stop(), this.#untilConnectionsEnd()]);
    this.gateway?.closeAllConnections();
    for (const forwarder of this.forwarders.values()) forwarder.closeAllConnections();
    await this.#saving;
  }

  /**
   * Exposes a program on this machine, or replaces all settings of an exposed service. Only members in `allow` have access.
   * Rejects `BAD_REQUEST`, `REFUSED` for a target on another machine, and `NOT_FOUND` or `CONFLICT` for a member's name.
   */
  async expose(name: string, settings: ServiceExpose): Promise<void> {
    const service = parseExposedService(name, settings, (text) => {
      return resolveAllowRule(text, this.context);
    });
    if (!this.exposed.has(name) && this.exposed.size >= serviceLimits.servicesPerNodeMax) {
      throw new CoterieError(
        "OVERLOADED",
        `a node can expose at most ${serviceLimits.servicesPerNodeMax} services`,
      );
    }
    await this.#save(() => {
      this.exposed.set(name, service);
      this.provider.expose(service);
    });
    const checked = this.provider.health(name)?.checked;
    if (checked) await settledWithin(this.context.clock, serviceLimits.healthFirstMs, checked);
    await this.#registrar.publish();
  }

  /** Stops exposing a service. Resolves when its tunnels have ended, at the latest after `drainMs`. Rejects `NOT_FOUND`. */
  async withdraw(name: string, drainMs: number = serviceLimits.drainMs): Promise<void> {
    if (!this.exposed.has(name)) {
      throw new CoterieError("NOT_FOUND", `this node does not expose ${JSON.stringify(name)}`);
    }
    const ended = this.provider.withdraw(name, Math.min(drainMs, serviceLimits.drainMsMax));
    await this.#save(() => this.exposed.delete(name));
    await this.#registrar.publish();
    await ended;
  }

  /**
   * Forwards a local port to a service, or changes the policy of an existing forward, whose connections stay open. Rejects
   * `BAD_REQUEST`, `REFUSED` for an address of another machine, and `CONFLICT` when the port is used.
   */
  async forward(name: string, options: ServiceForward): Promise<Forwarder> {
    const forward = parseForward(parseSelection(name, this.context), options);
    const known = this.forwarders.get(endpointText(forward.listen));
    if (known !== undefined) {
      await this.#changeForward(known, forward);
      return known;
    }
    if (this.forwarders.size >= serviceLimits.forwardsMax) {
      throw new CoterieError(
        "OVERLOADED",
        `a node can have at most ${serviceLimits.forwardsMax} forwards`,
      );
    }
    const forwarder = this.#forwarder(forward);
    await forwarder.port.listen();
    await this.#save(() => this.forwarders.set(endpointText(forwarder.port.endpoint), forwarder));
    return forwarder;
  }

  /** Removes the forward on one address, or all forwards to a service, and closes their connections. Rejects `NOT_FOUND`. */
  async unforward(name: string, listen?: string): Promise<void> {
    const address =
      listen === undefined ? undefined : endpointText(checkEndpoint(listen, "a forward"));
    // by its peer id, also of a member that has been removed
    const { name: service, member } = splitSelection(name);
    const selection = isPeerId(member ?? "")
      ? { name: service, peer: member }
      : parseSelection(name, this.context);
    const removed = [...this.forwarders].filter(([key, { forward }]) => {
      return (
        forward.name === service &&
        isSelected(selection, forward.peer) &&
        (address === undefined || key === address)
      );
    });
    if (removed.length === 0) {
      throw new CoterieError("NOT_FOUND", `there is no such forward to ${JSON.stringify(name)}`);
    }
    for (const [key, forwarder] of removed) {
      void forwarder.port.close();
      forwarder.closeAllConnections();
      this.forwarders.delete(key);
    }
    await this.#save(() => undefined);
  }

  /** Resolves with the share's URL. Rejects `NOT_FOUND`, or `CONFLICT` without a gateway. */
  async serveShare(given: string): Promise<ServedShare> {
    const { name, kind } = apiOf(this.context, files).sites.find(given);
    if (!this.gateway?.address) {
      throw new CoterieError(
        "CONFLICT",
        this.gateway?.port.problem ?? "the gateway of this node is off",
        {
          hint: "give it a free port: coterie config set services.gateway 8780; coterie restart",
        },
      );
    }
    await this.#save(() => this.shares.add(name));
    return this.servedShare(name, kind === "file" ? encodeURIComponent(name) : "");
  }

  unserveShare(name: string): Promise<void> {
    return this.#save(() =>
      this.shares.remove(this.shares.names.includes(name) ? name : normalizeName(name)),
    );
  }

  servedShare(name: string, path = ""): ServedShare {
    const [label, address = null] = [shareLabel(name), this.gateway?.address];
    const url = address && this.gateway!.url(`${label}.${shareDomain}`) + path;
    return { name, url, plainUrl: address && `http://${address}/${shareDomain}/${label}/${path}` };
  }

  async #load(): Promise<LocalServices> {
    try {
      const stored = await readLocalServices(this.context.paths.services);
      for (const name of stored.shares) this.shares.add(name);
      return stored;
    } catch (error) {
      this.#fileProblem = `services.json is invalid: ${toCoterieError(error).message}`;
      this.context.log.error("no service is exposed or forwarded", { reason: this.#fileProblem });
      return { exposed: [], forwards: [], shares: [] };
    }
  }

  async #changeForward(
    known: Forwarder,
    { name, peer, listen, policy }: PortForward,
  ): Promise<void> {
    if (known.forward.name !== name || known.forward.peer !== peer) {
      const message = `${endpointText(listen)} is already forwarded to ${selectionText(known.forward, this.context)}`;
      throw new CoterieError("CONFLICT", message);
    }
    await this.#save(() => known.setPolicy(policy));
    if (known.port.problem !== undefined) {
      throw new CoterieError("CONFLICT", known.port.problem, {
        hint: "the forward is kept, and starts as soon as the port is free",
      });
    }
  }

  /** Applies a change and writes the file. If that fails, the change stays in force until a restart. */
  async #save(change: () => unknown): Promise<void> {
    if (this.#fileProblem !== undefined) {
      throw new CoterieError("BAD_DATA_DIR", this.#fileProblem, {
        hint: "repair or remove the file, and restart the daemon",
      });
    }
    change();
    const forwards = [...this.forwarders.values()].map(({ forward }) => forward);
    const services = { exposed: [...this.exposed.values()], forwards, shares: this.shares.names };
    const saved = this.#saving.then(() => {
      return writeLocalServices(this.context.paths.services, services);
    });
    this.#saving = saved.catch(() => undefined); // the caller handles the error
    await saved;
  }

  #records(): Map<string, ServiceRecord> {
    const records = [...this.exposed.values()].map(({ name, http, weight, hostHeader }) => {
      const { up = false, failure: found } = this.provider.health(name) ?? {};
      return [name, { http, weight, up, found, hostHeader }] as const;
    });
    return new Map(records);
  }

  #forwarder(forward: PortForward): Forwarder {
    return new Forwarder(forward, { ...this.context, connector: this.connector });
  }

  async #untilConnectionsEnd(): Promise<void> {
    const { clock } = this.context;
    const untilMs = clock.monotonicMs() + serviceLimits.drainStopMs;
    while (this.#openConnections() > 0 && clock.monotonicMs() < untilMs) await clock.sleep(20);
  }

  #openConnections(): number {
    const forwarded = [...this.forwarders.values()].map(({ openConnections }) => openConnections);
    return forwarded.reduce((sum, count) => sum + count, this.gateway?.activeRequests ?? 0);
  }
}
