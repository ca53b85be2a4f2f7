import { Argument } from "commander";
import { sortedByName } from "../../../cli/member-names.ts";
import { printMentions, removalNotes } from "./removal-text.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import {
  clockTime,
  escapeText,
  humanAgo,
  humanDuration,
  isoTime,
  shortPeerId,
  withoutPeerIds,
} from "../../../cli/format.ts";
import { choiceOption, collectOption } from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import type { Column, Style } from "../../../cli/table.ts";
import { CoterieError } from "../../../core/errors.ts";
import { formatTags, type Tags } from "../../../core/tags.ts";
import { withoutUntrustedTag } from "../../../trust/untrusted.ts";
import { statusText } from "../../../core/status-text.ts";
import { askRootKey } from "./root-key-prompt.ts";
import {
  freshDocsOption,
  type FreshDocsOptions,
  skipDocsOption,
  offerFreshCopies,
} from "../../safety/deleted-text/offer.ts";
import {
  openedByReadmission,
  openedByTags,
  tagsOf,
} from "../../safety/deleted-text/opened-namespaces.ts";
import { revoke, yesHelp } from "../../safety/losses/farewell.ts";
import { findMember, findProviders, showRoutingTable } from "./dht-commands.ts";
import { showMesh } from "./gossip-command.ts";
import { tagFilter } from "./filter.ts";
import type { Member, MembersQuery, Peer } from "./routes.ts";

export function idCommand(command: Command): void {
  command.examples("coterie id", "coterie id --json").run(id);
}

export function membersCommand(command: Command): void {
  command
    .description(
      [
        "Lists the members. `members ls NAME` lists only one, or those that match a pattern such as 'web-*'. A condition is NAME, NAME=VALUE or NAME~PATTERN.",
        "MEMBER is a name or peer id. Admins and owners manage ranks below their own:",
        "  remove MEMBER         revoke its membership, even while it is offline",
        "  readmit MEMBER        restore its former rank, or reissue a voided grant",
        "  promote MEMBER        make it an admin (owners only)",
        "  tag MEMBER [NAME=VALUE...]  replace its tags, on which access rules rely",
        "`forget MEMBER` only hides a member that failed or is offline, on this node, until it is alive again.",
      ].join("\n"),
    )
    .addArgument(
      new Argument("[action]", "what to do with a member").choices(["ls", ...Object.keys(actions)]),
    )
    .argument("[member]", "its name or peer id")
    .argument("[tags...]", "for tag: NAME=VALUE")
    .option(
      "-w, --watch",
      "keep printing members that change, and those that are gone from the list",
    )
    .addOption(choiceOption("--status <status>", "only members with this status", statuses))
    .option("--tag <condition>", "only members with such a tag (repeatable)", collectOption)
    .option("--label <condition>", "only members with such a label (repeatable)", collectOption)
    .option("--addresses", "also list where each member says that it can be reached")
    .option(
      "--root-key",
      "with remove and readmit: sign with the root key, which is required for owners",
    )
    .option("--void", "with remove: also void the grants of an admin whose key may be stolen")
    .option("--wait", "after a change: wait until all members have received it")
    .addOption(freshDocsOption())
    .addOption(skipDocsOption())
    .option("-y, --yes", yesHelp)
    .examples(
      "coterie members",
      "coterie members --watch",
      "coterie members --status failed --json",
      "coterie members --tag role=worker --status alive",
      "coterie members ls 'web-*' --label 'zone~eu-*' --addresses",
      "coterie members remove lost-laptop",
      "coterie members tag falcon role=worker",
    )
    .run(members);
}

export function peersCommand(command: Command): void {
  command
    .description(
      'The options show the DHT and gossip at work. A distance is the length in bits of the XOR of two keys, from 0 to 256.\n\nFor a tour of both, read "How the network works": docs/guides/how-the-network-works.md in Coterie\'s package.',
    )
    .option("--dht", "list the DHT's routing table instead")
    .option("--find <member>", "look a member up in the DHT, and show who was asked")
    .option("--providers <share>", "look up who provides a share or CID, and show who was asked")
    .option("--gossip", "show which peers are in the gossip meshes")
    .examples(
      "coterie peers",
      "coterie peers --dht",
      "coterie peers --find laptop",
      "coterie peers --providers photos",
      "coterie peers --gossip",
    )
    .run(peers);
}

async function id({ client, out }: CommandContext): Promise<void> {
  const identity = await client.request("GET /v1/id");
  if (out.json) return out.printJson(identity);
  const rows: readonly (readonly [string, string])[] = [
    ["peer", identity.peerId],
    ["name", identity.name],
    ["network", `${identity.network.name} ${identity.network.id}`],
    ["writer", identity.writer],
    ...identity.addresses.map((address) => ["address", address] as const),
  ];
  for (const [title, value] of rows) {
    await out.printLine(`${out.tty ? title.padEnd(9) : `${title}\t`}${escapeText(value)}`);
  }
}

const statuses = ["alive", "suspect", "failed", "offline"] as const;

const statusStyles: Readonly<Record<Member["status"], Style | undefined>> = {
  alive: "green",
  suspect: "yellow",
  failed: "red",
  offline: "dim",
};

const forkStyles = { forked: "yellow", equivocator: "red" } as const;

const lastHeardText = ({ lastHeardAt }: Member) =>
  lastHeardAt === null ? "-" : isoTime(lastHeardAt);

function pairsColumn(title: "TAGS" | "LABELS", pairsOf: (member: Member) => Tags): Column<Member> {
  return {
    title,
    plain: (member) => formatTags(pairsOf(member)).join(" ") || "-",
    human: (member) => formatTags(pairsOf(member)).join(" "),
  };
}

type ShownColumns = Readonly<
  Record<"versions" | "protocols" | "forks" | "tags" | "labels", boolean>
>;

/** On a terminal, versions are shown only if members have different ones, and tags and labels only if any has some. */
function shownColumns(all: readonly Member[], { tty }: Output): ShownColumns {
  const isAny = (pairs: (member: Member) => Tags): boolean =>
    !tty || all.some((member) => Object.keys(pairs(member)).length > 0);
  const differ = (known: readonly (string | null)[]): boolean =>
    new Set(known.filter(Boolean)).size > 1;
  return {
    versions: !tty || differ(all.map(({ version }) => version)),
    protocols: tty && differ(all.map(({ protocol }) => protocol)),
    forks: !tty || all.some(({ fork }) => fork !== null),
    tags: isAny(({ tags }) => withoutUntrustedTag(tags)),
    labels: isAny(({ labels }) => labels),
  };
}

const versionColumn: Column<Member> = {
  title: "VERSION",
  plain: ({ version }) => (version === "" ? "-" : version),
  widthMax: 16,
};
const protocolColumn: Column<Member> = {
  title: "PROTOCOL",
  plain: ({ protocol }) => protocol ?? "-",
};

const forkColumn: Column<Member> = {
  title: "FORK",
  plain: ({ fork }) => fork ?? "-",
  style: ({ fork }) => (fork === null ? undefined : forkStyles[fork]),
};

const addressColumn: Column<Member> = {
  title: "ADDRESSES",
  plain: ({ addresses = [] }) => addresses.join(" ") || "-",
};

function memberColumns(now: number, shown: ShownColumns): readonly Column<Member>[] {
  return [
    { title: "NAME", plain: ({ name }) => (name === "" ? "-" : name), widthMax: 24 },
    {
      title: "STATUS",
      plain: (member) => member.status,
      human: (member) => statusText(member, now),
      style: (member) => statusStyles[member.status],
    },
    {
      title: "HEARD",
      plain: lastHeardText,
      human: (member) => (member.self ? "this node" : humanAgo(member.lastHeardAt, now)),
    },
    { title: "CONNECTED", plain: (member) => (member.connected || member.self ? "yes" : "no") },
    {
      title: "RANK",
      plain: ({ rank, untrusted }) =>
        rank === "member" && untrusted ? "untrusted" : (rank ?? "waiting"),
      style: ({ rank }) => (rank === null ? "yellow" : undefined),
    },
    ...(shown.versions ? [versionColumn] : []),
    ...(shown.protocols ? [protocolColumn] : []),
    {
      title: "PEER",
      plain: (member) => member.peerId,
      human: (member) => shortPeerId(member.peerId),
    },
    ...(shown.forks ? [forkColumn] : []),
    { title: "RTT", plain: ({ rttMs }) => (rttMs === null ? "-" : `${rttMs.toFixed(1)} ms`) },
    ...(shown.tags ? [pairsColumn("TAGS", ({ tags }) => withoutUntrustedTag(tags))] : []),
    ...(shown.labels ? [pairsColumn("LABELS", ({ labels }) => labels)] : []),
  ];
}

/** One line of `--watch`. */
function memberLine(member: Member, { tty, paint }: Output): string {
  const { peerId, name, connected } = member;
  const status = member.gone ? "gone" : member.status;
  const who = escapeText(name === "" ? "-" : name);
  const link = connected ? "connected" : "-";
  if (!tty) return [isoTime(Date.now()), status, who, link, peerId].join("\t");
  const style = statusStyles[member.status];
  const padded = status.padEnd(7);
  const shown = style === undefined ? padded : paint(style, padded);
  return `${clockTime(Date.now())}  ${shown}  ${who}  ${shortPeerId(peerId)}`;
}

type MembersOptions = FreshDocsOptions & {
  readonly watch?: boolean;
  readonly status?: Member["status"];
  readonly tag?: readonly string[];
  readonly label?: readonly string[];
  readonly addresses?: boolean;
  readonly rootKey?: boolean;
  readonly void?: boolean;
  readonly wait?: boolean;
};

async function members(
  call: CommandContext,
  action: keyof typeof actions | "ls" = "ls",
  member: string | undefined,
  given: readonly string[],
  options: MembersOptions,
): Promise<void> {
  if (action === "ls") return listMembers(call, member, options);
  const { wait, yes, freshDocs, skipDocs, rootKey, void: isVoid = false } = options;
  if (rootKey && action !== "remove" && action !== "readmit") {
    throw new CoterieError("USAGE", `the root key cannot be used with: members ${action}`);
  }
  const signer = rootKey ? { rootKey: await askRootKey(call) } : {};
  await changeMember(call, action, {
    member,
    tags: given,
    isVoid,
    signer,
    yes,
    freshDocs,
    skipDocs,
  });
  if (wait) await membersOnline(call);
}

async function listMembers(
  call: CommandContext,
  name: string | undefined,
  { watch, status, tag = [], label = [], addresses }: MembersOptions,
): Promise<void> {
  const { client, out } = call;
  tagFilter([...tag, ...label], "USAGE");
  const query = {
    tag: [...tag],
    label: [...label],
    ...(status && { status }),
    ...(name && { name }),
  };
  if (watch) return watchMembers(call, query);
  const answer = await client.request("GET /v1/members", { query });
  if (out.json) return out.printJson(answer);
  const usual = memberColumns(Date.now(), shownColumns(answer.members, out));
  return out.printTable(
    addresses ? [...usual, addressColumn] : usual,
    sortedByName(answer.members),
    ["RTT", "CONNECTED"],
  );
}

async function watchMembers({ client, out }: CommandContext, query: MembersQuery): Promise<void> {
  for await (const member of client.stream("GET /v1/members/watch", { query })) {
    await (out.json ? out.printJsonLine(member) : out.printLine(memberLine(member, out)));
  }
}

/** Resolves once each member that is offline now has been online. */
async function membersOnline({ client }: CommandContext): Promise<void> {
  const isOffline = ({ rank, status }: Member): boolean => rank !== null && status !== "alive";
  const { members: all } = await client.request("GET /v1/members");
  const offline = new Set(all.filter(isOffline).map(({ peerId }) => peerId));
  if (offline.size === 0) return;
  for await (const member of client.stream("GET /v1/members/watch")) {
    if (!isOffline(member)) offline.delete(member.peerId);
    if (offline.size === 0) return;
  }
}

type MemberChange = FreshDocsOptions & {
  readonly member: string;
  readonly tags: readonly string[];
  readonly isVoid: boolean;
  readonly yes: boolean | undefined;
  /** Empty for this node. */
  readonly signer: { readonly rootKey?: string };
};

/** Each returns what to print as JSON and as text. */
const actions = {
  forget: async ({ client }: CommandContext, { member }: MemberChange) => {
    const json = await client.request("POST /v1/members/forget", { json: { member } });
    return { json, text: `${nameOf(json)} is hidden on this node until it is alive again` };
  },
  remove: async (call: CommandContext, { member, isVoid, signer, yes }: MemberChange) => {
    const { client } = call;
    const input = { json: { member, void: isVoid, ...signer } };
    const json = await revoke(call, {
      doing: `removing ${member}`,
      advice:
        "If it is lost or stolen, remove it now. Otherwise, first move its data to other members, and run `sync` on it.",
      question: `Remove ${member}?`,
      yes,
      preview: (timeoutMs) => client.request("POST /v1/members/losses", { ...input, timeoutMs }),
      apply: () => client.request("POST /v1/members/remove", input),
    });
    const { invitations } = await client.request("GET /v1/invitations");
    const tickets = invitations.map((invitation) => invitation.id.slice(0, 8));
    const lines = [`${nameOf(json)} was removed`, ...removalNotes(json, isVoid, tickets)];
    return { json, text: lines.join("\n") };
  },
  readmit: async (call: CommandContext, { member, signer, ...options }: MemberChange) => {
    const offered = await offerFreshCopies(call, () => openedByReadmission(call), options);
    const json = await call.client.request("POST /v1/members/readmit", {
      json: { member, ...signer },
    });
    const standing = json.untrusted ? "and stays untrusted" : `with rank ${json.rank}`;
    return { json: { ...json, ...offered }, text: `${nameOf(json)} is back, ${standing}` };
  },
  promote: async ({ client }: CommandContext, { member }: MemberChange) => {
    const json = await client.request("POST /v1/members/promote", { json: { member } });
    const rank = json.rank === "owner" ? "stays an owner" : "is an admin now";
    return { json, text: `${nameOf(json)} ${rank}` };
  },
  tag: async (call: CommandContext, change: MemberChange) => {
    const { client } = call;
    const { member, tags, yes } = change;
    const opened = (): Promise<string[]> => openedByTags(call, member, tagsOf(tags));
    const offered = await offerFreshCopies(call, opened, change);
    const input = { json: { member, tags: [...tags] } };
    const json = await revoke(call, {
      doing: `changing the tags of ${member}`,
      question: "Change them anyway?",
      yes,
      preview: (timeoutMs) => client.request("POST /v1/members/losses", { ...input, timeoutMs }),
      apply: () => client.request("POST /v1/members/tag", input),
    });
    return {
      json: { ...json, ...offered },
      text: `tags of ${nameOf(json)}: ${formatTags(json.tags).join(" ") || "none"}`,
    };
  },
};

function nameOf({ name, peerId }: { readonly name: string; readonly peerId: string }): string {
  return name || shortPeerId(peerId);
}

async function changeMember(
  call: CommandContext,
  action: keyof typeof actions,
  { member, ...change }: Omit<MemberChange, "member"> & { readonly member: string | undefined },
): Promise<void> {
  if (member === undefined) {
    throw new CoterieError("USAGE", "which member?", {
      hint: `usage: coterie members ${action} MEMBER`,
    });
  }
  const { out } = call;
  const { json, text } = await actions[action](call, { member, ...change });
  if (out.json) return out.printJson(json);
  // the first line begins with the member's name, which may be "coterie"
  for (const [at, line] of text.split("\n").entries())
    await out.printWrapped(escapeText(at === 0 ? line : call.runnable(line)));
  if ("mentions" in json) await printMentions(call, json);
}

export function pathText(peer: Pick<Peer, "path" | "relay" | "transport">): string {
  const { path, relay, transport } = peer;
  return relay === null ? (transport ?? path) : `via ${relay.name ?? shortPeerId(relay.peerId)}`;
}

const peerColumns: readonly Column<Peer>[] = [
  { title: "NAME", plain: (peer) => peer.name ?? "-", widthMax: 24 },
  { title: "PEER", plain: (peer) => peer.peerId, human: (peer) => shortPeerId(peer.peerId) },
  { title: "WAY", plain: (peer) => peer.direction, human: (peer) => peer.direction.slice(0, -5) },
  {
    title: "PATH",
    plain: ({ path, relay, transport }) =>
      relay === null ? (transport ?? path) : `via ${relay.name ?? relay.peerId}`,
    human: pathText,
    widthMax: 24,
  },
  {
    title: "SINCE",
    plain: (peer) => String(peer.connectedMs),
    human: (peer) => humanDuration(peer.connectedMs),
    right: true,
  },
  {
    title: "RTT",
    plain: (peer) => (peer.rttMs === null ? "-" : String(peer.rttMs)),
    human: (peer) => (peer.rttMs === null ? "-" : `${peer.rttMs.toFixed(1)} ms`),
    right: true,
  },
  {
    title: "ADDRESS",
    plain: (peer) => peer.address,
    human: (peer) => withoutPeerIds(peer.address),
  },
];
const proxyColumn: Column<Peer> = { title: "PROXY", plain: ({ proxy }) => proxy ?? "-" };

type PeersOptions = {
  readonly dht?: boolean;
  readonly find?: string;
  readonly providers?: string;
  readonly gossip?: boolean;
};

async function peers(call: CommandContext, options: PeersOptions): Promise<void> {
  const { dht, find, providers, gossip } = options;
  if (find !== undefined) return findMember(call, find);
  if (providers !== undefined) return findProviders(call, providers);
  if (gossip) return showMesh(call);
  if (dht) return showRoutingTable(call);
  const { client, out } = call;
  const answer = await client.request("GET /v1/peers");
  if (out.json) return out.printJson(answer);
  const hasProxy = answer.peers.some(({ proxy }) => proxy !== undefined);
  await out.printTable(
    hasProxy ? [...peerColumns, proxyColumn] : peerColumns,
    sortedByName(answer.peers),
  );
  if (answer.peers.length === 0)
    out.noteOnTerminal(`no peers yet; see ${call.commandLine("doctor")}`);
}
