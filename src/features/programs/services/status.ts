/** Describes services as the API shows them. */
import { endpointText } from "../../../api/local-port.ts";
import type { LanPortView, ServicesSummary } from "../../../api/schema.ts";
import { allowRuleText } from "../../../membership/access.ts";
import { isWorking, serviceProblem, obstacleOf } from "./availability.ts";
import { targetText } from "./endpoint.ts";
import type { Forwarder } from "./forwarder.ts";
import type { Gateway } from "./gateway/gateway.ts";
import { defaultCodes, type HealthCheck, healthCheckText, timeoutMsOf } from "./health-check.ts";
import { findingText } from "./health-finding.ts";
import { healthProblem } from "./health-problem.ts";
import type { HealthChecker } from "./health.ts";
import type { LanPort } from "./lan/lan-port.ts";
import { isRecognizable } from "./lan/lans.ts";
import type { RegisteredProvider } from "./registry.ts";
import type {
  ForwardView,
  ServiceList,
  ServiceListItem,
  ServiceProvider,
  ServiceStatus,
} from "./routes.ts";
import { isSelected, parseSelection, type Selection } from "./selection.ts";
import type { Services } from "./services.ts";
import type { Advice } from "../../framework/problem.ts";

/** Services that a member provides or this node uses, ordered by name. */
export function listServices(services: Services): ServiceList {
  const { registry, exposed, gateway, problems } = services;
  const forwarded = services.forwards.map(({ name }) => name);
  const names = new Set([...registry.names(), ...exposed.keys(), ...forwarded]);
  const items = [...names].toSorted().map((name) => listItem(services, name));
  return {
    services: items.filter(
      ({ providers, exposed: isExposed, forwards }) =>
        providers > 0 || isExposed || forwards.length > 0,
    ),
    gateway: gateway?.address ?? null,
    ...lanPorts(services),
    problems,
  };
}

function lanPorts({ forwarders, lanGateway }: Services): { lan?: LanPortView[] } {
  const lan = [...forwarders.values()].flatMap((forwarder) => forwardStatus(forwarder).lan ?? []);
  if (lanGateway !== undefined) lan.push(lanGatewayView(lanGateway));
  return lan.length > 0 ? { lan } : {};
}

export function lanGatewayView({ lanPort, domain }: Gateway): LanPortView {
  return { ...lanPortView(lanPort!), domain };
}

function lanPortView({ endpoint, lan, whyClosed: closed }: LanPort): LanPortView {
  return {
    listen: endpointText(endpoint),
    subnet: lan.subnet,
    ...(closed !== undefined && { closed }),
    ...(!isRecognizable(lan) && { isTemporary: true }),
  };
}

function listItem(services: Services, name: string): ServiceListItem {
  const providers = services.registry.providers(name);
  const http = providers.some((provider) => provider.http);
  const problem = serviceProblem(services, { name });
  return {
    name,
    http,
    providers: providers.length,
    healthy: reachedBy(services, { name }).filter((each) => isWorking(services, each)).length,
    exposed: services.exposed.has(name),
    forwards: forwardsTo(services, { name }).map(({ listen }) => listen),
    url: http ? (services.gateway?.url(name) ?? null) : null,
    ...(problem && { problem }),
  };
}

/** The providers of an ambiguous name, such as `ssh`, have equal standing. Each is judged as NAME@MEMBER, unless a forward lacks them. */
function reachedBy(services: Services, selection: Selection): RegisteredProvider[] {
  const { bindings, forwards, registry } = services;
  const isForwarded = forwards.some(({ name, peer }) => name === selection.name && !peer);
  return bindings.isAmbiguous(selection) && !isForwarded
    ? registry.selected(selection)
    : bindings.providers(selection);
}

/** Throws `NOT_FOUND` when no member provides the service and this node does not use it. */
export function serviceStatus(
  services: Services,
  text: string,
  isForOwnUse = false,
): ServiceStatus {
  const { context, gateway, registry } = services;
  const selection = parseSelection(text, context);
  const { name, peer } = selection;
  const [providers, forwards] = [registry.selected(selection), forwardsTo(services, selection)];
  const exposed = isSelected(selection, context.net.self) ? exposedStatus(services, name) : null;
  if (providers.length === 0 && exposed === null && forwards.length === 0)
    throw services.bindings.noProvider(selection);
  const reached = new Set(services.bindings.providers(selection).map((each) => each.peer));
  const problem = serviceProblem(services, selection, isForOwnUse) ?? closedLanPort(forwards);
  const hasHttp = providers.some(({ http }) => http);
  return {
    name,
    url: hasHttp
      ? (gateway?.url(peer === undefined ? name : `${name}.${peer.toLowerCase()}`) ?? null)
      : null,
    exposed,
    forwards,
    providers: providers.map((provider) => ({
      ...providerStatus(services, provider),
      ...(!reached.has(provider.peer) && { separate: true }),
    })),
    ...(problem && { problem }),
  };
}

/** The service works on this machine, but not for the devices that the user has let in. */
function closedLanPort(forwards: ServiceStatus["forwards"]): Advice | undefined {
  const message = forwards.find(
    ({ lan, problem }) => lan !== undefined && problem !== null,
  )?.problem;
  return message ? { message, fix: "if the forward is no longer needed, remove it" } : undefined;
}

function exposedStatus({ provider }: Services, name: string): ServiceStatus["exposed"] {
  const checker = provider.health(name);
  const counts = provider.counts(name);
  if (checker === undefined || counts === undefined) return null;
  const { target, http, allow, health, hostHeader, pool, weight } = checker.service;
  return {
    target: targetText(target),
    http,
    allow: allow.map(allowRuleText),
    health: health === undefined ? null : healthCheckText(health),
    ...(health !== undefined && { check: checkView(health, checker) }),
    ...(hostHeader !== undefined && { hostHeader }),
    up: checker.up,
    ...(pool && { pool }),
    weight,
    ...counts,
  };
}

function checkView(check: HealthCheck, checker: HealthChecker) {
  const problem = healthProblem(checker);
  return {
    timeoutMs: timeoutMsOf(check),
    codes: check.path === undefined ? null : (check.codes ?? defaultCodes),
    found: checker.last === undefined ? null : findingText(checker.last),
    ...(problem && { problem: { message: problem.message, fix: problem.fix } }),
  };
}

function forwardsTo({ forwarders }: Services, selection: Selection): ForwardView[] {
  return [...forwarders.values()]
    .filter(({ forward }) => forward.name === selection.name && isSelected(selection, forward.peer))
    .map((forwarder) => forwardStatus(forwarder));
}

export function forwardStatus({ forward, openConnections, port, lanPort }: Forwarder): ForwardView {
  const { name, peer, listen, policy } = forward;
  return {
    name,
    ...(peer !== undefined && { peerId: peer }),
    listen: endpointText(listen),
    policy,
    open: openConnections,
    problem: port.problem ?? null,
    ...(lanPort && { lan: { ...lanPortView(lanPort), service: name } }),
  };
}

function providerStatus(
  services: Services,
  { name, peer, status, http, weight, up, found }: RegisteredProvider,
): ServiceProvider {
  const { members, net } = services.context;
  const stats = services.connector.stats(name, peer);
  const obstacle = obstacleOf(services, { name, peer });
  return {
    peerId: peer,
    name: members.name(peer) ?? null,
    self: peer === net.self,
    http,
    weight,
    up,
    ...(found !== undefined && { found: findingText(found) }),
    status,
    ...(obstacle && { obstacle }),
    ejected: stats?.ejected ?? false,
    open: stats?.open ?? 0,
    requests: stats?.requests ?? 0,
    failures: stats?.failures ?? 0,
    latencyMs: stats?.latencyMs ?? null,
    p50Ms: stats?.p50Ms ?? null,
    p99Ms: stats?.p99Ms ?? null,
  };
}

export function servicesSummary(services: Services): ServicesSummary {
  const { exposed, forwarders, provider, gateway, problems } = services;
  return {
    exposed: exposed.size,
    forwards: forwarders.size,
    open: provider.openTunnels,
    gateway: gateway?.address ?? null,
    ...lanPorts(services),
    problems,
  };
}
