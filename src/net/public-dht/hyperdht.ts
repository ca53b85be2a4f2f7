/** The part of the `hyperdht` package that the child uses. The package has no types. */
import type { Duplex } from "node:stream";

export type KeyPair = { readonly publicKey: Buffer };
export type UdpAddress = { readonly host: string; readonly port: number };

export type DhtStream = Duplex & {
  readonly rawStream: { readonly remoteHost: string; readonly remotePort: number };
};

export interface DhtServer {
  readonly publicKey: Buffer;
  /** The brokers: DHT nodes that pass calls on, but no data. A reachable server lists itself too. */
  readonly relayAddresses: readonly UdpAddress[];
  /** Resolves even if no DHT node has answered. */
  listen(keyPair: KeyPair): Promise<unknown>;
  refresh(): void;
  close(): Promise<void>;
}

type ConnectOptions = {
  readonly keyPair: KeyPair;
  readonly localConnection: boolean;
  /** Gets both ends' outside addresses before a punch, and returns true to allow it. */
  holepunch(
    theirNat: number,
    ownNat: number,
    theirs: readonly UdpAddress[],
    own: readonly UdpAddress[] | null,
  ): boolean;
};

export interface HyperDht {
  /** `firewall` returns true to refuse a caller. */
  createServer(
    options: { firewall(caller: Buffer): Promise<boolean>; shareLocalAddress: boolean },
    onStream: (stream: DhtStream) => void,
  ): DhtServer;
  connect(publicKey: Buffer, options: ConnectOptions): DhtStream;
  /** Resolves with the latest value whose signature is valid. */
  mutableGet(publicKey: Buffer): Promise<{ seq: number; value: Buffer | null } | null>;
  mutablePut(keyPair: KeyPair, value: Buffer, options: { seq: number }): Promise<unknown>;
  /** Null behind a firewall. */
  remoteAddress(): UdpAddress | null;
  ping(node: UdpAddress, options?: { retry: boolean }): Promise<{ to: UdpAddress }>;
  on(event: "wakeup", handler: () => void): unknown;
  fullyBootstrapped(): Promise<void>;
  destroy(): Promise<void>;
}

export type HyperDhtClass = {
  new (options: object): HyperDht;
  /** Without a seed, the key pair is random. */
  keyPair(seed?: Buffer): KeyPair;
};

export type DhtAccess = Pick<HyperDhtClass, "keyPair"> & { readonly dht: HyperDht };
