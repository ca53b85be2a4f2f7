/** Why a keeper lacks data. These stay on this node. */
const keeperTexts = {
  keeperOffline: "the keeper is not connected",
  keeperFull: "the keeper is full",
  rulesDiffer: "the keeper and this node have yet to agree on who has access",
  notSealed: "the keeper's copy is not sealed to this node yet",
  formerWriter: "the keeper has changes by a member that may no longer write",
  sealedDamaged: "the keeper's copy is damaged",
  unreadable: "a part of the keeper's list of changes cannot be read",
  moveWaits: "a deletion waits for the file that it may have moved to",
  laterFormat: "the keeper's copy was written by a later version",
  tooManyReaders: "more than 64 members have access",
  entriesRefused: "this node cannot take the keeper's entries yet",
  clockUnchecked: "this node has not compared its clock with a member's yet",
  noContent: "neither this node nor the keeper has the content",
  authorFirst: "its author is sending it",
  readOnly: "only a writer with a complete copy can send it to the keeper",
  meteredUpload: "uploads wait while the network is metered",
} as const;

/**
 * Why data is not copied. Decisions use the code. The text is for people, but is also what JSON and
 * the wire have carried since 0.3.0, so it must not be reworded. `%` stands for a detail.
 */
const texts = {
  scanning: "it is still scanning",
  noCopy: "it has no copy",
  notKept: "it keeps no copy",
  diskFailing: "its disk is failing (%)",
  frozen: "this copy is no longer replicated; export what you need, then purge it",

  paused: "the folder is paused",
  stopped: "the folder has stopped",
  // This precedes `unknownDirectory`, whose text matches it too.
  orphaned: "the folder has stopped: its namespace is gone from this node",
  unknownDirectory: "the folder has stopped: %",
  unreadableCopy: "the copy on this node cannot be opened",
  unlisted: "the list of folders cannot be read",
  rulesRefused: "the folder's ignore file cannot be used",
  deletionsHeld: "the deletion waits for confirmation",
  deletionsInReview: "the deletion may need confirmation",
  unignored: "paths that are no longer ignored wait for confirmation",
  restless: "it keeps changing",
  notWritten: "some files cannot be written",
  damaged: "some files are damaged",

  noBlockStore: "the block store could not be opened (%)",
  onlyPinned: "it is only pinned; pin it on another member too, or unpin it",
  oneCopy: "it asks for one copy; add it with --copies 2..3, or pin it on another member",
  noRoom: "no member that is online has room for it (files.quota)",
  quotaFull: "its files.quota is full",
  metered: "it fetches no shares on a metered connection",

  ...keeperTexts,
} as const;

type WordedCode = keyof typeof texts;

/** The further codes are of single paths, whose texts vary and stay on this node. */
export type ReasonCode =
  | WordedCode
  | "database"
  | "denied"
  | "lateWrite"
  | "readersEdit"
  | "unsupported";

/** @internal */
export type KeeperReasonCode = keyof typeof keeperTexts;

/** @internal */
export const isKeeperReason = (code: ReasonCode | undefined): code is KeeperReasonCode =>
  code !== undefined && code in keeperTexts;

/** A reason has no code if nothing depends on it, or if it is from a later version. */
export type Reason = { readonly reason: string; readonly code?: ReasonCode | undefined };

export function because(code: WordedCode, detail = ""): Reason {
  return { code, reason: texts[code].replace("%", () => detail) };
}

/** Finds the code of a text that a member has sent. Only the codec needs this. */
export function codeOf(text: string): ReasonCode | undefined {
  return (Object.keys(texts) as WordedCode[]).find((code) => {
    const [start = "", end] = texts[code].split("%");
    return end === undefined ? text === start : text.startsWith(start) && text.endsWith(end);
  });
}
