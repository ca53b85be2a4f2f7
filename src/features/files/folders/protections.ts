/** The notices for a directory that another member has stopped from syncing. A denial needs none, since the folder stays and fails. */
import { accessCause, memberName } from "../../framework/namespace-errors.ts";
import type { Protection, ProtectionSource } from "../../safety/notices/notices.ts";
import type { Folder, FolderContext } from "./folder.ts";

const protectionOf = ({ name, settings: { id, path } }: Folder): Protection => ({
  key: path,
  name,
  id,
});

export function boundFolders(context: FolderContext, list: () => Folder[]): ProtectionSource {
  const { policies, self } = context.node.scopes;
  return {
    kind: "folder",
    active: () => list().map(protectionOf),
    explainEnd: ({ key: path, name, id }) => {
      const author = policies.get(id)?.removal?.author;
      if (author === undefined || author === self) return undefined;
      return `folder ${name} was removed by ${memberName(context, author)}; the files in ${path} stay, but no longer sync`;
    },
  };
}

export function writableFolders(context: FolderContext, list: () => Folder[]): ProtectionSource {
  const { policies, self } = context.node.scopes;
  return {
    kind: "folder-writes",
    // A writer that is denied may come back as a reader.
    active: (before) =>
      list()
        .filter(
          ({ mayWrite, held, settings }) =>
            mayWrite || (held?.access === "none" && before.has(settings.path)),
        )
        .map(protectionOf),
    explainEnd: ({ key: path, name, id }) => {
      const policy = policies.get(id);
      if (policy?.accessOf(self) !== "read" || policy.ruleAuthorOf(self) === self) return undefined;
      return `folder ${name}: this node no longer sends the changes in ${path} (${accessCause(context, policy)})`;
    },
  };
}
