/**
 * Tells an empty log from one that has not arrived yet. Any writer with a copy can have created it offline, so each of them must say that
 * it has none. An answer counts only if both sides know the same writers, since a newcomer has yet to hear of some, and shards move.
 * A log arrives item by item, so it counts as complete only after an audit of the members that have it.
 */
import { encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { sha256 } from "../../../../core/identity.ts";
import { isNamespace, peerIdOf } from "../../../../core/ids.ts";
import type { MemberCalls, PeerId } from "../../../../core/ports.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { logKeyRef, logPages } from "../../../../crdt/log.ts";
import { isNothing } from "../../../../durability/amount.ts";
import { scopeDataId } from "../../../../durability/scope-data.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { callLimits, memberCalls } from "../../../framework/member-calls.ts";
import { memberName } from "../../../framework/namespace-errors.ts";
import { openNamespace } from "../../../framework/namespace-resolver.ts";
import { roomLimits } from "./limits.ts";
import { checkShared, policyOf } from "./access.ts";
import { decodeMessage, encodeMessage, RoomId, SearchAnswer, searchProtocol } from "./protocol.ts";
import type { AwaitedMember } from "../../../../api/log-schema.ts";

type Finding = AwaitedMember["reason"] | "lacks" | "delivered";

export class LogSearch {
  readonly stop: () => void;
  readonly #context: FeatureContext;
  readonly #calls: MemberCalls;

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#calls = memberCalls(context, searchProtocol);
    this.stop = this.#calls.serve(async (peer, request) => {
      const id = decodeMessage(RoomId, request);
      checkShared(context, id, peer);
      const hasLog = this.#hasLog(id);
      if (hasLog === undefined) throw new CoterieError("UNREACHABLE", "it has no copy");
      return encodeMessage({ hasLog, writers: this.#writersHash(id) });
    });
  }

  /** Yields the members that may have the log whenever they change, starting before any is asked. The last list is empty. */
  async *run(
    id: RoomId,
    signal: AbortSignal,
    hasArrived: () => boolean,
  ): AsyncGenerator<AwaitedMember[], void> {
    const findings = new Map<PeerId, Finding>();
    const turns = new Semaphore(roomLimits.searchesAtOnce);
    let writers = this.#writersHash(id);
    let awaited = this.#awaited(id, findings);
    let wasHere = false;
    yield awaited;
    while (awaited.length > 0) {
      const ask = async (peer: PeerId): Promise<unknown> =>
        findings.set(
          peer,
          await this.#ask(id, peer, writers, signal).catch(() => "unreachable" as const),
        );
      await Promise.all(awaited.map(({ peerId }) => turns.run(() => ask(peerId))));
      const isHere = this.#hasLog(id);
      // A node without a copy cannot audit, and relies on the holder that it reads from.
      const isComplete = isHere === undefined ? hasArrived() : isHere && isDelivered(findings);
      // A member that lacked the log may have created it since.
      if (writers !== this.#writersHash(id) || (isHere && !wasHere)) findings.clear();
      wasHere = isHere === true;
      writers = this.#writersHash(id);
      const before = JSON.stringify(awaited);
      awaited = isComplete ? [] : this.#awaited(id, findings);
      if (JSON.stringify(awaited) !== before) yield awaited;
      await this.#context.clock.sleep(roomLimits.searchAgainMs, signal);
    }
  }

  /** A member that the user has hidden counts as gone for good. */
  #awaited(id: RoomId, findings: ReadonlyMap<PeerId, Finding>): AwaitedMember[] {
    const { admission, members, net } = this.#context;
    return this.#writers(id).flatMap((peerId) => {
      // It stays among the writers, whose hash must equal that of earlier releases.
      if (isNamespace(id.ns) && admission.roster.isUntrusted(peerId)) return [];
      const reason =
        findings.get(peerId) ?? (members.status(peerId) === "alive" ? "asking" : "unreachable");
      if (reason === "lacks" || reason === "delivered") return [];
      if (peerId === net.self || members.isHidden(peerId)) return [];
      return { peerId, name: memberName(this.#context, peerId), reason };
    });
  }

  async #ask(id: RoomId, peer: PeerId, writers: string, signal: AbortSignal): Promise<Finding> {
    const { members } = this.#context;
    signal.throwIfAborted();
    checkShared(this.#context, id, peer);
    if (members.isDown(peer)) return "unreachable";
    const answer = decodeMessage(
      SearchAnswer,
      await this.#calls.call(peer, encodeMessage(id), signal),
    );
    if (answer.hasLog && this.#hasLog(id) === true) return this.#audit(id, peer, signal);
    return answer.hasLog || answer.writers !== writers ? "syncing" : "lacks";
  }

  /** Finds out whether this node's copy has all of a member's data. This also works with members that cannot be asked about one log. */
  async #audit(id: RoomId, peer: PeerId, signal: AbortSignal): Promise<Finding> {
    const { durability, publicData } = this.#context.node;
    const wanted = isNamespace(id.ns) ? publicData.id : scopeDataId(id.ns.slice(1));
    for await (const { dataSets } of durability.sync({
      copies: 0,
      members: [peer],
      select: (data) => data.id === wanted,
      timeoutMs: callLimits.callMsMax,
      signal,
    })) {
      const member = dataSets[0]?.members.find((each) => each.peer === peer);
      if (member === undefined) return "unreachable";
      if (member.offers !== undefined && isNothing(member.offers))
        return this.#hasLog(id) === true ? "delivered" : "lacks";
      if (member.contact === "offline") return "unreachable";
    }
    return "syncing";
  }

  /** Undefined on a member without a copy. */
  #hasLog({ ns, key }: RoomId): boolean | undefined {
    const { state, namespace } = isNamespace(ns)
      ? openNamespace(this.#context, { ns })
      : {
          state: this.#context.node.scopes.get(ns.slice(1))?.current.state,
          namespace: scopeNamespace,
        };
    return (
      state &&
      logPages(state, logKeyRef(namespace, key), { items: 1, bytes: Infinity }).next().done !== true
    );
  }

  #writers(id: RoomId): PeerId[] {
    const policy = policyOf(this.#context, id);
    if (!isNamespace(id.ns))
      return policy?.holders().filter((peer) => policy.accessOf(peer) === "write") ?? [];
    const standings = [...this.#context.admission.roster.standings.byKey.values()];
    return standings
      .flatMap((each) => (each.kind === "member" ? peerIdOf(each.grant.subject) : []))
      .toSorted();
  }

  #writersHash(id: RoomId): string {
    return sha256(encodeUtf8(this.#writers(id).join())).toHex();
  }
}

/** True if a member has sent all that it has, and no other is still sending. */
function isDelivered(findings: ReadonlyMap<PeerId, Finding>): boolean {
  const found = new Set(findings.values());
  return !found.has("syncing") && found.has("delivered");
}
