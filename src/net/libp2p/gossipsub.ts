/**
 * The configuration of gossipsub 17. Messages are not signed by gossipsub, since our batches contain the signatures of their
 * authors, and their ids are hashes of their content. Lazy gossip (IHAVE and IWANT) is off: reconciliation repairs losses
 * anyway, and under load the same bytes would be requested twice and sent in one message of any size.
 *
 * Peer scores (gossipsub v1.1 specification, "Peer scoring") suit a private network. Time in the mesh and first deliveries
 * earn a little, invalid messages cost much. Mesh delivery rates do not count, because a quiet group has none. The gate admits
 * only members, so nothing else lowers a score.
 */
import { gossipsub, type GossipSub, StrictNoSign } from "@chainsafe/libp2p-gossipsub";
import type { RPC } from "@chainsafe/libp2p-gossipsub/message";
import type { PeerScoreParams, TopicScoreParams } from "@chainsafe/libp2p-gossipsub/score";
import type { Connection, PeerId, Stream } from "@libp2p/interface";
import { BinaryWriter } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { netLimits } from "../limits.ts";

/** Scores decay in steps, each of which wakes the process. The factors below are per second. */
const decaySeconds = 10;

/**
 * Four rejected messages on a topic within one step pass the default graylist threshold of -80, and three never do. They cost their
 * number squared, times the weight. Against that counts what the peer has earned: up to 16 on each of the three topics.
 */
export const topicScoreParams: TopicScoreParams = {
  topicWeight: 1,
  timeInMeshWeight: 0.01,
  timeInMeshQuantum: 1_000,
  timeInMeshCap: 600,
  firstMessageDeliveriesWeight: 0.5,
  firstMessageDeliveriesDecay: 0.9 ** decaySeconds,
  firstMessageDeliveriesCap: 20,
  meshMessageDeliveriesWeight: 0,
  meshMessageDeliveriesDecay: 0.5,
  meshMessageDeliveriesCap: 1,
  meshMessageDeliveriesThreshold: 1,
  meshMessageDeliveriesWindow: 10,
  meshMessageDeliveriesActivation: 5_000,
  meshFailurePenaltyWeight: 0,
  meshFailurePenaltyDecay: 0.5,
  invalidMessageDeliveriesWeight: -8.5,
  invalidMessageDeliveriesDecay: 0.95 ** decaySeconds,
};

const peerScoreParams: Partial<PeerScoreParams> = {
  decayInterval: decaySeconds * 1_000,
  topicScoreCap: 20,
  // A whole office may share one public address.
  IPColocationFactorWeight: 0,
  // A member that restarts forgets its backoffs, and grafts too early.
  behaviourPenaltyWeight: 0,
  // The router resets the score of a peer that returns, so a retained one has no use.
  retainScore: 0,
};

type RouterStream = { readonly rawStream: Stream; close(): Promise<void> };

/** The router with members that its interface does not declare; a test checks them. */
export type GossipRouter = GossipSub & {
  readonly peers: ReadonlyMap<string, PeerId>;
  readonly streamsOutbound: Map<string, RouterStream>;
  readonly streamsInbound: ReadonlyMap<string, RouterStream>;
  /** The subscribers of each topic. */
  readonly topics: ReadonlyMap<string, ReadonlySet<string>>;
  /** The time until which a peer may not be grafted, by topic and peer. */
  readonly backoff: ReadonlyMap<string, Map<string, number>>;
  readonly score: {
    readonly params: PeerScoreParams;
    /** Called for every copy after the first; `id` comes from `msgIdToStrFn`. */
    duplicateMessage(from: string, id: string, topic: string): void;
  };
  readonly opts: { readonly Dlo: number; Dhi: number };
  readonly mesh: ReadonlyMap<string, ReadonlySet<string>>;
  protocols: string[];
  /** Calls `heartbeat`, and sets a timer for the next one. */
  runHeartbeat(): void;
  heartbeat(): Promise<void>;
  getMeshPeers(topic: string): string[];
  decodeRpc(bytes: Uint8Array): RPC;
  handlePeerReadStreamError(error: Error, peer: PeerId, stream: RouterStream): void;
  isStarted(): boolean;
  getScore(peer: string): number;
  /** Adds the peer, and opens a stream to it unless there is one. */
  onPeerConnected(peer: PeerId, connection: Connection): void;
  removePeer(peer: PeerId): void;
  onIncomingStream(stream: Stream, connection: Connection): void;
  createOutboundStream(peer: PeerId, connection: Connection): Promise<void>;
  sendSubscriptions(peer: string, topics: string[], subscribe: boolean): void;
  addToMesh(peer: string, topic: string): void;
  sendRpc(peer: string, rpc: RPC): boolean;
  /** Removes the peers that it cannot send to. */
  sendRpcInBatch(peers: Set<string>, rpc: RPC): void;
  sendGraft(peer: string, topics: string[]): void;
  handleGraft(peer: string, grafts: RPC.ControlGraft[]): Promise<RPC.ControlPrune[]>;
  handleReceivedRpc(from: PeerId, rpc: RPC): Promise<void>;
};

export const gossipsubProtocol = "/meshsub/1.2.0";
const messageIdBytes = 20;

/** The first 20 bytes of SHA-256(length-prefixed topic, data). */
export function messageId(message: { topic: string; data: Uint8Array }): Uint8Array {
  const named = new BinaryWriter().prefixedText(message.topic).bytes(message.data);
  return sha256(named.finish()).subarray(0, messageIdBytes);
}

/** A message id as a key in the tables of the router. */
export function messageIdText(id: Uint8Array): string {
  return Buffer.from(id).toString("latin1");
}

export const createGossipRouter = gossipsub({
  globalSignaturePolicy: StrictNoSign,
  msgIdFn: messageId,
  msgIdToStrFn: messageIdText,
  seenTTL: netLimits.gossipSeenMs,
  emitSelf: false,
  allowPublishToZeroTopicPeers: true,
  ignoreDuplicatePublishError: true,
  fallbackToFloodsub: false,
  floodPublish: false,
  batchPublish: true,
  tagMeshPeers: false,
  doPX: false,
  // a node receives one copy of each message from every peer of its mesh, which is most of the CPU time of gossip;
  // reconciliation repairs what a smaller mesh loses
  D: 4,
  Dlo: 3,
  Dhi: 8,
  Dscore: 2,
  Dout: 1,
  Dlazy: 0,
  gossipFactor: 0,
  // only lazy gossip reads the message cache
  mcacheLength: 1,
  mcacheGossip: 1,
  // a small duplicate costs less than IDONTWANT messages to all peers
  idontwantMinDataSize: 4_096,
  maxInboundDataLength: netLimits.gossipRpcBytesMax,
  decodeRpcLimits: {
    maxSubscriptions: netLimits.gossipRpcEntriesMax,
    maxMessages: netLimits.gossipRpcEntriesMax,
    maxIhaveMessageIDs: netLimits.gossipRpcEntriesMax,
    maxIwantMessageIDs: netLimits.gossipRpcEntriesMax,
    maxIdontwantMessageIDs: netLimits.gossipRpcEntriesMax,
    maxControlMessages: netLimits.gossipRpcEntriesMax,
    maxPeerInfos: netLimits.gossipRpcEntriesMax,
  },
  maxOutboundBufferSize: netLimits.gossipQueueBytesMax,
  maxInboundStreams: 4,
  maxOutboundStreams: 4,
  maxTopicBytesPerPeer: 512 * 1_024,
  scoreParams: peerScoreParams,
});
