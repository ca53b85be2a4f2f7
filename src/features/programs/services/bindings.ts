/**
 * Remembers which providers each name leads to on this node, by the rules of pool.ts. Forwards, `service connect` and the gateway all ask
 * here. A name is bound at its first use. The binding ends when no member provides the name, unless a forward still relies on it.
 */
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { bindingFor, leadsTo, outsidePool } from "./pool.ts";
import type { RegisteredProvider, ServiceRegistry } from "./registry.ts";
import { providerNames, type Selection, selectionText } from "./selection.ts";

export type StoredBindings = Readonly<Record<string, readonly PeerId[]>>;

type BindingsDeps = Pick<FeatureContext, "members" | "net"> & {
  readonly registry: ServiceRegistry;
  /** The names that this node forwards without naming a member. */
  readonly forwarded: () => ReadonlySet<string>;
  readonly save: () => void;
};

export class ServiceBindings {
  readonly #deps: BindingsDeps;
  readonly #bound = new Map<string, readonly PeerId[]>();

  constructor(deps: BindingsDeps) {
    this.#deps = deps;
    deps.registry.onChange((names) => this.update(names));
  }

  get stored(): StoredBindings {
    return Object.fromEntries(this.#bound);
  }

  /** Call it once the forwards are known. Those of a release without bindings keep the providers that they have. */
  load(stored: StoredBindings | undefined): void {
    const { forwarded, registry, save } = this.#deps;
    for (const [name, peers] of Object.entries(stored ?? {})) this.#bound.set(name, peers);
    if (stored === undefined && forwarded().size > 0) {
      for (const name of forwarded()) if (registry.claims(name).length > 0) this.bindAll(name);
      save();
    }
    this.update(new Set([...this.#bound.keys(), ...forwarded()]));
  }

  /** Binds the forwarded ones of these names as soon as that is possible, and releases those that are no longer needed. */
  update(names: Iterable<string>): void {
    const { save } = this.#deps;
    const forwarded = this.#deps.forwarded();
    for (const name of names) {
      if (forwarded.has(name)) this.use({ name });
      else if (this.#isUnprovided(name) && this.#bound.delete(name)) save();
    }
  }

  /** An untrusted member knows only the services that were offered to it since its start. */
  #isUnprovided(name: string): boolean {
    const { members, net, registry } = this.#deps;
    return registry.claims(name).length === 0 && !members.isUntrusted(net.self);
  }

  /** Binds the name unless it is bound, ambiguous or without providers. */
  use({ name, peer }: Selection): void {
    if (peer !== undefined || this.#bound.has(name)) return;
    const claims = this.#deps.registry.claims(name);
    const binding = claims.length > 0 ? bindingFor(claims) : undefined;
    if (binding === undefined) return;
    this.#bound.set(name, binding);
    this.#deps.save();
  }

  /** Binds the name to all its present providers. The caller saves. */
  bindAll(name: string): void {
    const claims = this.#deps.registry.claims(name);
    this.#bound.set(name, bindingFor(claims) ?? outsidePool(claims));
  }

  /** Forgets a binding whose providers are all gone, once the user has removed its last forward. The caller saves. */
  release(name: string): void {
    if (!this.#deps.forwarded().has(name) && this.#claimsOf(name).length === 0)
      this.#bound.delete(name);
  }

  /** The other providers that the name leads to, which this node would join in a pool. */
  predecessors(name: string): PeerId[] {
    const binding = this.#bindingOf(name) ?? [];
    return this.#claimsOf(name)
      .map(({ peer }) => peer)
      .filter((peer) => binding.includes(peer) && peer !== this.#deps.net.self);
  }

  /** The providers that a connection may go to now. */
  providers(selection: Selection): RegisteredProvider[] {
    const all = this.#deps.registry.selected(selection);
    if (selection.peer !== undefined) return all;
    const binding = this.#bindingOf(selection.name);
    return binding === undefined ? [] : all.filter((provider) => leadsTo(binding, provider));
  }

  isAmbiguous({ name, peer }: Selection): boolean {
    return peer === undefined && this.#bindingOf(name) === undefined;
  }

  /** `CONFLICT` if members provide the name, but it leads to none of them until the user decides. */
  conflict(selection: Selection): CoterieError | undefined {
    const { name, peer } = selection;
    const claims = this.#deps.registry.claims(name);
    if (peer !== undefined || claims.length === 0 || this.#claimsOf(name).length > 0)
      return undefined;
    if (bindingFor(claims) === undefined) return this.ambiguity(name);
    const names = providerNames(claims, this.#deps);
    return new CoterieError(
      "CONFLICT",
      `the provider of ${name} that this node used is gone, and ${names} has not joined its pool`,
      { hint: `if the service has moved there, run: coterie service accept ${name}` },
    );
  }

  ambiguity(name: string): CoterieError {
    const claims = this.#deps.registry.claims(name);
    const example = quote(selectionText({ name, peer: claims[0]?.peer }, this.#deps));
    return new CoterieError(
      "CONFLICT",
      `several members provide ${name}, and are not one pool: ${providerNames(claims, this.#deps)}`,
      {
        hint: `name one, such as ${example}; if they are one service, expose each with --pool, or run: coterie service accept ${name} --all`,
      },
    );
  }

  /** Why `providers` is empty. */
  noProvider(selection: Selection): CoterieError {
    const { name, peer = this.#claimsOf(name)[0]?.peer } = selection;
    return this.conflict(selection) ?? this.#deps.registry.noProvider({ name, peer });
  }

  #bindingOf(name: string): readonly PeerId[] | undefined {
    return this.#bound.get(name) ?? bindingFor(this.#deps.registry.claims(name));
  }

  /** Those of the providers that the name leads to, online or not. */
  #claimsOf(name: string): RegisteredProvider[] {
    const binding = this.#bindingOf(name);
    if (binding === undefined) return [];
    return this.#deps.registry.claims(name).filter((claim) => leadsTo(binding, claim));
  }
}
