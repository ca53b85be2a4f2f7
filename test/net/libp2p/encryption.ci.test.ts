/** A node that holds no valid ticket gets no application stream (law 4). */
import { createDecipheriv, hkdfSync } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { identify } from "@libp2p/identify";
import type { Libp2p } from "@libp2p/interface";
import { noise } from "@libp2p/noise";
import { defaultCrypto } from "@libp2p/noise/crypto";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { createLibp2p, type Libp2pOptions } from "libp2p";
import { expect, onTestFinished, test } from "vitest";
import { concatBytes } from "../../../src/core/codec.ts";
import { sha256 } from "../../../src/core/identity.ts";
import { peerIdOf } from "../../../src/core/ids.ts";
import { cryptoWithSecret, encryptionProtocol } from "../../../src/net/libp2p/legacy-handshake.ts";
import { noisePrologue } from "../../../src/net/libp2p/encryption.ts";
import { noiseCrypto } from "../../../src/net/libp2p/noise-crypto.ts";
import { codedError } from "../../support/coded-error.ts";
import { node, testNetwork, until } from "../fixture.ts";

/** How an Ed25519 key begins in libp2p's protobuf. */
const identityKeyPrefix = Uint8Array.of(0x08, 0x01, 0x12, 0x20);

const signal = (): AbortSignal => AbortSignal.timeout(20_000);

async function plainNode(
  connectionEncrypters: NonNullable<Libp2pOptions["connectionEncrypters"]>,
): Promise<Libp2p> {
  const plain = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters,
    streamMuxers: [yamux()],
    services: { identify: identify() },
  });
  onTestFinished(async () => plain.stop());
  return plain;
}

test("a plain libp2p node is refused in both directions, and the dial reports the reason", async () => {
  const network = testNetwork("plain");
  const member = await node(network);
  const plain = await plainNode([noise()]);
  const opened: unknown[] = [];
  plain.addEventListener("connection:open", (event) => opened.push(event.detail));

  await expect(plain.dial(multiaddr(member.addresses()[0]))).rejects.toThrow(/stage 1 validation/);
  const error = await codedError(
    () => member.dial([plain.getMultiaddrs()[0]!.toString()], signal()),
    "WRONG_NETWORK",
  );
  expect(error.message).toContain("wrong network");
  expect(opened).toEqual([]);
  expect(member.connected()).toEqual([]);
});

test("a node that knows the protocol name but not the secret cannot open a stream", async () => {
  const network = testNetwork("secretless");
  const member = await node(network);
  const makeNoise = noise({
    prologueBytes: noisePrologue({ ...network, secret: sha256(network.secret) }),
  });
  const plain = await plainNode([
    (components) => Object.assign(makeNoise(components), { protocol: encryptionProtocol(1) }),
  ]);
  const opened: unknown[] = [];
  plain.addEventListener("connection:open", (event) => opened.push(event.detail));

  await expect(plain.dial(multiaddr(member.addresses()[0]))).rejects.toThrow(/stage 1 validation/);
  expect(opened).toEqual([]);
  expect(plain.getConnections()).toEqual([]);
  const refused = (): number | undefined => member.metrics.read()["net.handshakes_failed_inbound"];
  await until("the member counted it", () => refused() === 1);
  const protocols = [
    "/ipfs/id/1.0.0",
    `/coterie/${network.id.toHex()}/kad/1.0.0`,
    "/meshsub/1.2.0",
  ];
  await expect(plain.dialProtocol(multiaddr(member.addresses()[0]), protocols)).rejects.toThrow(
    /stage 1 validation/,
  );
});

test("only the legacy handshake hides from a stranger who dials which node answered", async () => {
  const network = testNetwork("nameless");
  const [member, open] = [await node(network, { handshake: "legacy" }), await node(network)];
  expect(await identityKeysIn(multiaddr(open.addresses()[0]), "/noise")).toContain(open.self);
  const seen = await identityKeysIn(multiaddr(member.addresses()[0]), encryptionProtocol(1));
  expect(seen).toEqual([]);
});

/**
 * Dials as a stranger who decrypts what it receives without checking it, so that the prologue does not stop it. Returns the peer
 * ids of the identity keys in there.
 */
async function identityKeysIn(address: Multiaddr, protocol: string): Promise<string[]> {
  const decrypted: Uint8Array[] = [];
  const crypto: typeof defaultCrypto = {
    ...defaultCrypto,
    chaCha20Poly1305Decrypt: (sealed, nonce, _, key) => {
      const counter = Uint8Array.of(1, 0, 0, 0);
      const cipher = createDecipheriv("chacha20", key, concatBytes(counter, nonce));
      const plaintext = cipher.update(sealed.subarray(0, -16));
      decrypted.push(plaintext);
      return plaintext;
    },
  };
  const stranger = await plainNode([
    (components) => Object.assign(noise({ crypto })(components), { protocol }),
  ]);
  await stranger.dial(address).catch(() => undefined);
  expect(decrypted.length).toBeGreaterThan(0);
  return decrypted.flatMap((bytes) => {
    const at = Buffer.from(bytes).indexOf(identityKeyPrefix);
    const key = bytes.subarray(at + identityKeyPrefix.length, at + identityKeyPrefix.length + 32);
    return at === -1 ? [] : [peerIdOf(key)];
  });
}

test("a wrong secret, network or epoch has another error than a closed port", async () => {
  const network = testNetwork("gate");
  const member = await node(network);
  const [address] = member.addresses();
  const to = (changes: object) =>
    node({ ...network, ...changes }).then((stranger) => () => stranger.dial([address!], signal()));

  const secret = await codedError(await to({ secret: sha256(network.secret) }), "WRONG_NETWORK");
  expect(secret.message).toBe("the peer refused the handshake: wrong network secret or network");
  await codedError(await to({ id: sha256(network.id) }), "WRONG_NETWORK");
  const epoch = await codedError(await to({ epoch: 2 }), "WRONG_NETWORK");
  expect(epoch.message).toContain("wrong network");
  expect(member.connected()).toEqual([]);

  await member.stop();
  const gone = await codedError(await to({}), "UNREACHABLE");
  expect(gone.message).toMatch(
    /^the peer cannot be reached: connection refused at 127\.0\.0\.1:\d+$/,
  );
});

test.each(["end", "resetAndDestroy"] as const)("a tunnel without a daemon: %s", async (close) => {
  const member = await node(testNetwork("tunnel"));
  const port = await tcpServer((socket) => socket.once("data", () => socket[close]()));
  const { message } = await codedError(() => member.dial([port], signal()), "UNREACHABLE");
  expect(message).toContain("closed the connection before the handshake");
});

test("a silent server delays a dial until its timeout, one that sends garbage does not", async () => {
  const member = await node(testNetwork("mute"));
  const mute = await tcpServer(() => {});
  await codedError(() => member.dial([mute], signal()), "TIMEOUT");

  const http = await tcpServer((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"));
  await codedError(() => member.dial([http], signal()), "UNREACHABLE");
});

test("members of one network connect, and only they count", async () => {
  const network = testNetwork("members");
  const [first, second] = [await node(network), await node(network)];
  const heard: [string, boolean][] = [];
  first.onPeer((peer, up) => heard.push([peer, up]));
  await second.dial(first.addresses(), signal());
  await until(
    "both are connected",
    () => first.connected().length + second.connected().length === 2,
  );
  expect(heard).toEqual([[second.self, true]]);
  expect(second.peers()).toMatchObject([
    { peerId: first.self, address: first.addresses()[0], direction: "outbound" },
  ]);
  await second.stop();
  await until("the loss is heard of", () => heard.length === 2);
  expect(heard[1]).toEqual([second.self, false]);
  expect(first.connected()).toEqual([]);
});

test("an address that is in use or not local is reported in one line", async () => {
  const network = testNetwork("taken");
  const first = await node(network);
  const [taken] = first.addresses()[0]!.split("/p2p/");
  const error = await codedError(() => node(network, { listen: [taken!] }), "NO_ADDRESS");
  expect(error.message).toContain(`cannot listen on ${taken}: EADDRINUSE`);
  expect(error.message).not.toContain("\n");
  const listen = ["/ip4/192.0.2.1/tcp/4001"];
  const other = await codedError(
    () => node(network, { listen, rendezvousPort: true }),
    "NO_ADDRESS",
  );
  expect(other.message).toContain("EADDRNOTAVAIL");
});

async function tcpServer(onSocket: (socket: import("node:net").Socket) => void): Promise<string> {
  const server: Server = createServer((socket) => {
    socket.on("error", () => {});
    onSocket(socket);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const address = server.address();
  return typeof address === "object" && address !== null
    ? `/ip4/127.0.0.1/tcp/${address.port}`
    : "";
}

test("the legacy key schedule is HKDF-SHA-256 over the input and the network's secret", () => {
  const [chainingKey, input, secret] = [
    Buffer.alloc(32, 1),
    Buffer.alloc(32, 2),
    Buffer.alloc(32, 3),
  ];
  const expected = hkdfSync("sha256", concatBytes(input, secret), chainingKey, "", 96);
  expect(Buffer.concat(cryptoWithSecret(noiseCrypto, secret).getHKDF(chainingKey, input))).toEqual(
    Buffer.from(expected),
  );
});

test("the key exchange agrees with the library's, and refuses invalid keys", () => {
  const crypto = noiseCrypto;
  const ours = crypto.generateX25519KeyPair();
  const theirs = defaultCrypto.generateX25519KeyPair();
  const shared = defaultCrypto.generateX25519SharedKey(theirs.privateKey, ours.publicKey);
  expect(crypto.generateX25519SharedKey(ours.privateKey, theirs.publicKey)).toEqual(shared);
  expect(crypto.generateX25519SharedKey(theirs.privateKey, ours.publicKey)).toEqual(shared);
  for (const invalid of [new Uint8Array(32), theirs.publicKey.subarray(1)]) {
    expect(() => crypto.generateX25519SharedKey(ours.privateKey, invalid)).toThrow(
      /derivation|Invalid JWK/,
    );
  }
});
