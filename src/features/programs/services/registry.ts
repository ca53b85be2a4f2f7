/**
 * The services of the network. Each member publishes a record for every service it provides in the shared state: namespace
 * `sys`, key `members/<peer id>/services/<name>`, which only that member can write.
 */
import { encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import type { PeerId } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { memberKey } from "../../../membership/metadata.ts";
import type { MemberStatus } from "../../../membership/effects.ts";
import { getRegister, registerEntry, registerKeys } from "../../../crdt/register.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { isDenied } from "../../../membership/access.ts";
import { isServiceName } from "./endpoint.ts";
import { isHostHeader } from "./gateway/host-header.ts";
import { type Finding, isFinding } from "./health-finding.ts";
import { serviceLimits } from "./limits.ts";
import type { Selection } from "./selection.ts";

const namespace = "sys";
const publishRetryMs = 2_000;

export type ServiceRecord = {
  readonly http: boolean;
  readonly weight: number;
  /** False while the provider's own health checks fail. */
  readonly up: boolean;
  /** Why they fail. */
  readonly found?: Finding | undefined;
  /** What gateways send as `Host` instead of their own. */
  readonly hostHeader?: string | undefined;
  /** See `Claim`. */
  readonly pool?: readonly PeerId[] | undefined;
};

export type RegisteredProvider = ServiceRecord & {
  readonly name: string;
  readonly peer: PeerId;
  readonly status: MemberStatus;
};

type RegistryContext = Pick<FeatureContext, "admission" | "members" | "net" | "node" | "state">;

/** Gets the names of the services whose records or providers changed. */
type RegistryListener = (services: ReadonlySet<string>) => void;

/** Indexes the records of all members. */
export class ServiceRegistry {
  readonly #context: RegistryContext;
  readonly #listeners = new Set<RegistryListener>();
  readonly #byService = new Map<string, Map<PeerId, ServiceRecord>>();
  readonly #byMember = new Map<PeerId, Map<string, ServiceRecord>>();

  constructor(context: RegistryContext) {
    this.#context = context;
    const { members, node, state } = context;
    this.#read(registerKeys(state, namespace, memberKey("")));
    node.onChange((changed) => this.#read(changed.map(({ key }) => key)), namespace);
    members.onChange((peers) => {
      this.#notify(new Set(peers.flatMap((peer) => [...(this.#byMember.get(peer)?.keys() ?? [])])));
    });
  }

  /** Returns a function that removes the listener. */
  onChange(listener: RegistryListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  names(): string[] {
    return [...this.#byService.keys()].toSorted();
  }

  /** Ordered by peer id, without members that are offline, untrusted, banned or were forgotten. */
  providers(name: string): RegisteredProvider[] {
    const all = [...(this.#byService.get(name)?.keys() ?? [])]
      .flatMap((peer) => this.provider(name, peer) ?? [])
      .toSorted((a, b) => (a.peer < b.peer ? -1 : 1));
    return sampleProviders(all, this.#context.net.self);
  }

  /** Like `providers`, but with members that are offline or banned, since they will be back. */
  claims(name: string): RegisteredProvider[] {
    const { admission, members } = this.#context;
    const { roster } = admission;
    return [...(this.#byService.get(name) ?? [])]
      .filter(([peer]) => roster.isMember(peer) && !roster.isUntrusted(peer))
      .filter(([peer]) => !members.isHidden(peer))
      .map(([peer, record]) => ({ ...record, name, peer, status: members.status(peer) }));
  }

  selected({ name, peer }: Selection): RegisteredProvider[] {
    return peer === undefined ? this.providers(name) : [this.provider(name, peer) ?? []].flat();
  }

  /** Why a service has no provider. */
  noProvider({ name, peer }: Selection): CoterieError {
    const { members } = this.#context;
    const hint = "list the services with: coterie service ls";
    if (peer === undefined)
      return new CoterieError("NOT_FOUND", `no member provides ${JSON.stringify(name)}`, { hint });
    const why =
      members.status(peer) === "offline"
        ? "is offline"
        : `does not provide ${JSON.stringify(name)}`;
    return new CoterieError("NOT_FOUND", `${members.label(peer)} ${why}`, { hint });
  }

  /** One of the `providers`. */
  provider(name: string, peer: PeerId): RegisteredProvider | undefined {
    if (this.#context.admission.roster.isUntrusted(peer)) return undefined;
    const record = this.#byService.get(name)?.get(peer);
    const status = this.#context.members.status(peer);
    const isUsable = record !== undefined && status !== "offline" && !isDenied(peer, this.#context);
    return isUsable ? { ...record, name, peer, status } : undefined;
  }

  /** The records that this node has published. */
  localRecords(): ReadonlyMap<string, ServiceRecord> {
    return new Map(this.#byMember.get(this.#context.net.self));
  }

  /** Replaces a provider's records on an untrusted member, which gets them by offers.ts. */
  setOffered(peer: PeerId, records: ReadonlyMap<string, ServiceRecord>): void {
    const names = [...(this.#byMember.get(peer)?.keys() ?? []), ...records.keys()];
    for (const service of names.filter(isServiceName)) {
      setRecord(this.#byService, service, peer, records.get(service));
      setRecord(this.#byMember, peer, service, records.get(service));
    }
    this.#notify(new Set(names));
  }

  /** Updates the records with these keys. */
  #read(keys: Iterable<string>): void {
    const changed = new Set<string>();
    for (const key of keys) {
      const [, peer, service] = /^members\/([^/]+)\/services\/([^/]+)$/.exec(key) ?? [];
      if (peer === undefined || service === undefined || !isServiceName(service)) continue;
      const value = getRegister(this.#context.state, namespace, key)?.value;
      const record = value && parseServiceRecord(value.bytes);
      if (record !== undefined && this.#hasTooMany(peer, service)) continue;
      setRecord(this.#byService, service, peer, record);
      setRecord(this.#byMember, peer, service, record);
      changed.add(service);
    }
    this.#notify(changed);
  }

  /** No honest member has more. All of these records are in memory. */
  #hasTooMany(peer: PeerId, service: string): boolean {
    const known = this.#byMember.get(peer) ?? new Map<string, ServiceRecord>();
    return known.size >= serviceLimits.servicesPerNodeMax && !known.has(service);
  }

  #notify(services: ReadonlySet<string>): void {
    if (services.size > 0) for (const listener of this.#listeners) listener(services);
  }
}

/** Of too many providers, each node takes those from its own id on, so that all get traffic. Keeps their order by id. */
export function sampleProviders<T extends { readonly peer: PeerId }>(
  sorted: readonly T[],
  self: PeerId,
): T[] {
  const first = Math.max(
    0,
    sorted.findIndex(({ peer }) => peer >= self),
  );
  const { length } = sorted;
  return sorted.filter(
    (_, at) => (at - first + length) % length < serviceLimits.serviceProvidersMax,
  );
}

/** Sets or removes a record in an index of two levels. */
function setRecord(
  index: Map<string, Map<string, ServiceRecord>>,
  outer: string,
  inner: string,
  record: ServiceRecord | undefined,
): void {
  const records = index.get(outer) ?? new Map<string, ServiceRecord>();
  if (record === undefined) records.delete(inner);
  else records.set(inner, record);
  if (records.size > 0) index.set(outer, records);
  else index.delete(outer);
}

type RegistrarDeps = Pick<FeatureContext, "clock" | "log" | "net" | "node"> & {
  readonly registry: ServiceRegistry;
  /** The services that this node provides now. */
  readonly provided: () => ReadonlyMap<string, ServiceRecord>;
};

/** Publishes the records of this node's services, and retries until the shared state matches what the node provides. */
export class ServiceRegistrar {
  readonly #deps: RegistrarDeps;
  #work: Promise<void> = Promise.resolve();
  #cancelRetry: (() => void) | undefined;
  #stopped = false;

  constructor(deps: RegistrarDeps) {
    this.#deps = deps;
  }

  /** Resolves when the records are written. Rejects when they could not be, and retries in the background. */
  publish(): Promise<void> {
    const work = this.#work.then(() => this.#publish());
    this.#work = work.catch(() => undefined); // the caller handles the error
    return work;
  }

  /** Publishes in the background. */
  publishSoon(): void {
    this.publish().catch((error: unknown) => {
      const { code, message: reason } = toCoterieError(error);
      this.#deps.log.warn("could not publish the services of this node; retrying", {
        code,
        reason,
      });
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelRetry?.();
  }

  async #publish(): Promise<void> {
    if (this.#stopped) return;
    const [published, provided] = [this.#deps.registry.localRecords(), this.#deps.provided()];
    try {
      for (const name of published.keys()) {
        if (!provided.has(name)) await this.#write(name, undefined);
      }
      for (const [name, record] of provided) {
        const text = formatServiceRecord(record);
        const known = published.get(name);
        if (known === undefined || formatServiceRecord(known) !== text) {
          await this.#write(name, text);
        }
      }
    } catch (error) {
      this.#cancelRetry?.();
      this.#cancelRetry = this.#deps.clock.after(publishRetryMs, () => this.publishSoon());
      throw error;
    }
  }

  async #write(service: string, text: string | undefined): Promise<void> {
    const { net, node } = this.#deps;
    const key = `${memberKey(net.self)}/services/${service}`;
    const value =
      text === undefined ? undefined : { kind: "json" as const, bytes: encodeUtf8(text) };
    await node.write(namespace, [registerEntry(key, value)]);
  }
}

function formatServiceRecord({ http, weight, up, found, hostHeader, pool }: ServiceRecord): string {
  return JSON.stringify({ http, weight, up, found, hostHeader, pool });
}

/** Undefined for anything that is not a JSON object. Invalid fields get their defaults, and unknown ones are ignored. */
export function parseServiceRecord(bytes: Uint8Array): ServiceRecord | undefined {
  if (bytes.length > limits.valueBytesMax) return undefined;
  const record = parseJsonFields(bytes);
  if (record === undefined) return undefined;
  const { http, weight, up, found, hostHeader } = record;
  // A record that 0.8.0 wrote has only a weight, which implies the pool. An upgraded provider does not rewrite it.
  const { pool = isWeight(weight) && weight > 1 ? [] : undefined } = record;
  return {
    http: http === true,
    weight: isWeight(weight) ? weight : 1,
    up: up !== false,
    ...(up === false && isFinding(found) && { found }),
    ...(isHostHeader(hostHeader) && { hostHeader }),
    ...(Array.isArray(pool) && {
      pool: pool.slice(0, serviceLimits.poolJoinsMax).filter((peer) => typeof peer === "string"),
    }),
  };
}

function isWeight(value: unknown): value is number {
  return (
    Number.isInteger(value) && Number(value) >= 1 && Number(value) <= serviceLimits.serviceWeightMax
  );
}
