import { execFile, spawnSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { multiaddr } from "@multiformats/multiaddr";
import { expect, test } from "vitest";
import { fromHex } from "../../../src/core/hex.ts";
import { identityFromSeed } from "../../../src/core/identity.ts";
import type { NetworkKeys } from "../../../src/core/ports.ts";
import { decodeAnswer, encodeAnswer, mdnsKey } from "../../../src/net/discovery/mdns.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import type { LocalNetwork } from "./mdns-child.ts";

const network: NetworkKeys = {
  id: new Uint8Array(32).fill(1),
  name: "home",
  secret: new Uint8Array(32).fill(2),
  epoch: 1,
};
const key = mdnsKey(network);
const name = `${"0f".repeat(16)}._coterie._udp.local`;
const { peer } = identityFromSeed(new Uint8Array(32).fill(3));
const addresses = [multiaddr("/ip4/192.0.2.1/tcp/4001"), multiaddr("/ip6/2001:db8::1/tcp/4001")];

/** An answer with these addresses, made once. */
const answerVector = [
  "f0914fa4f6fa2a1fefe75fc8f774d7f292c9c8eb0c927e70946ade4b220b4c25d7544bc4f4d255b34e55",
  "239893bc88ce3194ed93e03248c34c6b485969d8ea7325f7f8a606b556873be90045389eb1fc61a2a8d0",
  "12643d6335f293d20c039bf871e2cba17abf9343b34b2105bbeb3c433a36243d987fbc2bf64b5c91a01a",
  "22cb91c43076f12a5ace12a3bc63f8af27214903e139f5f2bbac3e1bfac7fc760056a4c27ffc7c9d8951",
  "cee8f08645fdb0a7f95fed799ec60b13810d84b34ba9c3cc1fd7d6a2d2bd618ca443ad83cd4e3e236c7b",
  "9c6ed27303547cf7e0b0f63023f609d71c3f4b37c64fb1c524e39585a2f4acbfe12c0e4ec4e1ebb7e3d2",
].join("");

/** The peer id and the addresses as text. */
function read(bytes: Uint8Array, withKey = key, asked = name): string[] | undefined {
  const found = decodeAnswer(withKey, asked, bytes);
  return found && [found.id.toString(), ...found.multiaddrs.map(String)];
}

test("a member reads the peer id and the addresses of an answer", () => {
  const content = [peer, ...addresses.map(String)];
  expect(read(encodeAnswer(key, name, peer, addresses))).toEqual(content);
  expect(read(fromHex(answerVector))).toEqual(content);
});

test("all answers have the same size, which fits into one string of a TXT record", () => {
  const long = multiaddr("/ip6/2001:db8:ffff:ffff:ffff:ffff:ffff:ffff/tcp/65535");
  const many = Array.from({ length: netLimits.addressesPerPeerMax + 1 }, () => long);
  const sizes = [[], addresses, many].map((list) => encodeAnswer(key, name, peer, list).length);
  expect(sizes).toEqual([252, 252, 252]);
  expect(read(encodeAnswer(key, name, peer, many))).toHaveLength(1 + netLimits.addressesPerPeerMax);
});

test("an answer cannot be read by other networks, nor sent again for another question", () => {
  const answer = encodeAnswer(key, name, peer, addresses);
  const otherSecret = mdnsKey({ ...network, secret: new Uint8Array(32) });
  const otherId = mdnsKey({ ...network, id: new Uint8Array(32) });
  expect(read(answer, otherSecret)).toBeUndefined();
  expect(read(answer, otherId)).toBeUndefined();
  expect(read(answer, key, name.replace("0f", "0e"))).toBeUndefined();
  expect(read(answer.with(100, answer[100]! ^ 1))).toBeUndefined();
  expect(read(answer.subarray(0, 20))).toBeUndefined();
});

test("two answers of one machine have no five bytes in common", () => {
  const [one, other] = [0, 1].map(() => encodeAnswer(key, name, peer, addresses).toHex());
  const runs = Array.from({ length: 248 }, (_, at) => one!.slice(2 * at, 2 * at + 10));
  expect(runs.filter((run) => other!.includes(run))).toEqual([]);
});

const inNamespace = [
  "-rn",
  "sh",
  "-c",
  'ip link set lo up multicast on && ip route add 224.0.0.0/4 dev lo && exec "$0" "$@"',
];
const hasNamespaces = spawnSync("unshare", [...inNamespace, "true"]).status === 0;

test("members connect, and strangers cannot tell them apart", async (context) => {
  context.skip(!hasNamespaces, "there are no network namespaces");
  const script = join(import.meta.dirname, "mdns-child.ts");
  const words = [...inNamespace, process.execPath, script, temporaryFolder()];
  const { stdout } = await promisify(execFile)("unshare", words, { timeout: 25_000 });
  const seen = JSON.parse(stdout) as LocalNetwork;
  expect(seen.connections).toEqual([1, 0, 1]);
  // without the random label of the name, and the encrypted content at the end of an answer
  const constant = seen.packets.map((packet) => {
    const isAnswer = packet.length > 2 * 252;
    return packet.slice(0, 26) + packet.slice(26 + 64, isAnswer ? -2 * 252 : undefined);
  });
  expect(seen.packets.length).toBeGreaterThan(3);
  expect(new Set(constant).size).toBe(2);
  expect(new Set(seen.packets).size).toBe(seen.packets.length);
  expect(seen.answered).toBeGreaterThan(0);
  expect(seen.answered).toBeLessThan(3 * (netLimits.mdnsAnswersBurstMax + 10));
});

test.for([
  ["listens on a new interface after twenty have come and gone", "churn"],
  ["listens on an interface that keeps returning with the same address", "returning"],
  ["listens on more than twenty interfaces at once", "many"],
  ["listens on a new interface even if it never asks", "quiet"],
  ["finds a member as soon as it is told of a network change", "notified"],
  ["reads every question and answer of a merged packet", "merged"],
] as const)("a node %s", async ([, scenario], context) => {
  context.skip(!hasNamespaces, "there are no network namespaces");
  const script = join(import.meta.dirname, "mdns-interfaces-child.ts");
  const words = [...inNamespace, process.execPath, script, scenario];
  const { stdout } = await promisify(execFile)("unshare", words, { timeout: 50_000 });
  expect(stdout).toBe("passed\n");
});
