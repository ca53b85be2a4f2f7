/** Decides whether this node can use a service, and says why not. `service ls`, `service status`, `status` and `doctor` all derive from it. */
import { memberArgument } from "../../../cli/member-argument.ts";
import type { Obstacle } from "./connector.ts";
import { findingText } from "./health-finding.ts";
import type { RegisteredProvider } from "./registry.ts";
import { isSelected, type Provided, type Selection, selectionText } from "./selection.ts";
import type { Services } from "./services.ts";
import type { Advice } from "../../framework/problem.ts";

/** True for this node's own service if it is meant only for other members: this node may not use it, and has no forward to it. */
export function isOnlyHosted(
  { connector, context, forwards }: Services,
  { name, peer }: Provided,
): boolean {
  if (peer !== context.net.self || connector.obstacle({ name, peer }) !== "forbidden") return false;
  return !forwards.some((forward) => forward.name === name && isSelected(forward, peer));
}

export function obstacleOf(services: Services, provided: Provided): Obstacle | undefined {
  if (!isOnlyHosted(services, provided)) return services.connector.obstacle(provided);
  return services.provider.down.some(({ name }) => name === provided.name)
    ? "unhealthy"
    : undefined;
}

export function isWorking(services: Services, provider: RegisteredProvider): boolean {
  return provider.up && provider.status === "alive" && obstacleOf(services, provider) === undefined;
}

/** Undefined if the selection leads to a provider that works. With `isForOwnUse`, it must also allow this node if this node hosts it. */
export function serviceProblem(
  services: Services,
  selection: Selection,
  isForOwnUse = false,
): Advice | undefined {
  const { bindings, connector, context } = services;
  const obstacle = (each: RegisteredProvider): Obstacle | undefined =>
    isForOwnUse ? connector.obstacle(each) : obstacleOf(services, each);
  const providers = bindings.providers(selection);
  if (providers.some((each) => isWorking(services, each) && obstacle(each) === undefined))
    return undefined;
  const lead = `service ${selectionText(selection, context)} cannot be used`;
  const provider = providers.find((each) => obstacle(each) === "forbidden") ?? providers[0];
  if (provider === undefined) {
    const { message, hint = "" } = bindings.noProvider(selection);
    return { message: `${lead}: ${message}`, fix: hint };
  }
  const { message, fix } = providerProblem(services, provider, obstacle(provider));
  const others = providers.length > 1 ? ", and no other provider works" : "";
  return { message: `${lead}: ${message}${others}`, fix };
}

function providerProblem(
  { context: { members, net } }: Services,
  provider: RegisteredProvider,
  obstacle: Obstacle | undefined,
): Advice {
  const { peer, status, found } = provider;
  const who = members.label(peer);
  if (status !== "alive" || obstacle === "unreachable")
    return {
      message: `${who} cannot be reached`,
      fix: `run: coterie ping ${memberArgument(who, peer)}`,
    };
  if (obstacle === "forbidden") {
    const self = memberArgument(members.label(net.self), net.self);
    const fix = `on ${who}, repeat the command that exposed it, and add: --allow ${self}`;
    return { message: `${who} does not allow this member to use it`, fix };
  }
  const why = found === undefined ? "the program does not accept connections" : findingText(found);
  return {
    message: `on ${who}, ${why}`,
    fix: `start or repair the program on ${who}`,
  };
}
