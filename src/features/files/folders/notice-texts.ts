/** The notices about a folder's paths, in words. */
import { join } from "node:path";
import { quote } from "../../../host/platform/shell.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import { shortId } from "./explain.ts";
import type { PathNoticeView } from "./schema.ts";
import type { NoticeKind, PathNotice } from "./store/path-notices.ts";

type Named = { readonly name: string; readonly directory: string };
type Wording = {
  readonly code: "FOLDER_SUSPECT_CHANGE" | "FOLDER_LEFT_BEHIND" | "FOLDER_HISTORY_EVICTED";
  /** What follows the paths. */
  readonly text: string;
  fix(notice: PathNotice, directory: string): string;
};

const wordings: Record<NoticeKind, Wording> = {
  suspect: {
    code: "FOLDER_SUSPECT_CHANGE",
    text: "the bytes changed but the size and time did not, which may be damage",
    fix: ({ path, kept }, directory) =>
      `restore the earlier version with: coterie folder restore ${quote(join(directory, path))} --id ${shortId(kept!.content)}`,
  },
  leftBehind: {
    code: "FOLDER_LEFT_BEHIND",
    text: "another member has renamed or deleted this directory, but its .git stays here",
    fix: () => "move its .git to the new name, or delete it",
  },
  evicted: {
    code: "FOLDER_HISTORY_EVICTED",
    text: "deleted, and dropped from this machine's history early because the disk was nearly full",
    fix: ({ path }, directory) =>
      `if it is still needed, free some space and fetch another member's copy with: coterie folder restore ${quote(join(directory, path))}`,
  },
};

export function noticeView(notice: PathNotice, directory: string): PathNoticeView {
  const { kind, path } = notice;
  return { path, kind, message: wordings[kind].text, fix: wordings[kind].fix(notice, directory) };
}

/** One warning for each kind. */
export function noticeProblems(
  { name, directory }: Named,
  notices: readonly PathNotice[],
  end: (notices: readonly PathNotice[]) => Promise<void>,
): Problem[] {
  return Array.from(
    Map.groupBy(notices, ({ kind }) => kind),
    ([kind, group]) => {
      const { code, text, fix } = wordings[kind];
      const summary = `${namesText(group.map(({ path }) => path))}: ${text}`;
      // A script's `status` prints only the message, and must have the command too.
      const message = `${summary}; ${fix(group[0]!, directory)}`;
      const all =
        group.length > 1 ? `list all with: coterie folder status ${quote(name)} --all; ` : "";
      const dismiss = `if all is well, clear this notice with: coterie dismiss ${quote(name)}`;
      const dismissal = { name, end: () => end(group) };
      return { ...warning(code, message, all + dismiss), messageFor: () => summary, dismissal };
    },
  );
}
