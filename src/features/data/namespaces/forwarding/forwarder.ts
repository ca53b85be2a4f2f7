/** Sends the requests for a sharded namespace to one of its holders, and stays with that one while it answers. */
import type { ApiRequest, Reply, Route } from "../../../../api/route.ts";
import { ProviderAgent, TunnelSocket } from "../../../../api/tunnel-agent.ts";
import { withDeadline } from "../../../../core/concurrency.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { parsePrivateName } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { Policy } from "../../../../private-namespaces/policy.ts";
import { dialTimeMs } from "../../../../membership/dial-time.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { memberName, noHolder, refusal } from "../../../framework/namespace-errors.ts";
import { answersHere, findBound } from "../../../framework/namespace-resolver.ts";
import { askHolder, NotDone } from "./holder-request.ts";
import { accessFor, forwardPurpose, isDataRoute } from "./protocol.ts";

type AnyRequest = ApiRequest<string, unknown, unknown>;

const connectMs = 5_000;
/** While a copy moves, the list of holders can be a moment behind. */
const rounds = { count: 4, pauseMs: 300 };

export class Forwarder {
  readonly #context: FeatureContext;
  readonly #agents = new Map<PeerId, ProviderAgent>();
  /** By the id of the namespace. */
  readonly #lastAsked = new Map<string, PeerId>();

  constructor(context: FeatureContext) {
    this.#context = context;
  }

  /** Undefined if this node answers the request itself. */
  intercept(route: Route, request: AnyRequest): Promise<Reply> | undefined {
    const { ns = "" } = request.params as { readonly ns?: string };
    const name = ns.startsWith("@") && isDataRoute(route) ? parsePrivateName(ns) : undefined;
    const policy = name && name.setAside === undefined ? findBound(this.#context, name) : undefined;
    if (policy?.sharding === undefined || answersHere(this.#context, policy, accessFor(route)))
      return undefined;
    const { scopes } = this.#context.node;
    const access = policy.accessOf(scopes.self);
    if (access === "none" && scopes.get(policy.id) !== undefined) return undefined; // it can be exported
    if (access !== "write" && access !== accessFor(route)) {
      throw refusal(this.#context, policy, accessFor(route));
    }
    return this.#forward(policy, route, request);
  }

  stop(): void {
    for (const agent of this.#agents.values()) agent.destroy();
  }

  async #forward({ id, genesis }: Policy, route: Route, request: AnyRequest): Promise<Reply> {
    const { clock, metrics, net, node } = this.#context;
    const sent = { ...request, params: { ...request.params, ns: `@${genesis.name}.${id}` } };
    const failures = new Map<PeerId, string>();
    for (let round = 1; ; round++) {
      const policy = node.scopes.policies.get(id)!;
      if (answersHere(this.#context, policy, accessFor(route))) return route.handle(request);
      const holders = this.#holdersOf(policy, accessFor(route));
      for (const peer of holders) {
        try {
          metrics.count("scopes.forwarded");
          const reply = await this.#ask(peer, route, sent);
          this.#lastAsked.set(id, peer);
          return reply;
        } catch (error) {
          if (!(error instanceof NotDone)) throw error;
          failures.set(peer, `${memberName(this.#context, peer)}: ${error.message}`);
        }
      }
      if (round === rounds.count) throw noHolder(this.#context, policy, [...failures.values()]);
      if (round === 1) for (const peer of policy.holders()) net.retryPaths(peer);
      await clock.sleep(rounds.pauseMs, request.signal);
    }
  }

  /** The one that was asked last, then writers, those that are staying, and the nearest first. */
  #holdersOf(policy: Policy, needed: "read" | "write"): PeerId[] {
    const { members, net, node } = this.#context;
    const last = this.#lastAsked.get(policy.id);
    const answers = (peer: PeerId): boolean =>
      needed === "read" ? policy.copies.get(peer)!.isReady : policy.isReadyWriter(peer);
    const usable = policy
      .holders()
      .filter((peer) => peer !== net.self && answers(peer) && !this.#context.members.isDown(peer));
    if (last !== undefined && usable.includes(last) && members.status(last) === "alive") {
      return [last, ...usable.filter((peer) => peer !== last)];
    }
    const chosen = node.scopes.placer.chosen(policy);
    const costOf = (peer: PeerId): number =>
      1e6 * Number(members.status(peer) !== "alive") +
      2e5 * Number(!policy.isReadyWriter(peer)) +
      1e5 * Number(!chosen.includes(peer)) +
      (net.roundTripMs(peer) || 1e4);
    return usable.toSorted((a, b) => costOf(a) - costOf(b));
  }

  /** Gives up once the holder counts as failed, which is long before a connection does. */
  #ask(peer: PeerId, route: Route, request: AnyRequest): Promise<Reply> {
    const { members } = this.#context;
    return askHolder(this.#agentOf(peer), route, request, (giveUp) =>
      members.onChange(() => {
        if (members.isDown(peer)) giveUp(new CoterieError("UNREACHABLE", "it is down"));
      }),
    );
  }

  #agentOf(peer: PeerId): ProviderAgent {
    const { clock, members, net } = this.#context;
    const open = async (): Promise<TunnelSocket> => {
      const withinMs = connectMs + 3 * net.roundTripMs(peer) + dialTimeMs(members, [peer]);
      const dial = (inTime: AbortSignal) => net.bulk.open(peer, forwardPurpose, inTime, "libp2p");
      const channel = await withDeadline(clock, withinMs, undefined, dial, "it does not answer");
      return new TunnelSocket(channel);
    };
    return this.#agents.getOrInsertComputed(peer, () => new ProviderAgent(clock, open));
  }
}
