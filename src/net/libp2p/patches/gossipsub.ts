/** Hooks that gossipsub has neither events nor options for. */
import type { RPC } from "@chainsafe/libp2p-gossipsub/message";
import type { PeerId } from "@libp2p/interface";
import { type GossipRouter, gossipsubProtocol } from "../gossipsub.ts";

type RouterHooks = {
  /** Validators hear only of the first sender, but any sender of an announced batch can be asked for its body. */
  onDuplicate(from: string, id: string): void;
  /** The router drops these silently. */
  onMalformed(): void;
  /** No correct peer sends these. */
  onOversize(peer: PeerId): void;
  /** Drops messages before they are hashed and cached. The option `allowedTopics` would neither count them nor check more than the topic. */
  filter(from: PeerId, rpc: RPC): RPC;
};

/** Call it before the router starts. */
export function patchRouter(router: GossipRouter, hooks: RouterHooks): void {
  // `Libp2pPubSub` runs it when needed. A longer `heartbeatInterval` would also delay mesh repair and penalties
  router.runHeartbeat = () => undefined;
  // every release speaks it, and a stream without a choice of protocols opens without a round trip
  router.protocols = [gossipsubProtocol];
  const { score } = router;
  const duplicate = score.duplicateMessage.bind(score);
  const decode = router.decodeRpc.bind(router);
  const receive = router.handleReceivedRpc.bind(router);
  score.duplicateMessage = (from, id, topic) => {
    duplicate(from, id, topic);
    hooks.onDuplicate(from, id);
  };
  router.decodeRpc = (bytes) => {
    try {
      return decode(bytes);
    } catch (error) {
      hooks.onMalformed();
      throw error;
    }
  };
  // The router would forget the subscriptions of a peer that is still connected. A reset makes the peer open another stream.
  router.handlePeerReadStreamError = (error, peer, { rawStream }) => {
    rawStream.abort(error);
    if (error.name === "InvalidDataLengthError") hooks.onOversize(peer);
  };
  router.handleReceivedRpc = (from, rpc) => receive(from, hooks.filter(from, rpc));
}
