/** Channels and a DHT in memory, over which the real fetcher and server of blocks talk. */
import { CoterieError } from "../../../src/core/errors.ts";
import type { BulkChannel, BulkHandler, BulkNet, Providers } from "../../../src/core/ports.ts";
import { keyString } from "../../../src/features/files/transfer/cid.ts";
import { channelPair, type TunnelChannel } from "../../../src/features/programs/services/tunnel.ts";

type Host = { readonly provided: Set<string>; handler?: BulkHandler };

export class Wires {
  readonly #hosts = new Map<string, Host>();

  /** The member is reachable from `bulk.on` until it calls the function that this returns. */
  netOf(self: string): { self: string; bulk: BulkNet; providers: Providers } {
    const hosts = this.#hosts;
    const host: Host = { provided: new Set() };
    return {
      self,
      bulk: {
        on: (_purpose, handler) => {
          hosts.set(self, Object.assign(host, { handler }));
          return () => void hosts.delete(self);
        },
        open: async (peer, purpose) => {
          const handler = hosts.get(peer)?.handler;
          if (handler === undefined) throw new CoterieError("UNREACHABLE", "it does not answer");
          const [ours, theirs] = connect(self, peer, purpose);
          handler.handle(theirs);
          return ours;
        },
      },
      providers: {
        provide: async (hash) => void host.provided.add(keyString(hash)),
        withdraw: (hash) => void host.provided.delete(keyString(hash)),
        async *find(hash) {
          for (const [peer, { provided }] of hosts)
            if (peer !== self && provided.has(keyString(hash))) yield peer;
        },
      },
    };
  }
}

function connect(self: string, other: string, purpose: string): [BulkChannel, BulkChannel] {
  const closed = Promise.withResolvers<void>();
  let ends = 0;
  const side = (tunnel: TunnelChannel, peer: string): BulkChannel => ({
    peer,
    purpose,
    transport: "direct",
    bytesIn: 0,
    bytesOut: 0,
    chunks: tunnel.chunks,
    write: (bytes) => tunnel.write(new Uint8Array(bytes)),
    end: async () => {
      await tunnel.end();
      if (++ends === 2) closed.resolve();
    },
    abort: () => {
      tunnel.abort(new CoterieError("UNREACHABLE", "the channel was reset"));
      closed.resolve();
    },
    onClose: (handler) => void closed.promise.then(handler),
  });
  const [ours, theirs] = channelPair(self);
  return [side(ours, other), side(theirs, self)];
}
