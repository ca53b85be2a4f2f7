import type { JSX } from "preact";
import { humanBytes, plural } from "../../../../cli/format.ts";
import { isNothing, isSettled } from "../../../../durability/amount.ts";
import type { JoinedFolder } from "../../../files/folders/schema.ts";
import { activityText, isUnasked, nextStepText } from "../../../files/folders/summary-text.ts";
import { linkTo, type ViewProps } from "./address.ts";
import { FolderDetails } from "./folder-details.tsx";
import { addFolder, joinFolder, leaveFolder, setPaused } from "./folder-forms.tsx";
import { byName } from "./names.ts";
import type { Network } from "./network.ts";
import { Button, List, Row, Section } from "./parts.tsx";

export function FoldersView({ network, node, members, query }: ViewProps): JSX.Element {
  const folder = network.folders.get(query["name"] ?? "");
  if (folder !== undefined) {
    return (
      <>
        <Section
          title="Folder"
          actions={<a href={linkTo("access", { ns: `@${folder.name}` })}>Who has access</a>}
        >
          <ul class="panel list">
            <FolderRow folder={folder} />
          </ul>
        </Section>
        <FolderDetails
          key={folder.name}
          folder={folder}
          members={members}
          path={query["path"] ?? ""}
        />
      </>
    );
  }
  const others = [...network.otherFolders.values()].toSorted(byName);
  return (
    <>
      <Section
        title="Folders"
        actions={node.mayWrite && <Button text="Add a folder" act={() => addFolder(node)} />}
      >
        <FolderList network={network} />
      </Section>
      {others.length > 0 && (
        <Section title="On other members">
          <List empty="">
            {others.map(({ name, creator, access, isAbandoned }) => (
              <Row
                key={name}
                title={name}
                detail={`created by ${creator} · this node's access: ${access}${isAbandoned ? " · everyone has left" : ""}`}
              >
                {access !== "none" && (
                  <Button text="Join" of={name} act={() => joinFolder(name, node)} />
                )}
              </Row>
            ))}
          </List>
        </Section>
      )}
    </>
  );
}

export function FolderList({ network }: { readonly network: Network }): JSX.Element {
  return (
    <List empty="This node has no synchronized folders yet.">
      {[...network.folders.values()].toSorted(byName).map((folder) => (
        <FolderRow key={folder.name} folder={folder} />
      ))}
    </List>
  );
}

function FolderRow({ folder }: { readonly folder: JoinedFolder }): JSX.Element {
  const { name, path, state, files, bytes, downloads, downloadBytes, sends } = folder;
  const isPaused = state === "paused";
  const step = nextStepText(folder);
  const detail = (
    <>
      <span class={`status ${toneOf(folder)}`}>{activityText(folder)}</span> ·{" "}
      {plural(files, "file")}, {humanBytes(bytes)} · {path}
      {!sends && " · receives only"}
      {step !== undefined && ` · ${step}`}
      {downloads > 0 && (
        <progress
          aria-label={`${plural(downloads, "file")} to download`}
          value={bytes}
          max={bytes + downloadBytes}
        />
      )}
    </>
  );
  return (
    <Row title={<a href={linkTo("folders", { name })}>{name}</a>} detail={detail}>
      <Button
        text={isPaused ? "Resume" : "Pause"}
        of={name}
        act={() => setPaused(name, !isPaused)}
      />
      <Button text="Leave" of={name} act={() => leaveFolder(folder)} />
    </Row>
  );
}

function toneOf({
  state,
  downloads,
  warnings,
  connected,
  copies,
  keepers = [],
}: JoinedFolder): string {
  if (state === "paused") return "left";
  if (state === "stopped") return "failed";
  if (state !== "idle") return "alive";
  if (downloads + warnings.length > 0 || (copies && !isNothing(copies.onlyHere))) return "suspect";
  if (keepers.some(({ problem }) => problem !== null)) return "suspect";
  if (connected === 0)
    return keepers.some(({ isSettled: isSealed }) => isSealed) ? "alive" : "left";
  const isCopied = copies?.members.every((member) => isSettled(member.lacks) || isUnasked(member));
  return isCopied ? "alive" : "left";
}
