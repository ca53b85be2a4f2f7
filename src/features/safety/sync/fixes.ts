/** What a person can do about each obstacle of a `sync`. The results are not escaped. */
import type { PeerId } from "../../../core/ports.ts";
import { isNothing, partsOf } from "../../../durability/amount.ts";
import type { DataProgress, MemberProgress } from "../../../durability/data-sync.ts";
import {
  isKeeperReason,
  type KeeperReasonCode,
  type ReasonCode,
} from "../../../durability/reasons.ts";
import { quote } from "../../../host/platform/shell.ts";
import { keeperFixes } from "./keeper-fixes.ts";
import { namesText, onThisMachine } from "./text.ts";

type Fixes = Record<Exclude<ReasonCode, KeeperReasonCode>, string | undefined>;

const fixOf = (fixes: Fixes, code: ReasonCode): string | undefined =>
  isKeeperReason(code) ? undefined : fixes[code];

export function fixesOf(data: DataProgress, nameOf: (peer: PeerId) => string): string[] {
  const { phase, kind, copies, copiesWanted, withheld, members } = data;
  if (phase !== "waiting") return [];
  const fixes = fixesByCode(data);
  const awaited = members.filter(({ isRequired }) => isRequired || copies < copiesWanted);
  const causesHere = [...partsOf(withheld), ...awaited.flatMap(({ stallHere }) => stallHere ?? [])];
  const general = kind === "folder" ? fixes.stopped : undefined;
  const here = new Set(
    causesHere.flatMap(({ code }) => (code ? fixOf(fixes, code) : general) ?? []),
  );
  const lines = Array.from(here, (fix) => onThisMachine + fix);
  for (const [fix, group] of Map.groupBy(awaited, (member) => fixThere(member, kind, fixes))) {
    if (fix !== undefined)
      lines.push(`on ${namesText(group.map(({ peer }) => nameOf(peer)))}, ${fix}`);
  }
  for (const { peer, lacks, offers, activity } of awaited.filter(({ isKeeper }) => isKeeper)) {
    const code = [lacks.code, offers?.code, withheld.code].find(isKeeperReason);
    const fix = code && !activity && keeperFixes(data.name, nameOf(peer))[code];
    if (fix && !lines.includes(fix)) lines.push(fix);
  }
  const blind = awaited.find(({ isDirectoryOnly, lacks }) => isDirectoryOnly && lacks.declined);
  if (blind !== undefined) lines.push(onThisMachine + keptFix(blind, nameOf(blind.peer)));
  // Where a share is withheld, or the namespace or list of a folder is gone, the reason explains the lack of holders.
  const isStranded = ["orphaned", "unlisted", "unreadableCopy"].includes(withheld.code ?? "");
  const isExplained = kind === "share" ? !isNothing(withheld) : isStranded;
  if (members.length >= copiesWanted || isExplained) return lines;
  const fewer = members.length === 0 ? "" : `; or settle for --copies ${members.length}`;
  if (kind === "state") lines.push(`${onThisMachine}add a member with: coterie invite${fewer}`);
  else if (fixes.notKept !== undefined) lines.push(`on another member, ${fixes.notKept}${fewer}`);
  return lines;
}

/** Moves the first of the public namespaces that an untrusted member cannot have. */
function keptFix({ lacks }: MemberProgress, keeper: string): string {
  const [name = "default"] = lacks.examples ?? [];
  const commands = [
    `coterie namespace create @${name} --write all`,
    `coterie keeper add @${name} ${quote(keeper)}`,
    `coterie export -n ${name} | coterie import - -n ${name} --into @${name}`,
    `coterie kv del -n ${name} --all --yes`,
  ];
  return `keep the daemon running while a trusted member is online; or delete the values that you do not need; or move them into a kept namespace with: ${commands.join("; then: ")}; then delete values of other types by their own commands`;
}

function fixThere(member: MemberProgress, kind: string, fixes: Fixes): string | undefined {
  const { lacks, offers, stallThere } = member;
  const code = stallThere?.code ?? lacks.code ?? (offers?.isLocal ? undefined : offers?.code);
  if (code !== undefined) return fixOf(fixes, code);
  if (!lacks.declined || member.isDirectoryOnly) return undefined;
  return kind === "folder"
    ? "see why a path is excluded with: coterie folder explain PATH"
    : fixes.notKept;
}

/** A code has no fix if it passes by itself, or if its text has the fix. */
function fixesByCode({ kind, name }: DataProgress): Fixes {
  const folder = (verb: string): string => `coterie folder ${verb} ${quote(name)}`;
  const joins: Partial<Record<string, string>> = {
    folder: `run: ${folder("join")} DIRECTORY`,
    namespace: `run: coterie namespace join ${quote(name)}`,
    share: `run: coterie share pin ${quote(name)}`,
  };
  const status = `see the cause with: ${folder("status")}`;
  const doctor = "see the cause with: coterie doctor";
  const held = `apply the deletions everywhere with: ${folder("confirm")} --deletions; or undo them with: coterie folder restore DIRECTORY`;
  return {
    scanning: undefined,
    noCopy: joins[kind],
    notKept: joins[kind],
    diskFailing: doctor,
    frozen: undefined,
    paused: `run: ${folder("resume")}`,
    stopped: status,
    orphaned: `run: ${folder("leave")}, and join it again`,
    unknownDirectory: `mount the folder's disk, or merge what is there now with: ${folder("confirm")} --rejoin`,
    unlisted: doctor,
    unreadableCopy: status,
    rulesRefused: `correct .coterieignore; ${status}`,
    deletionsHeld: held,
    deletionsInReview: held,
    unignored: `ignore those paths again, or send them with: ${folder("confirm")} --unignored`,
    restless: "stop the program that keeps writing, or add its files to .coterieignore",
    notWritten: status,
    damaged: `start a member that has an intact copy, and run: ${folder("verify")} --repair`,
    database: `close the program that has the database open; if none has, ${status}`,
    lateWrite: "stop the program that has the file open, or move the file out of .coterie/history",
    denied: "make the unreadable paths readable, or add them to .coterieignore",
    readersEdit:
      "copy your edits out of the folder, then undo them with: coterie folder restore PATH",
    unsupported: "add what cannot be sent to .coterieignore, or replace or remove it",
    noBlockStore: doctor,
    onlyPinned: undefined,
    oneCopy: undefined,
    noRoom: undefined,
    quotaFull: "raise the setting files.quota",
    metered: joins["share"],
  };
}
