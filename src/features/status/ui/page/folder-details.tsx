/** What needs attention in a folder, its conflicts and recent changes, how much of it each member has, and earlier versions of its files. */
import type { JSX } from "preact";
import { humanAgo } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { sidesText } from "../../../files/folders/conflict-text.ts";
import type { JoinedFolder } from "../../../files/folders/schema.ts";
import { completionOf, isUnasked, memberText } from "../../../files/folders/summary-text.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { compareConflict } from "./conflict-form.tsx";
import { Versions } from "./folder-versions.tsx";
import { Keepers } from "./keeper-panels.tsx";
import { byName, nameOf } from "./names.ts";
import { Button, List, Loaded, Row, Section, ShortList } from "./parts.tsx";
import { mayEdit } from "./rights.ts";

type Props = Pick<ViewProps, "members"> & { readonly folder: JoinedFolder; readonly path: string };

const everyMs = 2_000;

export function FolderDetails(props: Props): JSX.Element {
  const { folder } = props;
  return (
    <>
      {folder.warnings.length > Math.sign(folder.conflicts) && <Problems {...props} />}
      <Conflicts {...props} />
      <RecentChanges {...props} />
      <Completion {...props} />
      <Keepers copies={folder.keepers ?? []} folder={folder} />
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
  merge: "Merged",
  loser:
    "Waits for the member that has the losing version; if that is gone for good, run coterie folder keep FILE",
};

function Conflicts({ folder }: Props): JSX.Element {
  const { name, conflicts: count } = folder;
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
            {conflicts.map(({ path, kind, original, losers, winners, at }) => (
              <Row
                key={path}
                title={path}
                detail={`${conflictTexts[kind]} · ${sidesText({ kind, losers, winners })}, ${humanAgo(at)}`}
              >
                {kind !== "merge" && (
                  <Button
                    text="Compare"
                    of={original ?? path}
                    act={() => compareConflict(name, path, mayEdit(folder) ? original : undefined)}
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

function RecentChanges({ folder: { name }, members }: Props): JSX.Element {
  const result = useRequest(
    (signal) => client.request("GET /v1/folders/{name}/changes", { name, signal }),
    [],
    everyMs,
  );
  return (
    <Section title="Recent changes">
      <Loaded result={result}>
        {({ changes }) => (
          <ShortList empty="This node knows of no recent changes.">
            {changes.map(({ path, action, author, authorId, editors, at }) => (
              <Row
                key={path}
                title={path}
                detail={`${action} by ${editors?.join(" and ") ?? members.get(authorId)?.name ?? author}, ${humanAgo(at)}`}
              />
            ))}
          </ShortList>
        )}
      </Loaded>
    </Section>
  );
}

/** Those that have least come first. */
function Completion({ folder, members }: Props): JSX.Element {
  const rows = (folder.copies?.members ?? [])
    .map((member) => ({
      member,
      name: nameOf(member.peerId, members),
      percent: completionOf(folder, member),
    }))
    .toSorted(
      (a, b) =>
        Number(isUnasked(a.member)) - Number(isUnasked(b.member)) ||
        (a.percent ?? -1) - (b.percent ?? -1) ||
        byName(a, b),
    );
  return (
    <Section title="On other members">
      <ShortList
        empty={`No other member is known to have ${folder.keepers ? "a readable copy of " : ""}this folder.`}
      >
        {rows.map(({ member, name, percent }) => (
          <Row key={member.peerId} title={name} detail={memberText(folder, member)}>
            {percent !== null && <progress aria-label={name} value={percent} max={100} />}
          </Row>
        ))}
      </ShortList>
    </Section>
  );
}
