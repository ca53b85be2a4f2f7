/** The details of `coterie status`: all of its piped output, and what `--verbose` adds on a terminal. */
import type { Health, Status } from "./schema.ts";
import {
  escapeText,
  humanAgo,
  humanBytes,
  humanCount,
  humanDuration,
  plural,
} from "../../../cli/format.ts";
import { padEnd, type Paint, truncate } from "../../../cli/table.ts";
import { wrap } from "../../../cli/wrap.ts";
import { deletedDirectoryText } from "../../files/folders/deletion-text.ts";
import { joinableText, nextStepText, summaryText } from "../../files/folders/summary-text.ts";
import { quotaText } from "../../files/keepers/text.ts";
import { sealedStateText } from "../../safety/sync/keeper-text.ts";
import { runnableFix } from "../../safety/sync/text.ts";
import { namesText } from "../../safety/sync/text.ts";
import { copyLines } from "./copies-text.ts";
import { lanPortText } from "../../programs/services/lan/lan-text.ts";
import { faultModeText } from "./fault-mode.ts";
import { splitHeadline } from "./shown-problems.ts";
import { summaryStyle } from "./summary-style.ts";

const titleColumns = 10;
const itemsMax = 2;

export type PageLayout = {
  readonly columns: number;
  readonly rows: number;
  readonly now: number;
  readonly paint: Paint;
};

type StatusRow = { readonly title: string; readonly text: string };

function listRow(title: string, items: readonly string[], none: string): StatusRow[] {
  if (items.length === 0) return [{ title, text: none }];
  const shown = items.slice(0, items.length > itemsMax + 1 ? itemsMax : itemsMax + 1);
  const rows = shown.map((text, index) => ({ title: index === 0 ? title : "", text }));
  const rest = items.length - shown.length;
  return rest === 0 ? rows : [...rows, { title: "", text: `and ${rest} more (--json has all)` }];
}

function connectionsText(status: Status): string {
  const { connections, relayedConnections, reachability, websockets } = status;
  const web = websockets?.connections ? `, ${websockets.connections} by WebSocket` : "";
  const proxies = websockets?.proxies.length ? ` (proxy ${websockets.proxies.join(", ")})` : "";
  const relayed = relayedConnections === 0 ? "" : `, ${relayedConnections} of them relayed`;
  const { relays } = reachability;
  const through = relays.length === 0 ? "" : `; others reach this node via ${relays.join(", ")}`;
  return `${connections} connected${relayed}${web}${proxies}${through}`;
}

function memberText({ members }: Status): string {
  return (["alive", "suspect", "failed", "offline"] as const)
    .filter((status) => status === "alive" || members[status] > 0)
    .map((status) => `${humanCount(members[status])} ${status}`)
    .join(", ");
}

function stateRows({ state }: Status): StatusRow[] {
  const width = Math.max(...state.namespaces.map(({ name }) => name.length), 0);
  const namespaces = state.namespaces.map(
    ({ name, values }) => `${name.padEnd(width)}  ${plural(values, "value")}`,
  );
  return [
    {
      title: "state",
      text: `${plural(state.entries, "entry", "entries")}, digest ${state.digest.slice(0, 32)}`,
    },
    ...listRow("", namespaces, "no namespaces yet"),
  ];
}

function folderRows({ folders }: Status): StatusRow[] {
  const lines = (folders?.list ?? []).map((folder) => `${folder.name}: ${summaryText(folder)}`);
  return lines.length === 0 ? [] : listRow("folders", lines, "");
}

function privateRows({ namespaces, folders, verdict }: Status): StatusRow[] {
  const ofFolders = new Set(folders?.list.map(({ name }) => `@${name}`));
  const lines = (namespaces?.held ?? [])
    .filter(({ name }) => !ofFolders.has(name))
    .map(({ name, access, copy, readyCopies, connected, inSync }) => {
      if (access === "none") return `${name}: no access`;
      const copies = plural(readyCopies, "ready copy", "ready copies");
      const lacking = (verdict?.copies?.members ?? [])
        .filter(({ lacks }) =>
          lacks.some((part) => part.kind === "namespace" && part.name === name),
        )
        .map((member) => member.name);
      const compared =
        lacking.length > 0
          ? `not confirmed by ${namesText(lacking)}`
          : `in sync with ${inSync} of ${connected}`;
      const agreement = connected === 0 ? "no other connected" : compared;
      return `${name}: ${access}${copy === "ready" ? "" : ", filling"}; ${copies}; ${agreement}`;
    });
  return lines.length === 0 ? [] : listRow("private", lines, "");
}

function keeperRows({ keepers }: Status): StatusRow[] {
  if (keepers === undefined) return [];
  const copies = keepers.copies.map(
    (copy) => `${copy.name} on ${copy.keeper}: ${sealedStateText(copy)}`,
  );
  const kept = keepers.kept.map(({ name, bytes }) => `${name}: ${humanBytes(bytes)}`);
  return [
    ...(copies.length === 0 ? [] : listRow("keepers", copies, "")),
    ...(kept.length === 0
      ? []
      : [{ title: "keeps", text: quotaText(keepers) }, ...listRow("", kept, "")]),
  ];
}

function clockText({ clock }: Status): string {
  if (clock.offsetMs === null) return "not compared with peers yet";
  const offset = Math.round(clock.offsetMs);
  if (offset === 0) return "matches the peers' clocks";
  return `${humanDuration(Math.abs(offset))} ${offset > 0 ? "ahead of" : "behind"} the peers' clocks`;
}

function filesText({ files, bulk, metered }: Status): string {
  const channels = `${plural(bulk.direct, "channel")} on sockets, ${bulk.libp2p} over libp2p`;
  const usage =
    files === null
      ? "cannot be used; `share ls` says why"
      : `${humanBytes(files.liveBytes)} of ${humanBytes(files.quotaBytes)}`;
  return `${metered ? "on hold, since the network is metered; " : ""}${usage}; ${channels}`;
}

function servicesText({ services: { exposed, forwards, open, gateway } }: Status): string {
  const doors = gateway === null ? "gateway off" : `gateway ${gateway}`;
  return `${exposed} exposed, ${plural(open, "stream")} open; ${plural(forwards, "forward")}; ${doors}`;
}

function jobsRows({ jobs: { lent, unfinished } }: Status): StatusRow[] {
  if (lent + unfinished === 0) return [];
  const text = `${plural(lent, "job")} on this machine; ${unfinished} of this node unfinished`;
  return [{ title: "jobs", text }];
}

function statusRows(status: Status, lastEqual: string): StatusRow[] {
  const { sync, dht, process } = status;
  const self = `/p2p/${status.peerId}`;
  return [
    { title: "peer", text: status.peerId },
    {
      title: "network",
      text: `${status.network.name}, id ${status.network.id.slice(0, 16)}, ${status.membership.rank ?? "not admitted"}`,
    },
    { title: "data", text: status.dataDir },
    ...listRow(
      "listening",
      status.addresses.map((address) => address.replace(self, "")),
      "on no address",
    ),
    {
      title: "peers",
      text: `${connectionsText(status)}; DHT ${dht.mode}, routing table ${dht.routingTableSize}`,
    },
    { title: "members", text: memberText(status) },
    ...stateRows(status),
    {
      title: "sync",
      text:
        `${lastEqual}; ${plural(sync.sessions, "session")}, ` +
        `${humanBytes(sync.bytesIn)} in, ${humanBytes(sync.bytesOut)} out`,
    },
    ...folderRows(status),
    ...privateRows(status),
    ...keeperRows(status),
    { title: "files", text: filesText(status) },
    { title: "services", text: servicesText(status) },
    ...(status.services.lan ?? []).map((port) => ({ title: "lan", text: lanPortText(port) })),
    ...jobsRows(status),
    ...(status.faultsEnabled ? [{ title: "testing", text: faultModeText }] : []),
    { title: "clock", text: clockText(status) },
    {
      title: "process",
      text:
        `pid ${process.pid}, memory ${humanBytes(process.rssBytes)}, CPU ${humanDuration(process.cpuMs)}, ` +
        `longest pause ${humanDuration(process.loopDelayMaxMs)}`,
    },
  ];
}

/** Unlike the piped page, these lines are wrapped, so that paths and ids are whole. */
export function detailLines(status: Status, { columns, now, paint }: PageLayout): string[] {
  const { lastEqualAt } = status.sync;
  const lastEqual =
    lastEqualAt === null ? "no peers yet" : `public state last equal ${humanAgo(lastEqualAt, now)}`;
  return statusRows(status, lastEqual).flatMap(({ title, text }) =>
    wrap(escapeText(text), columns - titleColumns).map(
      (line, index) => paint("dim", padEnd(index === 0 ? title : "", titleColumns)) + line,
    ),
  );
}

/** Details are cut to the width. The verdict, problems, missing copies, LAN ports and next steps are whole, each on a line. */
export function statusPage(
  health: Health,
  status: Status,
  look: PageLayout,
  runnable = (text: string): string => text,
): string[] {
  const verdict = escapeText(health.summary);
  const head = `${escapeText(status.name)}, up ${humanDuration(status.uptimeMs)}, coterie ${escapeText(status.version)}`;
  const { lastEqualAt } = status.sync;
  const lastEqual =
    lastEqualAt === null
      ? "not yet equal to a peer"
      : `equal to a peer ${humanAgo(lastEqualAt, look.now)}`;
  const line = (title: string, text: string): string =>
    padEnd(title, titleColumns) + escapeText(text);
  const [step] = (status.folders?.list ?? []).flatMap(
    (folder) => nextStepText(folder, runnable) ?? [],
  );
  const joinable = joinableText(status.folders?.joinable);
  const deleted = deletedDirectoryText(status.folders?.list ?? [], look.now);
  const { headline, others } = splitHeadline(health);
  const fixes = [headline ?? [], others.filter(({ code }) => code === "RESTART_NEEDED")].flat();
  const lines = [
    ...others.map(({ message }) => line("warning", runnable(message))),
    ...copyLines(health.copies).map((text) => line("copies", text)),
    ...statusRows(status, lastEqual).map(({ title, text }) =>
      title === "lan" ? line(title, text) : truncate(line(title, text), look.columns),
    ),
    ...fixes.map(({ fix }) => line("next", runnableFix(fix, runnable))),
    ...(step === undefined ? [] : [line("next", step)]),
    ...(deleted === undefined ? [] : [line("undo", runnable(deleted))]),
    ...(joinable === undefined ? [] : [line("next", runnable(joinable))]),
  ];
  return [
    look.paint(summaryStyle(health), verdict),
    look.paint("bold", truncate(head, look.columns)),
    ...lines,
  ];
}
