/** `coterie peers --dht` and `coterie peers --find`. */
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural, shortPeerId } from "../../../cli/format.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { DhtPeer, Lookup, LookupStep } from "./dht-routes.ts";

const columns: readonly Column<DhtPeer>[] = [
  { title: "BUCKET", plain: ({ bucket }) => String(bucket), right: true },
  { title: "NAME", plain: ({ name }) => name ?? "-", widthMax: 24 },
  { title: "PEER", plain: ({ peerId }) => peerId, human: ({ peerId }) => shortPeerId(peerId) },
  { title: "CONNECTED", plain: ({ connected }) => (connected ? "yes" : "no") },
  { title: "ADDRESSES", plain: ({ addresses }) => addresses.join(" ") || "-" },
];

export async function showRoutingTable({ client, out }: CommandContext): Promise<void> {
  const answer = await client.request("GET /v1/dht");
  return out.json ? out.printJson(answer) : out.printTable(columns, answer.peers);
}

/** Throws `UNREACHABLE` unless the member is connected afterwards. */
export async function findMember(call: CommandContext, member: string): Promise<void> {
  const { client, out } = call;
  const lookup = await client.request("POST /v1/dht/find", { json: { member } });
  if (out.json) await out.printJson(lookup);
  else for (const line of linesOf(lookup)) await out.printWrapped(escapeText(line));
  if (lookup.connected) return;
  const { addresses } = lookup;
  const problem =
    addresses.length === 0
      ? `no address of ${nameOf(lookup)} is known`
      : `${nameOf(lookup)} is known at ${addresses.join(", ")}, but unreachable`;
  throw new CoterieError("UNREACHABLE", problem, {
    hint: call.runnable(`if it runs elsewhere: coterie ping ${lookup.peerId} --address HOST`),
  });
}

function nameOf({ name, peerId }: Pick<Lookup, "name" | "peerId">): string {
  return name || shortPeerId(peerId);
}

function linesOf(lookup: Lookup): string[] {
  const { steps, rateLimited, connected, wasConnected, tookMs } = lookup;
  const lines = steps.map(stepText);
  if (rateLimited) lines.push("the search has reached its rate limit; try again in 10 s");
  else if (steps.length === 0 && !wasConnected)
    lines.push("no other peer is connected that could be asked");
  if (connected && wasConnected) lines.push(`already connected to ${nameOf(lookup)}`);
  else if (connected) lines.push(`connected to ${nameOf(lookup)} after ${tookMs.toFixed(0)} ms`);
  return lines;
}

function stepText(step: LookupStep): string {
  const asked = `asked ${nameOf(step)} (${step.tookMs.toFixed(1)} ms)`;
  if (step.addresses === null) return `${asked}: no answer`;
  const found = step.addresses.join(", ") || "no address";
  return `${asked}: ${found}, and ${plural(step.otherPeers, "other peer")}`;
}
