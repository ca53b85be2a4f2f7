/** Decides whether this node can use a service, and says why not. `service ls`, `service status`, `status` and `doctor` all derive from it. */
import { memberArgument } from "../../../cli/member-argument.ts";
import { findingText } from "./health-finding.ts";
import type { RegisteredProvider } from "./registry.ts";
import { type Selection, selectionText } from "./selection.ts";
import type { Services } from "./services.ts";

export type ServiceProblem = { readonly message: string; readonly fix: string };

export function isWorking({ connector }: Services, provider: RegisteredProvider): boolean {
  return provider.up && provider.status === "alive" && connector.obstacle(provider) === undefined;
}

/** Undefined if the selection leads to a provider that works for this node. */
export function serviceProblem(
  services: Services,
  selection: Selection,
): ServiceProblem | undefined {
  const { bindings, connector, context } = services;
  const providers = bindings.providers(selection);
  if (providers.some((provider) => isWorking(services, provider))) return undefined;
  const lead = `service ${selectionText(selection, context)} cannot be used`;
  const provider =
    providers.find((each) => connector.obstacle(each) === "forbidden") ?? providers[0];
  if (provider === undefined) {
    const { message, hint = "" } = bindings.noProvider(selection);
    return { message: `${lead}: ${message}`, fix: hint };
  }
  const { message, fix } = providerProblem(services, provider);
  const others = providers.length > 1 ? ", and no other provider works" : "";
  return { message: `${lead}: ${message}${others}`, fix };
}

function providerProblem(
  { connector, context: { members, net } }: Services,
  provider: RegisteredProvider,
): ServiceProblem {
  const { peer, status, found } = provider;
  const who = members.label(peer);
  const obstacle = connector.obstacle(provider);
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
