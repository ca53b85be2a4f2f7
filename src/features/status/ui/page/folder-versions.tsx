/** The earlier versions of a folder's files. */
import type { JSX } from "preact";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import type { FileHistory, JoinedFolder } from "../../../files/folders/schema.ts";
import { replaceAddress } from "./address.ts";
import { client } from "./client.ts";
import { restoreVersion, versionText } from "./folder-forms.tsx";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";
import { mayEdit } from "./rights.ts";

type Version = FileHistory["versions"][number];
type Props = { readonly folder: JoinedFolder; readonly path: string };

const versionsShownMax = 100;

const keyOf = ({ from, path }: Version): string => `${from} ${path}`;

/** A conflict copy that is gone counts as a version of its original. */
const fileOf = ({ path, original }: Version): string => original ?? path;

/** `path` is any part of a path. The daemon lists only a folder's latest versions, so a whole path is also asked for by itself. */
export function Versions({ folder, path }: Props): JSX.Element {
  const { name, revision, state } = folder;
  const load = (top: string, signal: AbortSignal): Promise<FileHistory> =>
    client.request("GET /v1/folders/{name}/history", { name, query: { path: top }, signal });
  // The whole history is too costly to read for each step of a large transfer.
  const idleRevision = state === "idle" && revision;
  const latest = useRequest((signal) => load("", signal), [idleRevision]);
  const exact = useRequest(
    async (signal) => (path === "" ? undefined : load(path.replace(/\/$/, ""), signal)),
    [path, idleRevision],
  );
  const sought = path.toLowerCase();
  const matching = (versions: readonly Version[]): Version[] => {
    const all = [...(exact.reply?.versions ?? []), ...versions];
    return [...new Map(all.map((version) => [keyOf(version), version])).values()]
      .filter((each) =>
        [each.path, fileOf(each)].some((text) => text.toLowerCase().includes(sought)),
      )
      .toSorted((a, b) => rankOf(b) - rankOf(a));
  };
  return (
    <Section title="Earlier versions">
      <div class="filters">
        <label>
          Path contains
          <input
            type="search"
            value={path}
            onInput={(event) =>
              replaceAddress("folders", { name, path: event.currentTarget.value })
            }
          />
        </label>
      </div>
      <Loaded result={latest}>
        {({ versions }) => <VersionList folder={folder} versions={matching(versions)} />}
      </Loaded>
    </Section>
  );
}

/** The current version comes first, then those that lose a conflict, then the latest. */
function rankOf({ until, isLosing }: Version): number {
  return until === null ? Number.MAX_SAFE_INTEGER : isLosing ? Number.MAX_SAFE_INTEGER - 1 : until;
}

function VersionList(props: Pick<Props, "folder"> & FileHistory): JSX.Element {
  const { folder, versions } = props;
  return (
    <>
      <List empty="This node has no earlier versions.">
        {versions.slice(0, versionsShownMax).map((version) => {
          const file = fileOf(version);
          const facts = [
            versionText(version),
            version.isLosing && "loses a conflict",
            file !== version.path && "was a conflict copy",
            !version.isStored && "its content is not on this node",
          ];
          return (
            <Row key={keyOf(version)} title={file} detail={facts.filter(Boolean).join("; ")}>
              {version.until === null && "current"}
              {version.until !== null && mayEdit(folder) && (
                <Button
                  text="Restore"
                  of={file}
                  act={() => restoreVersion(folder.name, file, version)}
                />
              )}
            </Row>
          );
        })}
      </List>
      {versions.length > versionsShownMax && (
        <p>These are the latest. Enter a path to find others.</p>
      )}
    </>
  );
}
