/**
 * What this node exposes and forwards, and the file `services.json` that stores it over restarts. Targets and access rules
 * are stored only there and never shared with other members.
 */
import { type Static, Type } from "typebox";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { type AllowRule, parseAllowRule } from "../../../membership/access.ts";
import { readJsonFile, writeJsonFile } from "../../framework/json-file.ts";
import { balancerPolicies, type BalancerPolicy } from "./balancer.ts";
import type { StoredBindings } from "./bindings.ts";
import { endpointText } from "../../../api/local-port.ts";
import {
  checkListenEndpoint,
  checkServiceName,
  checkTcpTarget,
  checkUnixPath,
  type ServiceTarget,
  type TcpEndpoint,
} from "./endpoint.ts";
import { settingsOf } from "./exposure-settings.ts";
import { isHostHeader } from "./gateway/host-header.ts";
import { type HealthCheck, parseHealthCheck } from "./health-check.ts";
import type { Lan } from "./lan/lans.ts";
import { serviceLimits } from "./limits.ts";
import { ServiceExpose, ServiceForward } from "./routes.ts";
import type { Selection } from "./selection.ts";

export type ExposedService = {
  readonly name: string;
  readonly target: ServiceTarget;
  readonly http: boolean;
  readonly allow: readonly AllowRule[];
  readonly health: HealthCheck | undefined;
  readonly hostHeader: string | undefined;
  readonly pool: boolean;
  /** The providers that the name led to when this node first exposed it. They are the ones that it joins with `pool`. */
  readonly predecessors: readonly PeerId[];
  readonly weight: number;
};

export type PortForward = Selection & {
  readonly listen: TcpEndpoint;
  readonly policy: BalancerPolicy;
  /** The LAN that it lets in. Such a forward is stored in `lan.json`. */
  readonly lan?: Lan | undefined;
};

export type LocalServices = {
  readonly exposed: readonly ExposedService[];
  readonly forwards: readonly PortForward[];
  /** Names of the shares on the gateway. */
  readonly shares: readonly string[];
  /** Undefined in a file of a release before 0.9.0. */
  readonly bindings: StoredBindings | undefined;
};

export const StoredForward = Type.Object({
  name: Type.String(),
  peer: Type.Optional(Type.String()),
  listen: ServiceForward.properties.listen,
  policy: ServiceForward.properties.policy,
});

export function storedForward(forward: PortForward): Static<typeof StoredForward> {
  const { name, peer, listen, policy } = forward;
  return { name, ...(peer !== undefined && { peer }), listen: endpointText(listen), policy };
}

const ServicesFile = Type.Object({
  version: Type.Enum([1, 2]),
  exposures: Type.Array(
    Type.Object({
      ...ServiceExpose.properties,
      name: Type.String(),
      predecessors: Type.Optional(Type.Array(Type.String())),
    }),
    { maxItems: serviceLimits.servicesPerNodeMax },
  ),
  forwards: Type.Array(StoredForward, { maxItems: serviceLimits.forwardsMax }),
  shares: Type.Optional(Type.Array(Type.String(), { maxItems: serviceLimits.servedSharesMax })),
  bindings: Type.Optional(Type.Record(Type.String(), Type.Array(Type.String()))),
});
export type ServicesFile = Static<typeof ServicesFile>;

/** Rejects with a coded error when any part of the file is invalid, because a part could expose more than intended. */
export async function readLocalServices(path: string): Promise<LocalServices> {
  const file = await readJsonFile(path, ServicesFile);
  const { exposures = [], forwards = [], shares = [], bindings } = file ?? {};
  return {
    exposed: exposures.map(({ name, predecessors = [], ...terms }) => {
      // The file has the default weight too, which says nothing about a pool.
      const { weight = 1, pool = weight > 1 } = terms;
      return { ...parseExposedService(name, { ...terms, pool }, storedRule), predecessors };
    }),
    forwards: forwards.map(({ name, peer, ...forward }) =>
      parseForward({ name, peer }, { ...forward, allowLan: false }),
    ),
    shares,
    bindings,
  };
}

export async function writeLocalServices(
  path: string,
  { exposed, forwards, shares, bindings = {} }: LocalServices,
): Promise<void> {
  const file: ServicesFile = {
    version: 2,
    exposures: exposed.map((service) => ({
      name: service.name,
      ...settingsOf(service),
      ...(service.predecessors.length > 0 && { predecessors: [...service.predecessors] }),
    })),
    forwards: forwards.filter(({ lan }) => lan === undefined).map(storedForward),
    ...(shares.length > 0 && { shares: [...shares] }),
    ...(forwards.length + Object.keys(bindings).length > 0 && {
      bindings: bindings as Record<string, PeerId[]>,
    }),
  };
  await writeJsonFile(path, file);
}

/** Throws `BAD_REQUEST`, `REFUSED` for a target on another machine, and what `parseRule` throws. */
export function parseExposedService(
  name: string,
  settings: ServiceExpose,
  parseRule: (text: string) => AllowRule,
): ExposedService {
  const { tcp, unix, remote, http = false, allow = [], hostHeader, weight = 1 } = settings;
  const { pool = settings.weight !== undefined } = settings;
  if (!pool && weight > 1) {
    throw new CoterieError("BAD_REQUEST", "a weight has no effect outside a pool", {
      hint: "leave out either the weight or `pool: false`",
    });
  }
  if (hostHeader !== undefined && !(http && isHostHeader(hostHeader))) {
    throw new CoterieError(
      "BAD_REQUEST",
      `cannot use the Host header ${JSON.stringify(hostHeader)}`,
      {
        hint: "give --http, and a host with an optional port, such as printer.lan:631",
      },
    );
  }
  return {
    name: checkServiceName(name),
    target: parseTarget(tcp, unix, remote),
    http,
    allow: allow.map(parseRule),
    health: parseHealthCheck(settings),
    hostHeader,
    pool,
    predecessors: [],
    weight,
  };
}

function parseTarget(
  tcp: string | undefined,
  unix: string | undefined,
  remote?: boolean,
): ServiceTarget {
  if ((tcp === undefined) === (unix === undefined)) {
    throw new CoterieError("BAD_REQUEST", "a service needs either a TCP or a unix target", {
      hint: "for example --tcp 127.0.0.1:3000, or --unix PATH",
    });
  }
  if (unix !== undefined) return { kind: "unix", path: checkUnixPath(unix) };
  return checkTcpTarget(tcp ?? "", remote);
}

/** Port 0 stands for any free port. Throws `BAD_REQUEST`, or `REFUSED` for a LAN address without `allowLan`. */
export function parseForward(
  { name, peer }: Selection,
  { listen, policy, allowLan }: ServiceForward,
): PortForward {
  return {
    name: checkServiceName(name),
    peer,
    listen: checkListenEndpoint(listen, "a forward", allowLan),
    policy: policy ?? balancerPolicies[0],
  };
}

/** Members are stored by peer id: a name could belong to another member by now. */
function storedRule(text: string): AllowRule {
  const rule = parseAllowRule(text);
  if (rule !== undefined) return rule;
  throw new CoterieError("BAD_FORMAT", `${JSON.stringify(text)} is not an access rule`);
}
