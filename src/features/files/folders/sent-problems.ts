/** The warnings about ignored files of which the folder has a live version. */
import { join } from "node:path";
import { plural } from "../../../cli/format.ts";
import { quote } from "../../../host/platform/shell.ts";
import { type Dismissal, type Problem, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import type { Folder } from "./folder.ts";
import { isAtOrBelow, parentOf } from "./model/paths.ts";
import { type SentGroup, sentRowsOf } from "./store/sent-rows.ts";

export function* sentProblems(folder: Folder): Generator<Problem, void> {
  if (folder.held === undefined) return;
  const { store } = folder.open().index;
  const rows = sentRowsOf(store);
  const dismissalOf = (role: "sent" | "received"): Dismissal => ({
    name: folder.name,
    end: () => {
      rows.dismiss(role);
      return store.flushed();
    },
  });
  const dismiss = `coterie dismiss ${quote(folder.name)}`;
  const [sent, received] = [rows.group("sent"), rows.group("received")];
  if (sent.files > 0) {
    const holders = folder.possibleHolders;
    const who = holders.length > 0 ? namesText(holders) : "members that join later";
    const summary = `${subjectOf(sent)}: ignored now, but sent before; ${who} may ${holders.length > 0 ? "have" : "get"} a copy`;
    const command = `coterie folder withdraw ${quote(join(folder.settings.path, commonTop(sent.tops)))}`;
    // A script's `status` prints only the message, and must have the command too.
    const message = `${summary}; remove it there with: ${command}`;
    const fix = `to leave the others their copies, clear this notice with: ${dismiss}`;
    const problem = warning("FOLDER_IGNORED_SENT", message, fix);
    yield { ...problem, messageFor: () => summary, dismissal: dismissalOf("sent") };
  }
  if (received.files > 0) {
    const message = `${subjectOf(received)}: received from another member, but ignored now, and so no longer updated`;
    const fix = `include it again with a line that starts with ! in .coterieignore, or clear this notice with: ${dismiss}`;
    const problem = warning("FOLDER_IGNORED_RECEIVED", message, fix);
    yield { ...problem, messageFor: () => message, dismissal: dismissalOf("received") };
  }
}

function subjectOf({ files, tops }: SentGroup): string {
  return files === tops.length ? namesText(tops) : `${namesText(tops)} (${plural(files, "file")})`;
}

function commonTop(paths: readonly string[]): string {
  let top = paths[0]!;
  for (const path of paths) while (!isAtOrBelow(path, top)) top = parentOf(top);
  return top;
}
