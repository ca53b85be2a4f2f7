/**
 * An untrusted member gets no records of services (registry.ts). So each provider keeps a link to those that its rules admit, and tells
 * them of just these services. The format is in docs/reference/formats/wire.md.
 */
import { BackgroundTask } from "../../../core/background-task.ts";
import { badFormat, encodeUtf8 } from "../../../core/codec.ts";
import { parseJsonFields } from "../../../core/value.ts";
import type { MemberCalls, PeerId } from "../../../core/ports.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { serviceLimits } from "./limits.ts";
import { parseServiceRecord, type ServiceRecord, type ServiceRegistry } from "./registry.ts";

type OffersDeps = FeatureContext & {
  readonly registry: ServiceRegistry;
  /** The services of this node that a member may use. */
  readonly providedTo: (peer: PeerId) => ReadonlyMap<string, ServiceRecord>;
};

const protocol = { purpose: "/coterie/service-offers/1.0.0" };
const retryMs = 1_000;

export class ServiceOffers {
  readonly #deps: OffersDeps;
  readonly #calls: MemberCalls;
  readonly #task: BackgroundTask;
  readonly #stopServing: () => void;
  /** What each neighbour was told since it connected. It forgets that when it restarts. */
  readonly #told = new Map<PeerId, string>();

  constructor(deps: OffersDeps) {
    this.#deps = deps;
    const { members, registry } = deps;
    this.#calls = memberCalls(deps, protocol);
    this.#task = new BackgroundTask(deps, {
      failure: "could not offer services to an untrusted member",
      work: (signal) => this.#tellAll(signal),
    });
    this.#stopServing = this.#calls.serve(async (peer, bytes) => {
      if (deps.state.isUntrusted) registry.setOffered(peer, decodeOffers(bytes));
      return new Uint8Array(0);
    });
    members.onChange((peers) => {
      for (const peer of peers) if (!members.isConnected(peer)) this.#told.delete(peer);
      this.update();
    });
  }

  update(): void {
    if (this.#deps.admission.roster.knowsUntrusted) this.#task.within(0);
  }

  async stop(): Promise<void> {
    this.#stopServing();
    await this.#task.stop();
  }

  async #tellAll(signal: AbortSignal): Promise<void> {
    const { admission, members, net, providedTo, state } = this.#deps;
    const untrusted = state.isUntrusted ? [] : admission.roster.untrustedMembers();
    const users = untrusted.filter((peer) => providedTo(peer).size > 0);
    net.keepConnected(users, "services");
    for (const peer of untrusted.filter((each) => members.isConnected(each))) {
      const text = JSON.stringify(Object.fromEntries(providedTo(peer)));
      if (this.#told.get(peer) === text) continue;
      this.#told.set(peer, text);
      await this.#calls.call(peer, encodeUtf8(text), signal).catch(() => {
        // The member may still be starting.
        this.#told.delete(peer);
        this.#task.backOff(retryMs);
      });
    }
  }
}

function decodeOffers(bytes: Uint8Array): Map<string, ServiceRecord> {
  const offers = Object.entries(parseJsonFields(bytes) ?? badFormat("the offers are invalid"));
  return new Map(
    offers.slice(0, serviceLimits.servicesPerNodeMax).flatMap(([name, fields]) => {
      const record = parseServiceRecord(encodeUtf8(JSON.stringify(fields)));
      return record === undefined ? [] : [[name, record] as const];
    }),
  );
}
