/** Records the requests of one search for providers, from the events of kad-dht. */
import type { QueryEvent } from "@libp2p/kad-dht";
import type { Clock, PeerId } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { ProviderStep, Referral } from "../types.ts";
import { distanceTo, type Progress } from "./provider-records.ts";

type ProviderStepsDeps = {
  readonly self: PeerId;
  readonly clock: Clock;
  readonly hash: Uint8Array;
  /** The peers with which kad-dht begins. */
  readonly firstPeers: readonly PeerId[];
};

const unreferred: Referral = { hop: 1, namedBy: null };

export class ProviderSteps {
  /** In the order of their answers. */
  readonly steps: ProviderStep[] = [];
  readonly #deps: ProviderStepsDeps;
  readonly #referrals: Map<PeerId, Referral>;

  constructor(deps: ProviderStepsDeps) {
    this.#deps = deps;
    this.#referrals = new Map(deps.firstPeers.map((peer) => [peer, unreferred]));
    this.#referrals.set(deps.self, { hop: 0, namedBy: null });
  }

  /** Returns the option for the requests of kad-dht's lookup, or for those to the closest members. */
  watch(route: ProviderStep["route"]): Progress {
    const { clock } = this.#deps;
    const askedAtMs = new Map<PeerId, number>();
    const onEvent = (event: QueryEvent): void => {
      const nowMs = clock.monotonicMs();
      if (event.name === "DIAL_PEER") askedAtMs.set(event.peer.toString(), nowMs);
      if (event.name !== "PEER_RESPONSE" && event.name !== "QUERY_ERROR") return;
      const asked = event.from.toString();
      const referral = (route === "lookup" && this.#referrals.get(asked)) || unreferred;
      const step = { ...referral, asked, route, tookMs: nowMs - (askedAtMs.get(asked) ?? nowMs) };
      if (event.name === "QUERY_ERROR") {
        this.steps.push({ ...step, providers: null, otherPeers: 0 });
        return;
      }
      const [providers, others] = [idsOf(event.providers), idsOf(event.closer)];
      this.steps.push({ ...step, providers, otherPeers: others.length });
      if (route === "lookup") this.#refer(others, asked, referral.hop + 1);
    };
    // libp2p reports the progress of its dials through the same option.
    return { onProgress: ({ detail }) => void (isQueryEvent(detail) && onEvent(detail)) };
  }

  /** kad-dht follows an answer only to peers that are closer than the one that gave it. */
  #refer(named: readonly PeerId[], namedBy: PeerId, hop: number): void {
    const distanceOf = distanceTo(this.#deps.hash);
    const limit = distanceOf(namedBy);
    for (const peer of named) {
      if (!this.#referrals.has(peer) && Buffer.compare(distanceOf(peer), limit) < 0)
        this.#referrals.set(peer, { hop, namedBy });
    }
  }
}

function idsOf(peers: readonly { readonly id: { toString(): PeerId } }[]): PeerId[] {
  return peers.slice(0, netLimits.dhtAnswerPeersMax).map(({ id }) => id.toString());
}

function isQueryEvent(detail: unknown): detail is QueryEvent {
  return typeof detail === "object" && detail !== null && "name" in detail;
}
