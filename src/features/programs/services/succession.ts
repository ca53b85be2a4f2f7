/** Where this node's services and forwards name a member, and which services that member provides. */
import { commandOf } from "../../../cli/next-steps.ts";
import { endpointText } from "../../../api/local-port.ts";
import { durationText } from "../../../core/units.ts";
import type { Mention, Succession } from "../../framework/succession.ts";
import { settingsOf } from "./exposure-settings.ts";
import type { ExposedService, PortForward } from "./local-services.ts";
import type { Services } from "./services.ts";

export function serviceMentions(services: Services, succession: Succession): Mention[] {
  const { exposed, forwards, registry } = services;
  const { peer, successor } = succession;
  const provided = registry
    .names()
    .flatMap((name) => registry.claims(name).filter((claim) => claim.peer === peer));
  return [
    ...exposed
      .values()
      .filter(({ allow }) => allow.some((rule) => rule.kind === "member" && rule.peer === peer))
      .map((service) => ({
        what: `its access to the service ${service.name}`,
        command: exposeCommand(service, succession),
      })),
    ...forwards
      .filter((forward) => forward.peer === peer)
      .map((forward) => ({
        what: `the forward from ${endpointText(forward.listen)} to its service ${forward.name}`,
        command: forwardCommands(forward, successor),
      })),
    ...provided.map(({ name, http, pool }) => ({
      what: `its service ${name}${pool ? "" : `, which each user must then take with "service accept ${name}"`}`,
      command: commandOf(
        "service",
        "expose",
        name,
        ...optionWords({ tcp: "PORT", http, pool: pool !== undefined, allow: "MEMBER" }),
      ),
      onSuccessor: true,
    })),
  ];
}

/** `service expose` replaces all settings, so the command repeats them. */
function exposeCommand(service: ExposedService, { replaceIn }: Succession): string {
  const {
    allow = [],
    healthCodes,
    healthTimeoutMs,
    hostHeader,
    weight,
    ...rest
  } = settingsOf(service);
  const options = optionWords({
    ...rest,
    "health-codes": healthCodes,
    "health-timeout": healthTimeoutMs === undefined ? undefined : durationText(healthTimeoutMs),
    "host-header": hostHeader,
    weight: weight === 1 ? undefined : weight,
  });
  const rules = replaceIn(allow)
    .toSorted()
    .flatMap((rule) => ["--allow", rule]);
  return commandOf("service", "expose", service.name, ...options, ...rules);
}

function forwardCommands({ name, listen, lan }: PortForward, successor: string): string {
  const at = ["--listen", endpointText(listen)];
  const remove = commandOf("service", "forward", name, ...at, "--remove");
  const allowLan = lan === undefined ? [] : ["--allow-lan"];
  return `${remove}; ${commandOf("service", "forward", `${name}@${successor}`, ...at, ...allowLan)}`;
}

function optionWords(options: Record<string, string | number | boolean | undefined>): string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === false) return [];
    return value === true ? [`--${name}`] : [`--${name}`, String(value)];
  });
}
