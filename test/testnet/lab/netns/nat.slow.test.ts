import { expect, test } from "vitest";
import { Nat } from "../../../../testnet/lab/netns/nat.ts";
import {
  type Endpoint,
  outerBytes,
  readEndpoints,
  writeDestination,
  writeSource,
} from "../../../../testnet/lab/netns/packets.ts";

const node = { address: "10.77.0.2", port: 4_000 };
const router = "10.79.0.2";
const one = { address: "10.77.0.1", port: 80 };
const other = { address: "10.77.0.3", port: 80 };

/** An empty UDP datagram. */
function datagram(source: Endpoint, destination: Endpoint): Buffer {
  const packet = Buffer.alloc(outerBytes + 28);
  packet.writeUInt8(0x45, outerBytes);
  packet.writeUInt8(17, outerBytes + 9);
  writeSource(packet, source);
  writeDestination(packet, destination);
  return packet;
}

/** What the others see as the source of a datagram. */
function seenSource(nat: Nat, to: Endpoint): Endpoint {
  const packet = datagram(node, to);
  expect(nat.leave(packet)).toBe(true);
  return readEndpoints(packet)!.source;
}

function enters(nat: Nat, from: Endpoint, to: Endpoint): Endpoint | undefined {
  const packet = datagram(from, to);
  return nat.enter(packet) ? readEndpoints(packet)!.destination : undefined;
}

test.each(["easy", "hard"] as const)("an %s router lets in only answers", (kind) => {
  const nat = new Nat(kind, router);
  const seen = seenSource(nat, one);
  expect(seen.address).toBe(router);
  expect(enters(nat, one, seen)).toEqual(node);
  expect(enters(nat, other, seen)).toBeUndefined();
  expect(enters(nat, { ...one, port: 81 }, seen)).toBeUndefined();
});

test("an easy router shows all others the same port, and a hard one does not", () => {
  const easy = new Nat("easy", router);
  expect(seenSource(easy, one)).toEqual(seenSource(easy, other));
  const hard = new Nat("hard", router);
  expect(seenSource(hard, one)).not.toEqual(seenSource(hard, other));
  expect(seenSource(hard, one)).toEqual(seenSource(hard, one));
});

test("a router forgets its oldest mappings rather than running out of ports", () => {
  const nat = new Nat("hard", router);
  const first = seenSource(nat, one);
  for (let port = 1; port <= 45_000; port++) seenSource(nat, { ...other, port });
  expect(enters(nat, one, first)).toBeUndefined();
});
