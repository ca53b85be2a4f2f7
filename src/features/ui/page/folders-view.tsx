import type { JSX } from "preact";
import type { FolderSummary } from "../../../api/schema.ts";
import { byteCount, plural } from "../../../pages/shared/format.ts";
import { linkTo, type ViewProps } from "./address.ts";
import { FolderDetails } from "./folder-details.tsx";
import { addFolder, joinFolder, setPaused } from "./folder-forms.tsx";
import { byName } from "./names.ts";
import type { Network } from "./network.ts";
import { Button, List, Row, Section } from "./parts.tsx";

export function FoldersView({ network, node, query }: ViewProps): JSX.Element {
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
        <FolderDetails key={folder.name} folder={folder} path={query["path"] ?? ""} />
      </>
    );
  }
  const others = [...network.otherFolders.values()].toSorted(byName);
  return (
    <>
      <Section title="Folders" actions={<Button text="Add a folder" act={() => addFolder(node)} />}>
        <FolderList network={network} />
      </Section>
      {others.length > 0 && (
        <Section title="On other members">
          <List empty="">
            {others.map(({ name, creator, access }) => (
              <Row
                key={name}
                title={name}
                detail={`created by ${creator} · this node's access: ${access}`}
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
    <List empty="This node synchronizes no folder yet.">
      {[...network.folders.values()].toSorted(byName).map((folder) => (
        <FolderRow key={folder.name} folder={folder} />
      ))}
    </List>
  );
}

function FolderRow({ folder }: { readonly folder: FolderSummary }): JSX.Element {
  const { name, path, state, files, bytes, downloads, downloadBytes, sends } = folder;
  const [tone, text] = activityOf(folder);
  const isPaused = state === "paused";
  const detail = (
    <>
      <span class={`status ${tone}`}>{text}</span> · {plural(files, "file")}, {byteCount(bytes)} ·{" "}
      {path}
      {!sends && " · receives only"}
      {downloads > 0 && (
        <label>
          <progress value={bytes} max={bytes + downloadBytes} /> {plural(downloads, "file")} (
          {byteCount(downloadBytes)}) to download
        </label>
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
    </Row>
  );
}

function activityOf(folder: FolderSummary): [tone: string, text: string] {
  const { state, hashBytes, conflicts } = folder;
  if (state === "paused") return ["left", state];
  if (state === "stopped") return ["failed", state];
  if (hashBytes > 0) return ["alive", `${state}, ${byteCount(hashBytes)} to read`];
  if (state !== "idle") return ["alive", state];
  if (folder.downloads > 0) return ["suspect", "waiting"];
  if (conflicts > 0) return ["suspect", plural(conflicts, "conflict")];
  if (folder.warnings.length > 0) return ["suspect", "needs attention"];
  return folder.connected > 0 ? ["alive", "up to date"] : ["left", "no other member connected"];
}
