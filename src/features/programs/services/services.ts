import { endpointText } from "../../../api/local-port.ts";
import { BackgroundTask } from "../../../core/background-task.ts";
import { settledWithin } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { isPeerId } from "../../../core/ids.ts";
import { normalizeName } from "../../../core/names.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as files } from "../../files/shares/index.ts";
import {
  isAllowed,
  resolveAllowRule,
  allowRuleText,
  rulesText,
} from "../../../membership/access.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import { isWorking, isOnlyHosted } from "./availability.ts";
import { ServiceBindings } from "./bindings.ts";
import { Connector } from "./connector.ts";
import {
  checkEndpoint,
  checkLanEndpoint,
  checkListenEndpoint,
  checkServiceName,
} from "./endpoint.ts";
import { parseIpEndpoint } from "../../../config/ip-endpoint.ts";
import { Forwarder } from "./forwarder.ts";
import { Gateway, type GatewaySettings } from "./gateway/gateway.ts";
import { ServedShares, shareDomain, shareLabel } from "./gateway/shares.ts";
import { Inquiries } from "./inquiries.ts";
import { checkDomain, readLanPorts, writeLanPorts } from "./lan-file.ts";
import { Lans } from "./lan/lans.ts";
import { serviceLimits } from "./limits.ts";
import {
  type ExposedService,
  parseExposedService,
  parseForward,
  type PortForward,
  readLocalServices,
  writeLocalServices,
} from "./local-services.ts";
import { bindingFor } from "./pool.ts";
import { TunnelServer } from "./provider.ts";
import { type ServiceRecord, ServiceRegistrar, ServiceRegistry } from "./registry.ts";
import type { LanGatewayRequest, ServedShare, ServiceExpose, ServiceForward } from "./routes.ts";
import {
  isSelected,
  parseSelection,
  type Selection,
  selectionText,
  splitSelection,
} from "./selection.ts";
import { type TunnelChannel, tunnelPurpose } from "./tunnel.ts";
import { ServiceOffers } from "./offers.ts";
import type { PeerId } from "../../../core/ports.ts";

/**
 * The services that this node exposes, forwards and reaches through its gateway. What it exposes and forwards is stored in
 * `services.json`, and the ports that let a LAN in are in `lan.json`. Invalid files and used ports do not keep the daemon from starting; they are listed in `problems`.
 */
export class Services {
  readonly context: FeatureContext;
  readonly registry: ServiceRegistry;
  readonly bindings: ServiceBindings;
  readonly provider: TunnelServer;
  readonly connector: Connector;
  readonly gateway: Gateway | undefined;
  readonly exposed = new Map<string, ExposedService>();
  /** By local address. */
  readonly forwarders = new Map<string, Forwarder>();
  readonly shares: ServedShares;
  readonly #registrar: ServiceRegistrar;
  readonly #inquiries: Inquiries;
  readonly #offers: ServiceOffers;
  readonly #watch: BackgroundTask;
  readonly #loading: RetriedStart;
  readonly #lans: Lans;
  readonly #answerMs: number | undefined;
  #lanGateway: Gateway | undefined;
  #saving: Promise<void> = Promise.resolve();

  /** `answerMs` overrides the setting `services.answerMs`. */
  constructor(context: FeatureContext, answerMs?: number) {
    this.context = context;
    this.#answerMs = answerMs;
    this.#lans = new Lans(context);
    this.#loading = new RetriedStart(context, {
      failure: "no service is exposed or forwarded",
      attempt: () => this.#load(),
    });
    this.shares = new ServedShares(context.clock, () => apiOf(context, files).sites);
    const registry = new ServiceRegistry(context);
    this.registry = registry;
    const onHealthChange = (): void => this.#registrar.publishSoon();
    this.provider = new TunnelServer({ ...context, onHealthChange });
    const serve = (channel: TunnelChannel): void => void this.provider.serve(channel);
    const forwarded = (): Set<string> =>
      new Set(this.forwards.flatMap(({ name, peer }) => (peer === undefined ? name : [])));
    const save = (): void => this.#saveSoon();
    const bindings = new ServiceBindings({ ...context, registry, forwarded, save });
    this.bindings = bindings;
    this.connector = new Connector({ ...context, bindings, registry, serve });
    const { connector, provider } = this;
    this.#inquiries = new Inquiries({ ...context, connector, provider });
    this.#watch = new BackgroundTask(context, {
      failure: "could not ask the providers of services",
      repeatMs: serviceLimits.inquiryIntervalMs,
      work: (signal) => this.#checkOwnUses(signal),
    });
    registry.onChange((names) => {
      if (this.forwards.some(({ name }) => names.has(name))) this.#watch.within(0);
    });
    const provided = () => this.#records();
    this.#registrar = new ServiceRegistrar({ ...context, registry, provided });
    this.#offers = new ServiceOffers({
      ...context,
      registry,
      providedTo: (peer) => this.#records(peer),
    });
    registry.onChange(() => this.#offers.update());
    const listen = parseIpEndpoint(context.config().services.gateway); // undefined for `off`
    this.gateway = listen && this.#gateway({ listen });
    context.net.bulk.on(tunnelPurpose, { handle: serve });
  }

  get forwards(): PortForward[] {
    return [...this.forwarders.values()].map(({ forward }) => forward);
  }

  get lanGateway(): Gateway | undefined {
    return this.#lanGateway;
  }

  get #gateways(): Gateway[] {
    return [this.gateway, this.#lanGateway].filter((gateway) => gateway !== undefined);
  }

  get problems(): string[] {
    const ports = [...this.#gateways, ...this.forwarders.values()].map(({ port }) => port.problem);
    return [this.#fileProblem, ...ports].filter((problem) => problem !== undefined);
  }

  get #fileProblem(): string | undefined {
    return this.#loading.error?.message;
  }

  /** Never rejects. */
  async start(): Promise<void> {
    await this.#loading.run();
    await this.gateway?.port.listenWhenFree();
  }

  /** Published records stay as they are while the file is invalid, since it may be repaired. */
  async #load(): Promise<void> {
    const { paths } = this.context;
    const stored = await readLocalServices(paths.services).catch(invalid("services.json"));
    const lan = await readLanPorts(paths.lan).catch(invalid("lan.json"));
    const { exposed, bindings } = stored;
    const forwards = [...stored.forwards, ...lan.forwards];
    for (const name of stored.shares) this.shares.add(name);
    for (const service of exposed) {
      this.exposed.set(service.name, service);
      this.provider.expose(service);
    }
    for (const forward of forwards)
      this.forwarders.set(endpointText(forward.listen), this.#forwarder(forward));
    this.#lanGateway = lan.gateway && this.#gateway(lan.gateway);
    this.bindings.load(bindings); // It may save both files, so all their contents are in place by now.
    this.#offers.update();
    for (const { port } of this.forwarders.values()) await port.listenWhenFree();
    await this.#lanGateway?.port.listenWhenFree();
    if (exposed.length + forwards.length > 0) this.#watch.within(0);
    this.#registrar.publishSoon();
  }

  /** Accepts no more connections. Returns how many are open, to services of this node and from it to others. */
  drain(): number {
    void this.#loading.stop();
    this.provider.refuseTunnels();
    for (const gateway of this.#gateways) gateway.close();
    for (const { port } of this.forwarders.values()) void port.close();
    return this.provider.openTunnels + this.#openConnections();
  }

  /** Accepts no more connections, and closes those that do not end within `drainStopMs`. */
  async stop(): Promise<void> {
    await this.#loading.stop();
    this.#registrar.stop();
    this.#inquiries.stop();
    this.drain();
    await Promise.all([
      this.#watch.stop(),
      this.#offers.stop(),
      this.provider.stop(),
      this.#untilConnectionsEnd(),
    ]);
    for (const gateway of this.#gateways) gateway.closeAllConnections();
    for (const forwarder of this.forwarders.values()) forwarder.closeAllConnections();
    await this.#saving;
  }

  /**
   * Exposes a program on this machine, or replaces all settings of an exposed service. Only members in `allow` have access.
   * Rejects `BAD_REQUEST`, `REFUSED` for a target on another machine, and `NOT_FOUND` or `CONFLICT` for a member's name.
   */
  async expose(name: string, settings: ServiceExpose): Promise<void> {
    const service = {
      ...parseExposedService(name, settings, (text) => resolveAllowRule(text, this.context)),
      predecessors:
        this.exposed.get(name)?.predecessors ??
        this.bindings.predecessors(name).slice(0, serviceLimits.poolJoinsMax),
    };
    if (!this.exposed.has(name) && this.exposed.size >= serviceLimits.servicesPerNodeMax) {
      throw new CoterieError(
        "OVERLOADED",
        `a node can expose at most ${serviceLimits.servicesPerNodeMax} services`,
      );
    }
    await this.#save(() => {
      this.exposed.set(name, service);
      this.provider.expose(service);
      this.connector.noteAnswer({ name, peer: this.context.net.self }, undefined);
    });
    const allow = rulesText(service.allow.map(allowRuleText), this.context.members);
    this.context.log.info("service exposed", { service: name, allow });
    const checked = this.provider.health(name)?.checked;
    if (checked) await settledWithin(this.context.clock, serviceLimits.healthFirstMs, checked);
    await this.#registrar.publish();
    this.#watch.within(serviceLimits.inquiryIntervalMs);
  }

  /** Stops exposing a service. Resolves when its tunnels have ended, at the latest after `drainMs`. Rejects `NOT_FOUND`. */
  async withdraw(name: string, drainMs: number = serviceLimits.drainMs): Promise<void> {
    if (!this.exposed.has(name)) {
      throw new CoterieError("NOT_FOUND", `this node does not expose ${JSON.stringify(name)}`);
    }
    const ended = this.provider.withdraw(name, Math.min(drainMs, serviceLimits.drainMsMax));
    await this.#save(() => this.exposed.delete(name));
    this.context.log.info("service withdrawn", { service: name });
    await this.#registrar.publish();
    await ended;
  }

  /**
   * Forwards a local port to a service, or changes the policy of an existing forward, whose connections stay open. Rejects
   * `BAD_REQUEST`, `REFUSED` for a LAN address without `allowLan`, `NO_ADDRESS`, and `CONFLICT` when the port is used or the name leads to none of its providers.
   * A policy for a name that is ambiguous says that its present providers are a pool.
   */
  async forward(name: string, options: ServiceForward): Promise<Forwarder> {
    const parsed = parseForward(parseSelection(name, this.context), options);
    const lan = options.allowLan ? await this.#lans.at(parsed.listen.host) : undefined;
    const forward = { ...parsed, lan };
    const isPool = options.policy !== undefined && this.bindings.isAmbiguous(forward);
    const conflict = isPool ? undefined : this.bindings.conflict(forward);
    if (conflict !== undefined) throw conflict;
    const bind = (): void => {
      if (isPool) this.bindings.bindAll(forward.name);
      else this.bindings.use(forward);
      this.#watch.within(0);
    };
    const known = this.forwarders.get(endpointText(forward.listen));
    if (known !== undefined) {
      await this.#changeForward(known, forward, bind);
      return known;
    }
    if (this.forwarders.size >= serviceLimits.forwardsMax) {
      throw new CoterieError(
        "OVERLOADED",
        `a node can have at most ${serviceLimits.forwardsMax} forwards`,
      );
    }
    const forwarder = this.#forwarder(forward);
    this.#checkFiles(); // before a port opens that no list would show
    await forwarder.port.listen();
    await this.#save(() => {
      this.forwarders.set(endpointText(forwarder.port.endpoint), forwarder);
      bind();
    });
    return forwarder;
  }

  /** Opens a gateway to a LAN, in place of an earlier one. Rejects as `forward`. */
  async openLanGateway(request: LanGatewayRequest): Promise<Gateway> {
    checkListenEndpoint(request.listen, "the gateway", request.allowLan);
    const listen = checkLanEndpoint(request.listen, "the gateway");
    const domain = checkDomain(request.domain ?? "coterie.home.arpa");
    const lan = await this.#lans.at(listen.host);
    this.#checkFiles();
    const earlier = this.#lanGateway;
    if (earlier && endpointText(earlier.port.endpoint) === endpointText(listen))
      await this.closeLanGateway();
    const gateway = this.#gateway({ listen, domain, lan });
    await gateway.port.listen().catch((error: unknown) => {
      gateway.close();
      throw error;
    });
    await this.#save(() => this.#replaceLanGateway(gateway));
    return gateway;
  }

  /** Rejects `NOT_FOUND`. */
  async closeLanGateway(): Promise<void> {
    if (!this.#lanGateway) throw new CoterieError("NOT_FOUND", "the gateway is not open to a LAN");
    await this.#save(() => this.#replaceLanGateway(undefined));
  }

  #replaceLanGateway(gateway: Gateway | undefined): void {
    this.#lanGateway?.close();
    this.#lanGateway?.closeAllConnections();
    this.#lanGateway = gateway;
  }

  /** Lets a name lead to its present providers. Rejects `NOT_FOUND`, or without `all`, `CONFLICT` if they are not one pool. */
  async accept(name: string, all = false): Promise<void> {
    const claims = this.registry.claims(checkServiceName(name));
    if (claims.length === 0) throw this.registry.noProvider({ name });
    if (!all && bindingFor(claims) === undefined) throw this.bindings.ambiguity(name);
    await this.#save(() => this.bindings.bindAll(name));
    await this.inquire([{ name }]);
  }

  /** Asks the providers of these services whether they work for this node. Only those that the name leads to get a connection. */
  async inquire(selections: readonly Selection[], connect = false): Promise<void> {
    const providers = selections.flatMap((selection) =>
      connect ? this.bindings.providers(selection) : this.registry.selected(selection),
    );
    await this.#inquiries.ask(
      providers.filter(({ status }) => status === "alive"),
      connect,
    );
    // A refusal says nothing about the program.
    const own = providers.filter((provider) => isOnlyHosted(this, provider));
    await this.provider.checkPrograms(
      own.map(({ name }) => name),
      connect,
    );
  }

  /** Keeps the problems of this node current. One provider that works is enough for a forward, so the rest of a pool is not asked. */
  async #checkOwnUses(signal: AbortSignal): Promise<void> {
    const providers = this.forwards.flatMap((forward) => {
      const alive = this.bindings.providers(forward).filter(({ status }) => status === "alive");
      return alive.find((provider) => isWorking(this, provider)) ?? alive;
    });
    await this.#inquiries.ask(providers, false, signal);
    await this.provider.checkPrograms(this.provider.down.map(({ name }) => name));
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
    await this.#save(() => this.bindings.release(service));
  }

  /** Resolves with the share's URL. Rejects `NOT_FOUND`, or `CONFLICT` without a gateway. */
  async serveShare(given: string): Promise<ServedShare> {
    const { name, kind } = apiOf(this.context, files).sites.find(given);
    if (!this.gateway?.address && !this.#lanGateway) {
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
    const urlAt = (at: string): string => `http://${at}/${shareDomain}/${label}/${path}`;
    const lan = this.#lanGateway?.port.endpoint;
    return {
      name,
      url,
      plainUrl: address && urlAt(address),
      ...(lan && { lanUrl: urlAt(endpointText(lan)) }),
    };
  }

  async #changeForward(
    known: Forwarder,
    { name, peer, listen, policy, lan }: PortForward,
    bind: () => void,
  ): Promise<void> {
    if (known.forward.name !== name || known.forward.peer !== peer) {
      const message = `${endpointText(listen)} is already forwarded to ${selectionText(known.forward, this.context)}`;
      throw new CoterieError("CONFLICT", message);
    }
    if (lan !== undefined) await known.lanPort?.allow(lan);
    await this.#save(() => {
      known.setPolicy(policy);
      bind();
    });
    if (known.port.problem !== undefined) {
      throw new CoterieError("CONFLICT", known.port.problem, {
        hint: "the forward is kept, and starts as soon as the port is free",
      });
    }
  }

  #checkFiles(): void {
    if (this.#fileProblem !== undefined) {
      throw new CoterieError("BAD_DATA_DIR", this.#fileProblem, {
        hint: "repair or remove the file",
      });
    }
  }

  /** Applies a change and writes the files. If that fails, the change stays in force until a restart. */
  async #save(change: () => unknown): Promise<void> {
    this.#checkFiles();
    change();
    this.#offers.update();
    const services = {
      exposed: [...this.exposed.values()],
      forwards: this.forwards,
      shares: this.shares.names,
      bindings: this.bindings.stored,
    };
    const { lanPort, domain = "" } = this.#lanGateway ?? {};
    const gateway = lanPort && { listen: lanPort.endpoint, domain, lan: lanPort.lan };
    const saved = this.#saving.then(async () => {
      await writeLocalServices(this.context.paths.services, services);
      await writeLanPorts(this.context.paths.lan, { forwards: services.forwards, gateway });
    });
    this.#saving = saved.catch(() => undefined); // the caller handles the error
    await saved;
  }

  #saveSoon(): void {
    if (this.#watch.signal.aborted) return;
    this.#save(() => undefined).catch((error: unknown) => {
      const { code, message: reason } = toCoterieError(error);
      this.context.log.warn("could not save the providers of a service", { code, reason });
    });
  }

  /** With `user`, only those that the member may use. */
  #records(user?: PeerId): Map<string, ServiceRecord> {
    const services = [...this.exposed.values()].filter(
      ({ allow }) => user === undefined || isAllowed(allow, user, this.context),
    );
    const records = services.map((service) => {
      const { name, http, weight, hostHeader } = service;
      const { up = false, failure: found } = this.provider.health(name) ?? {};
      const pool = service.pool ? service.predecessors : undefined;
      return [name, { http, weight, up, found, hostHeader, pool }] as const;
    });
    return new Map(records);
  }

  #forwarder(forward: PortForward): Forwarder {
    return new Forwarder(forward, { ...this.context, connector: this.connector, lans: this.#lans });
  }

  #gateway(settings: GatewaySettings): Gateway {
    const { context, bindings, registry, connector, shares } = this;
    const answerMs = this.#answerMs;
    return new Gateway(settings, {
      ...context,
      bindings,
      registry,
      connector,
      shares,
      lans: this.#lans,
      get answerMs() {
        return answerMs ?? context.config().services.answerMs;
      },
    });
  }

  async #untilConnectionsEnd(): Promise<void> {
    const { clock } = this.context;
    const untilMs = clock.monotonicMs() + serviceLimits.drainStopMs;
    while (this.#openConnections() > 0 && clock.monotonicMs() < untilMs) await clock.sleep(20);
  }

  #openConnections(): number {
    const forwarded = [...this.forwarders.values()].map(({ openConnections }) => openConnections);
    const requests = this.#gateways.map(({ activeRequests }) => activeRequests);
    return [...forwarded, ...requests].reduce((sum, count) => sum + count, 0);
  }
}

function invalid(file: string): (cause: unknown) => never {
  return (cause) => {
    const { code, message } = toCoterieError(cause);
    throw new CoterieError(code, `${file} is invalid: ${message}`, { cause });
  };
}
