/** `coterie peers --gossip`. */
import type { CommandContext } from "../../../cli/context.ts";
import { plural, shortPeerId } from "../../../cli/format.ts";
import type { Column } from "../../../cli/table.ts";
import type { GossipPeer } from "./gossip-routes.ts";

const columns: readonly Column<GossipPeer>[] = [
  { title: "NAME", plain: ({ name }) => name ?? "-", widthMax: 24 },
  { title: "PEER", plain: ({ peerId }) => peerId, human: ({ peerId }) => shortPeerId(peerId) },
  { title: "MESHES", plain: ({ meshes }) => meshes.join(",") || "-" },
];

export async function showMesh({ client, out }: CommandContext): Promise<void> {
  const answer = await client.request("GET /v1/gossip");
  if (out.json) return out.printJson(answer);
  const { peers } = answer;
  await out.printTable(
    columns,
    peers.toSorted((a, b) => Number(b.inMesh) - Number(a.inMesh)),
  );
  const { length } = peers.filter(({ inMesh }) => inMesh);
  out.noteOnTerminal(
    `writes are relayed to ${length} of ${plural(peers.length, "connected peer")}`,
  );
}
