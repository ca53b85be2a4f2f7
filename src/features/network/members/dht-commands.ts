/** `coterie peers --dht`, `--find` and `--providers`. */
import { idEndCharsMin } from "../../../core/short-peer-id.ts";
import { memberNames } from "../../../cli/member-names.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural, shortPeerId } from "../../../cli/format.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { DhtPeer, Lookup, LookupStep } from "./dht-routes.ts";

const cidPattern = /^(?:Qm|ba)\w{40,}$/;
const nobodyToAsk = "no other peer is connected that could be asked";

const columns: readonly Column<DhtPeer>[] = [
  { title: "BUCKET", plain: ({ bucket }) => String(bucket), right: true },
  { title: "NAME", plain: ({ name }) => name ?? "-", widthMax: 24 },
  { title: "PEER", plain: ({ peerId }) => peerId, human: ({ peerId }) => shortPeerId(peerId) },
  { title: "CONNECTED", plain: ({ connected }) => (connected ? "yes" : "no") },
  { title: "ADDRESSES", plain: ({ addresses }) => addresses.join(" ") || "-" },
];

const distanceColumn: Column<DhtPeer> = {
  title: "DISTANCE",
  plain: ({ distanceBits }) => String(distanceBits),
  right: true,
};

export async function showRoutingTable({ client, out }: CommandContext): Promise<void> {
  const answer = await client.request("GET /v1/dht");
  if (out.json) return out.printJson(answer);
  // Scripts find the other columns by their positions.
  const shown = columns.toSpliced(out.tty ? 1 : columns.length, 0, distanceColumn);
  return out.printTable(shown, answer.peers);
}

/** Throws `UNREACHABLE` unless the member is connected afterwards. */
export async function findMember(call: CommandContext, member: string): Promise<void> {
  const { client, out } = call;
  const lookup = await client
    .request("POST /v1/dht/find", { json: { member } })
    .catch((error: unknown) => {
      if (toCoterieError(error).code !== "NOT_FOUND" || !cidPattern.test(member)) throw error;
      throw new CoterieError("NOT_FOUND", "that is a CID, and --find looks for members", {
        hint: call.runnable(`to find who has it, run: coterie peers --providers ${member}`),
      });
    });
  if (out.json) await out.printJson(lookup);
  else for (const line of linesOf(lookup)) await out.printWrapped(escapeText(line));
  if (lookup.connected) return;
  const { addresses } = lookup;
  const problem =
    addresses.length === 0
      ? `no address of ${nameOf(lookup)} is known`
      : `${nameOf(lookup)} is known at ${addresses.join(", ")}, but unreachable`;
  throw new CoterieError("UNREACHABLE", problem, {
    hint: call.runnable(
      `if it runs elsewhere: coterie ping ${lookup.peerId.slice(-idEndCharsMin)} --address HOST`,
    ),
  });
}

/** Throws `NOT_FOUND` if the lookup finds no provider. */
export async function findProviders(call: CommandContext, what: string): Promise<void> {
  const { client, out } = call;
  const lookup = await client.request("GET /v1/files/{what}/providers", { what });
  const { root, steps, providers } = lookup;
  if (out.json) await out.printJson(lookup);
  else {
    const lines = [`looking for ${root} at distance ${lookup.distanceBits}`];
    for (const step of oncePerPeer(steps).toSorted((a, b) => a.hop - b.hop)) {
      const found = step.providers && (step.providers.map(nameOf).join(", ") || "no provider");
      if (step.hop === 0) lines.push(`this node's records: ${found}`);
      else lines.push(stepText(step, found, step.route === "closest" ? " directly" : ""));
    }
    if (steps.length === 0) lines.push(nobodyToAsk);
    const { members } = await client.request("GET /v1/members");
    const labelOf = memberNames(members, Infinity);
    const listed = providers.map(({ inDht, isHolder, peerId, name }) => {
      const sources = [inDht && "found in the DHT", isHolder && "reported a copy by gossip"];
      const status = members.find((member) => member.peerId === peerId)?.status ?? "no member";
      const mark = status === "alive" ? "" : ` (${status})`;
      return `provider ${labelOf(peerId, name ?? "")}${mark}: ${sources.filter(Boolean).join(", and ")}`;
    });
    for (const line of [...lines, ...listed.toSorted()]) await out.printWrapped(escapeText(line));
  }
  if (providers.length > 0) return;
  throw new CoterieError("NOT_FOUND", "no member is known to provide it", {
    hint: call.runnable("only whole shares are announced; list them with: coterie share ls"),
  });
}

type ProviderStep = Pick<LookupStep, "peerId"> & {
  readonly route: string;
  readonly providers: readonly unknown[] | null;
};

/** The lookup and the direct requests often ask the same peer. The fuller answer is shown, or else that of the lookup. */
function oncePerPeer<Step extends ProviderStep>(steps: readonly Step[]): Step[] {
  const worth = ({ providers, route }: Step): number =>
    2 * (providers?.length ?? -1) + Number(route === "lookup");
  const byPeer = Map.groupBy(steps, ({ peerId }) => peerId);
  return [...byPeer.values()].map((same) => same.reduce((a, b) => (worth(b) > worth(a) ? b : a)));
}

function nameOf({ name, peerId }: Pick<Lookup, "name" | "peerId">): string {
  return name || shortPeerId(peerId);
}

function linesOf(lookup: Lookup): string[] {
  const { steps, rateLimited, connected, wasConnected, tookMs } = lookup;
  const lines = steps.map((step) =>
    stepText(step, step.addresses && (step.addresses.join(", ") || "no address")),
  );
  if (steps.length > 0)
    lines.unshift(`looking for ${nameOf(lookup)} at distance ${lookup.distanceBits}`);
  if (rateLimited) lines.push("the search has reached its rate limit; try again in 10 s");
  else if (steps.length === 0 && !wasConnected) lines.push(nobodyToAsk);
  if (connected && wasConnected) lines.push(`already connected to ${nameOf(lookup)}`);
  else if (connected) lines.push(`connected to ${nameOf(lookup)} after ${tookMs.toFixed(0)} ms`);
  return lines;
}

/** `found` is null if no answer came. */
function stepText(step: Omit<LookupStep, "addresses">, found: string | null, how = ""): string {
  const { hop, namedBy, distanceBits, otherPeers, tookMs } = step;
  const who = nameOf(step) + (namedBy ? `, named by ${nameOf(namedBy)}` : how);
  const asked = `asked ${who} (distance ${distanceBits}, ${tookMs.toFixed(1)} ms)`;
  const answer = found === null ? "no answer" : `${found}, and ${plural(otherPeers, "other peer")}`;
  return `hop ${hop}: ${asked}: ${answer}`;
}
