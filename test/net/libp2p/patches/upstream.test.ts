/**
 * Patches rely on the insides of libraries, which casts hide from the compiler. When one of these fails after an update, read the
 * library's change, adapt or delete the patch, and then record the new hash.
 */
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../../../harness/daemon-process.ts";

const reviewed = [
  ["yamux.ts", "@libp2p/yamux", "muxer.js", "c98157bf08fb"],
  ["yamux.ts", "@libp2p/yamux", "stream.js", "6277df786f76"],
  ["yamux.ts", "@libp2p/utils", "abstract-stream-muxer.js", "3e1ca913ed6a"],
  ["window-updates.ts", "@libp2p/yamux", "stream.js", "6277df786f76"],
  ["joined-frames.ts", "@libp2p/yamux", "muxer.js", "c98157bf08fb"],
  ["library-streams.ts", "@libp2p/utils", "abstract-message-stream.js", "eee5dea6c4c2"],
  ["library-streams.ts", "libp2p", "registrar.js", "b77a2a34a948"],
  ["protocol-request.ts", "libp2p", "connection.js", "22a68560caa9"],
  ["peer-records.ts", "libp2p", "libp2p.js", "69055e2220da"],
  ["peer-records.ts", "@libp2p/peer-store", "index.js", "740aa83df1fd"],
  ["peer-tagger.ts", "@libp2p/kad-dht", "routing-table/index.js", "f333cd2ca968"],
  ["sparse-table.ts", "@libp2p/kad-dht", "peer-routing/index.js", "177e1b7ab7a3"],
  ["table-refresh.ts", "@libp2p/kad-dht", "routing-table/refresh.js", "81ed5f461b83"],
  ["intercept-reads.ts", "@libp2p/tcp", "tcp.js", "ba287da9bcab"],
  ["intercept-reads.ts", "@libp2p/utils", "abstract-multiaddr-connection.js", "f379b445c7ef"],
  ["gossip-streams.ts", "@chainsafe/libp2p-gossipsub", "gossipsub.js", "df57184bd84d"],
  ["gossip-streams.ts", "@chainsafe/libp2p-gossipsub", "stream.js", "6d5f31774886"],
  ["graft-requests.ts", "@chainsafe/libp2p-gossipsub", "gossipsub.js", "df57184bd84d"],
  ["gossipsub.ts", "@chainsafe/libp2p-gossipsub", "gossipsub.js", "df57184bd84d"],
  ["gossipsub.ts", "@chainsafe/libp2p-gossipsub", "score/peer-score.js", "c783e3229aec"],
  ["responding-upgrader.ts", "libp2p", "upgrader.js", "6b30d30ffc8e"],
  ["tcp.ts", "@libp2p/tcp", "tcp.js", "ba287da9bcab"],
  ["tcp.ts", "@libp2p/tcp", "listener.js", "9025b07e44ff"],
  ["noise-messages.ts", "@libp2p/noise", "utils.js", "1923c37987f5"],
  ["noise-messages.ts", "@libp2p/utils", "length-prefixed-decoder.js", "c608cbb3c4d8"],
] as const;

test.each(reviewed)("%s was written for this %s/%s", (_patch, library, file, expected) => {
  const code = readFileSync(join(root, "node_modules", library, "dist/src", file));
  expect(hash("sha256", code).slice(0, 12)).toBe(expected);
});

test("every patch is listed, and its library is pinned exactly", () => {
  const patches = readdirSync(join(root, "src/net/libp2p/patches"));
  expect(new Set(reviewed.map(([patch]) => patch))).toEqual(new Set(patches));
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  for (const [, library] of reviewed) expect(devDependencies[library]).toMatch(/(?:^|@)[\d.]+$/);
});
