/** What needs attention in a folder, its conflicts, and earlier versions of its files. */
import type { JSX } from "preact";
import type { FolderSummary } from "../../../api/schema.ts";
import { timeAgo } from "../../../pages/shared/format.ts";
import { useRequest } from "../../../pages/shared/use-request.ts";
import { replaceAddress } from "./address.ts";
import { client } from "./client.ts";
import { resolveConflict, restoreVersion, versionText } from "./folder-forms.tsx";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";

type Props = { readonly folder: FolderSummary; readonly path: string };

const versionsShownMax = 100;
const everyMs = 2_000;

export function FolderDetails(props: Props): JSX.Element {
  const { folder } = props;
  return (
    <>
      {folder.warnings.length > Math.sign(folder.conflicts) && <Problems {...props} />}
      <Conflicts {...props} />
      <Versions {...props} />
    </>
  );
}

function Problems({ folder: { name, warnings } }: Props): JSX.Element {
  const result = useRequest(
    (signal) => client.request("GET /v1/folders/{name}", { name, signal }),
    [],
    everyMs,
  );
  const paths = result.reply?.problemList ?? [];
  return (
    <Section title="Needs attention">
      <List empty="">
        {[
          ...warnings.map(({ message, hint }) => (
            <Row key={message} title={message} detail={hint} />
          )),
          ...paths.map(({ path, reason }) => <Row key={path} title={path} detail={reason} />),
        ]}
      </List>
    </Section>
  );
}

const conflictTexts = {
  copy: "A conflict copy",
  merge: "Edits were merged",
  loser:
    "Waits for the member that has the losing version; if that is gone for good, run coterie folder keep FILE",
};

function Conflicts({ folder: { name, conflicts: count } }: Props): JSX.Element {
  const result = useRequest(
    (signal) => client.request("GET /v1/folders/{name}/conflicts", { name, signal }),
    [count],
    everyMs,
  );
  return (
    <Section title="Conflicts">
      <Loaded result={result}>
        {({ conflicts }) => (
          <List empty="There are no conflicts.">
            {conflicts.map(({ path, kind, original, authors, at }) => (
              <Row
                key={path}
                title={path}
                detail={`${conflictTexts[kind]} · ${authors.join(", ")}, ${timeAgo(at)}`}
              >
                {original !== undefined && (
                  <Button
                    text="Resolve"
                    of={original}
                    act={() => resolveConflict(name, path, original)}
                  />
                )}
              </Row>
            ))}
          </List>
        )}
      </Loaded>
    </Section>
  );
}

function Versions({ folder: { name, revision, state }, path }: Props): JSX.Element {
  const query = { path: path.replace(/\/$/, "") };
  // the whole history is too costly to read for each step of a large transfer
  const result = useRequest(
    (signal) => client.request("GET /v1/folders/{name}/history", { name, query, signal }),
    [path, state === "idle" && revision],
  );
  return (
    <Section title="Earlier versions">
      <div class="filters">
        <label>
          Only of this file or directory
          <input
            type="search"
            value={path}
            onInput={(event) =>
              replaceAddress("folders", { name, path: event.currentTarget.value })
            }
          />
        </label>
      </div>
      <Loaded result={result}>
        {({ versions }) => (
          <>
            <List empty="This node has no earlier versions.">
              {versions.slice(0, versionsShownMax).map((version) => (
                <Row
                  key={`${version.from} ${version.path}`}
                  title={version.path}
                  detail={versionText(version)}
                >
                  {version.until === null ? (
                    "current"
                  ) : (
                    <Button
                      text="Restore"
                      of={version.path}
                      act={() => restoreVersion(name, version)}
                    />
                  )}
                </Row>
              ))}
            </List>
            {versions.length > versionsShownMax && (
              <p>These are the latest. Enter a path to find others.</p>
            )}
          </>
        )}
      </Loaded>
    </Section>
  );
}
