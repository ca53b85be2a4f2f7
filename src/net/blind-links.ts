/** Enforces blind-list.ts where libp2p opens a stream, where gossipsub writes, and where the DHT sends or answers. */
import type { RPC } from "@chainsafe/libp2p-gossipsub/message";
import type { PeerId as Libp2pPeerId, StreamMiddleware } from "@libp2p/interface";
import { EventTypes, type QueryEvent } from "@libp2p/kad-dht";
import { CoterieError } from "../core/errors.ts";
import type { Metrics, PeerId } from "../core/ports.ts";
import { blindProtocols, blindPurposes, blindTopics } from "./blind-list.ts";
import type { Libp2pNode } from "./libp2p/libp2p.ts";
import type { NetDeps } from "./types.ts";

type DhtMessage = { readonly type?: string; readonly key?: Uint8Array };

/** A search for members names a peer id, of 38 bytes, or 32 random ones. The multihash of some content has 34. */
const isMemberSearch = ({ type, key }: DhtMessage): boolean =>
  type === "FIND_NODE" && (key?.length === 38 || key?.length === 32);

export class BlindLinks {
  readonly isClear: (peer: PeerId) => boolean;
  readonly #isUntrusted: (peer: PeerId) => boolean;
  readonly #self: PeerId;
  readonly #metrics: Metrics;
  readonly #protocols: readonly string[];
  readonly #topics: readonly string[];

  constructor({ gate, identity, network, metrics }: NetDeps) {
    this.isClear = (peer) => gate?.isClear?.(peer) ?? true;
    this.#isUntrusted = (peer) => gate?.isUntrusted?.(peer) === true;
    this.#self = identity.peer;
    this.#metrics = metrics;
    this.#protocols = blindProtocols(network.id);
    this.#topics = blindTopics(network.id);
  }

  allowsChannel(peer: PeerId, purpose: string, direction: "inbound" | "outbound"): boolean {
    if (this.isClear(peer)) return true;
    const answering = direction === "inbound" ? this.#self : peer;
    const who = blindPurposes.get(purpose);
    return who === "either" || who === (this.#isUntrusted(answering) ? "untrusted" : "trusted");
  }

  refusal(what: string): CoterieError {
    this.#metrics.count("trust.refused_blind");
    return new CoterieError("REFUSED", `an untrusted member takes no part in ${what}`);
  }

  /** Call it before the node starts. */
  guard(node: Libp2pNode): void {
    this.#guardStreams(node);
    this.#guardGossip(node);
    this.#guardDht(node);
  }

  /** libp2p runs this middleware for each inbound and outbound stream, before its first byte. */
  #guardStreams({ services: { inner } }: Libp2pNode): void {
    const others = inner.registrar.getMiddleware.bind(inner.registrar);
    inner.registrar.getMiddleware = (protocol) => {
      if (this.#protocols.includes(protocol)) return others(protocol);
      const check: StreamMiddleware = (stream, connection, next) => {
        if (!this.isClear(connection.remotePeer.toString())) throw this.refusal(protocol);
        next(stream, connection);
      };
      return [check, ...others(protocol)];
    };
  }

  /** The router writes only through these two methods. Filtering what it reads keeps such a peer out of the meshes too. */
  #guardGossip({ services: { gossip: router } }: Libp2pNode): void {
    const send = router.sendRpc.bind(router);
    const sendToAll = router.sendRpcInBatch.bind(router);
    const receive = router.handleReceivedRpc.bind(router);
    const limited = (peer: PeerId, rpc: RPC): RPC => (this.isClear(peer) ? rpc : this.#limit(rpc));
    router.sendRpc = (peer, rpc) => send(peer, limited(peer, rpc));
    router.handleReceivedRpc = (from, rpc) => receive(from, limited(from.toString(), rpc));
    router.sendRpcInBatch = (peers, rpc) => {
      const blind = [...peers].filter((peer) => !this.isClear(peer));
      for (const peer of blind) peers.delete(peer);
      sendToAll(peers, rpc);
      const part = blind.length > 0 ? this.#limit(rpc) : undefined;
      for (const peer of blind) if (part?.messages.length && send(peer, part)) peers.add(peer);
    };
  }

  #limit({ subscriptions, messages, control }: RPC): RPC {
    const isListed = (topic = ""): boolean => this.#topics.includes(topic);
    return {
      subscriptions: subscriptions.filter(({ topic }) => isListed(topic)),
      messages: messages.filter(({ topic }) => isListed(topic)),
      ...(control && {
        control: {
          graft: control.graft.filter(({ topicID }) => isListed(topicID)),
          prune: control.prune.filter(({ topicID }) => isListed(topicID)),
          ihave: [],
          iwant: [],
          idontwant: [],
        },
      }),
    };
  }

  #guardDht({ services: { dht } }: Libp2pNode): void {
    const { network, rpc } = dht as unknown as DhtInternals;
    const allows = (peer: Libp2pPeerId, message: DhtMessage): boolean =>
      isMemberSearch(message) || this.isClear(peer.toString());
    const refusal = (): CoterieError => this.refusal("searches for content");
    for (const method of ["sendRequest", "sendMessage"] as const) {
      const send = network[method].bind(network);
      network[method] = async function* (to, message, options) {
        const { path } = options;
        if (allows(to, message)) yield* send(to, message, options);
        else
          yield {
            name: "QUERY_ERROR",
            type: EventTypes.QUERY_ERROR,
            from: to,
            error: refusal(),
            path,
          };
      };
    }
    const handle = rpc.handleMessage.bind(rpc);
    rpc.handleMessage = (from, message) =>
      allows(from, message) ? handle(from, message) : Promise.reject(refusal());
  }
}

type DhtSend = (
  to: Libp2pPeerId,
  message: DhtMessage,
  options: Pick<Extract<QueryEvent, { name: "QUERY_ERROR" }>, "path">,
) => AsyncGenerator<QueryEvent, void>;

/** Members of kad-dht that its interface does not declare. */
type DhtInternals = {
  readonly network: { sendRequest: DhtSend; sendMessage: DhtSend };
  readonly rpc: { handleMessage(from: Libp2pPeerId, message: DhtMessage): Promise<unknown> };
};
