import { humanBytes, plural } from "../../../cli/format.ts";
import { memberNames } from "../../../cli/member-names.ts";
import { isNothing, isSettled } from "../../../durability/amount.ts";
import { latestText, sealedStateText } from "../../safety/sync/keeper-text.ts";
import type { DataCopies, SealedCopy } from "../../safety/sync/schema.ts";
import { amountText, namesText } from "../../safety/sync/text.ts";
import type { FolderSpace, JoinedFolder, OtherMembers } from "./schema.ts";

type Member = DataCopies["members"][number];

const unconnectedTexts: Record<OtherMembers, string> = {
  joined: "its other members are not connected",
  notYet: "nobody else has joined yet",
  left: "its other members have left it",
  noAccess: "no other member has access",
  none: "this node is the only member",
};

/** What a folder is doing, in a few words. */
export function activityText(folder: JoinedFolder): string {
  const { state, downloads, downloadBytes, hashBytes, connected, warnings, copies } = folder;
  if (state === "scanning" && hashBytes > 0) return `scanning, ${humanBytes(hashBytes)} to read`;
  // A new copy is stopped until it has the list of files.
  const source = folder.keepers?.find((copy) => copy.state === "reading" && copy.problem === null);
  if (source && state === "stopped" && folder.files === 0)
    return `reading the list of files from ${source.keeper}`;
  const size = downloadBytes > 0 ? ` (${humanBytes(downloadBytes)})` : "";
  const left = `${plural(downloads, "file")}${size} to download`;
  if (state !== "idle") return downloads > 0 && state !== "stopped" ? `${state}, ${left}` : state;
  if (downloads > 0) return `waiting, ${left}`;
  if (warnings.length > 0) return "needs attention";
  if (connected === 0) return unconnectedText(folder);
  const unsealed = unsealedText(folder);
  return unsealed ?? (copies === undefined ? "up to date here" : copiesText(copies));
}

/** Undefined unless a keeper that is online lacks something. */
function unsealedText({ keepers = [] }: JoinedFolder): string | undefined {
  const online = keepers.filter(({ state }) => state !== "offline");
  const stuck = online.find(({ problem }) => problem !== null);
  if (stuck !== undefined)
    return stuck.fix === null
      ? `waiting for ${stuck.keeper}`
      : `keeper ${stuck.keeper} needs attention`;
  const behind = online.filter(({ latest, unsentItems }) => latest === null || unsentItems > 0);
  return behind.length === 0
    ? undefined
    : `uploading to ${namesText(behind.map(({ keeper }) => keeper))}`;
}

function unconnectedText(folder: JoinedFolder): string {
  const { keepers = [], otherMembers } = folder;
  // The folder has no policy on this node yet.
  if (otherMembers === undefined) return "not connected to another copy";
  if (keepers.length === 0) return unconnectedTexts[otherMembers];
  const others = unconnectedTexts[otherMembers === "none" ? "notYet" : otherMembers];
  const online = keepers.filter(({ state }) => state !== "offline").map(({ keeper }) => keeper);
  if (online.length === 0) return `its keeper is offline; ${others}`;
  return `${unsealedText(folder) ?? `sealed on ${namesText(online)}`}; ${others}`;
}

/**
 * How to get a folder to a second machine, if it is on none, not even a keeper. `runnable` adapts commands for this machine. A folder's name has only
 * letters, digits and hyphens, so it needs no quotes.
 */
export function nextStepText(
  { isOpen, keepers = [], name, otherMembers, state }: JoinedFolder,
  runnable = (text: string): string => text,
): string | undefined {
  if (otherMembers === undefined || otherMembers === "joined" || state === "stopped")
    return undefined;
  if (keepers.length > 0) return undefined;
  const join = `on another machine, run: coterie folder join ${name} DIRECTORY`;
  // The members that an open folder leaves out are untrusted or denied on purpose.
  if (otherMembers === "none" || (otherMembers === "noAccess" && isOpen))
    return `${runnable("create a ticket with: coterie invite")}; then ${join}`;
  if (otherMembers !== "noAccess") return join;
  return runnable(`a manager can give access with: coterie namespace allow ${name} MEMBER --write`);
}

/** Suggests the folders that this node could join. */
export function joinableText(names: readonly string[] = []): string | undefined {
  const [name, another] = names;
  if (name === undefined) return undefined;
  if (another === undefined)
    return `To join the folder ${name}, run: coterie folder join ${name} DIRECTORY`;
  return `This node can join the folders ${namesText(names)} with: coterie folder join NAME DIRECTORY`;
}

const hasConfirmed = ({ lacks, checkedAt }: Member): boolean =>
  isSettled(lacks) && checkedAt !== null;

/** It gets files through others, and is not asked whether it has them. */
export const isUnasked = (member: Member): boolean =>
  member.isIndirect === true && member.contact === "online" && !hasConfirmed(member);

function copiesText(copies: DataCopies): string {
  const { onlyHere, members } = copies;
  const asked = members.filter((member) => !isUnasked(member));
  const behind = asked.filter((member) => !hasConfirmed(member));
  const nameOf = memberNames(members, Infinity);
  const names = namesText(behind.map(({ peerId }) => nameOf(peerId)));
  if (onlyHere.items > 0) return `${amountText(copies, onlyHere)} only here`;
  if (behind.length > 0) return `waiting for ${names}`;
  return asked.length === members.length ? "up to date" : "up to date with neighbours";
}

/** The percentage of this node's files that a member has, by size. It is 100 only if nothing is missing, and null if it cannot say. */
export function completionOf({ files, bytes }: JoinedFolder, member: Member): number | null {
  const { lacks, checkedAt } = member;
  if (isUnasked(member)) return null;
  if (checkedAt === null || lacks.reason !== undefined) return null;
  if (isNothing(lacks)) return 100;
  const byCount = lacks.items / Math.max(1, files);
  const share = Math.max(
    lacks.bytes / Math.max(1, bytes),
    lacks.isAtLeast || lacks.bytes === 0 ? byCount : 0,
  );
  return Math.max(0, Math.min(99, Math.floor(100 * (1 - share))));
}

/** Such as `75%, lacks 1 file (40 MiB); offline`. */
export function memberText(folder: JoinedFolder, member: Member): string {
  const { contact, lacks } = member;
  if (isUnasked(member)) return "not asked: reached through others";
  const percent = completionOf(folder, member);
  // A member that is away may have it from a keeper.
  const isPresumed = member.isPresumed || (contact === "offline" && folder.keepers !== undefined);
  const pending = isPresumed ? "has not confirmed" : "lacks";
  const verb = isSettled(lacks) ? "will not take" : pending;
  const missing = lacks.items === 0 ? "" : `, ${verb} ${amountText({ kind: "folder" }, lacks)}`;
  const standing = percent === null ? (lacks.reason ?? "unconfirmed") : `${percent}%${missing}`;
  return contact === "online"
    ? standing
    : `${standing}; ${contact === "silent" ? "no answer" : contact}`;
}

/** As `completionOf`, but null if the keeper has a problem. */
export function keeperCompletionOf(folder: JoinedFolder, copy: SealedCopy): number | null {
  const member = folder.keeperCopies?.find(({ peerId }) => peerId === copy.peer);
  return member === undefined || copy.problem !== null ? null : completionOf(folder, member);
}

/** Such as `100%, 1.2 GiB; last from bob 2 d ago`. */
export function keeperText(folder: JoinedFolder, copy: SealedCopy): string {
  const { bytes, problem, state } = copy;
  const percent = keeperCompletionOf(folder, copy);
  const amounts = [percent !== null && `${percent}%`, bytes !== null && humanBytes(bytes)];
  const isPlain = percent === 100 && problem === null && state !== "offline";
  const parts = [amounts.filter(Boolean).join(", "), !isPlain && sealedStateText(copy)];
  return [...parts, latestText(copy)].filter(Boolean).join("; ");
}

/** Less than this is not worth a line. */
const ownBytesShownMin = 2 ** 20;

/** Such as `80 MiB, with 76 MiB of history`; undefined if the files are nearly all of it. */
export function spaceText(
  { bytes }: JoinedFolder,
  { historyBytes, temporaryBytes }: FolderSpace,
): string | undefined {
  const shown = Object.entries({ history: historyBytes, "unfinished downloads": temporaryBytes })
    .filter(([, size]) => size >= ownBytesShownMin)
    .map(([what, size]) => `${humanBytes(size)} of ${what}`);
  if (shown.length === 0) return undefined;
  return `${humanBytes(bytes + historyBytes + temporaryBytes)}, with ${shown.join(" and ")}`;
}

export function summaryText(folder: JoinedFolder): string {
  const size = `${plural(folder.files, "file")}, ${humanBytes(folder.bytes)}`;
  return `${activityText(folder)}; ${size}${folder.sends ? "" : "; receives only"}`;
}
